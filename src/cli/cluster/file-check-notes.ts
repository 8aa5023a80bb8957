// `raft status ARG` checks only files. These notes keep its "ok" from being taken for the health of a node.

import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { suggest } from '../../lib/text/suggestion.ts';
import { findNodeProcess } from '../../operate/local/node-process.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { NODE_FILE } from '../../raft/storage/layout.ts';
import { readLiveLock } from '../../raft/storage/lock.ts';
import { listLogs } from '../log/choose-log.ts';
import { findLocalCluster, resolveLogPath } from '../log/find-log.ts';
import type { ServerFlags } from './cluster-flags.ts';

interface FileOwner {
  /** Whether the node is running, as a sentence. */
  readonly state: string;
  /** The flag that selects its cluster. */
  readonly source?: { readonly dir: string } | { readonly server: string };
}

/** Says whether the named nodes are running, and which command shows their live status. */
export async function describeFileCheck(
  names: readonly string[],
  { dir, server, tls }: ServerFlags,
): Promise<readonly string[]> {
  const logs = (await Promise.all(names.map((name) => listLogs(name, dir)))).flat();
  const paths = await Promise.all(logs.map((name) => resolveLogPath(name, dir)));
  const found = paths.filter((path) => existsSync(path));
  const owners = await Promise.all(
    found.map(
      async (path): Promise<FileOwner> =>
        (await findOwner(path).catch(() => undefined)) ?? {
          state: `Cannot tell whether a node is running on ${path}.`,
        },
    ),
  );
  const servers = server ?? paths.filter((path) => !found.includes(path) && /^[^/]+:\d+\/?$/.test(path));
  const source = servers.length > 0 ? { server: servers.join(',') } : owners.find((owner) => owner.source)?.source;
  const flags = source ?? (found.length > 0 ? { server: 'URL' } : undefined);
  return [
    ['With an argument, this command checks only files.', ...owners.map(({ state }) => state)].join(' '),
    `For the live status: ${suggest('status', flags && [{ ...flags, tls: tls?.join(',') }])}`,
  ];
}

/** Finds the node whose data directory is or contains `path`. Undefined for a lone file or another system's data. */
async function findOwner(path: string): Promise<FileOwner | undefined> {
  const dataDir = ['.', '..', '../..'].map((up) => resolve(path, up)).find((dir) => existsSync(join(dir, NODE_FILE)));
  if (dataDir === undefined) return undefined;
  const cluster = await findLocalCluster(dirname(dataDir));
  const node = cluster?.nodes.find((each) => each.dataDir === dataDir);
  if (cluster !== undefined && node !== undefined)
    return { state: `${node.name} is ${(await findNodeProcess(node)).state}.`, source: { dir: cluster.dir } };
  const lock = await readLiveLock(dataDir, createSystemProcessTable());
  if (lock === undefined) return { state: `No node is running on ${dataDir}.` };
  return { state: `A node is running on ${dataDir}.`, source: { server: lock.url ?? 'URL' } };
}
