// A copy of a cluster directory has the original's addresses and cluster ID, so the original accepts its requests.
// Only the locks in the nodes' data directories show whose nodes answer.

import { existsSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError, type RaftErrorCode } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS, DATA_LOCK_STALE_MS } from '../../lib/limits.ts';
import { PID_SOURCE } from '../../lib/sys/platform/processes.ts';
import { quoteArguments } from '../../lib/text/suggestion.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { LOCK_FILE, NODE_FILE } from '../../raft/storage/layout.ts';
import { readCopiedLock, readLiveLock, readLock } from '../../raft/storage/lock.ts';
import { isRunning, waitForHeartbeat } from '../../raft/storage/lock-holder.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';

/** Whether the directory has its nodes' data, all are stopped, and their cluster answers at their ports anyway. */
export async function isShadowed(cluster: Cluster, timeoutMs = CLIENT_TIMEOUT_MS): Promise<boolean> {
  const nodes = cluster.nodes.filter(({ dataDir }) => existsSync(join(dataDir, NODE_FILE)));
  if (nodes.length === 0 || (await mayAnyNodeRun(cluster))) return false;
  // Imported lazily: a command that reads a local log must not load the network code.
  const { fetchNodeIdentity } = await import('../../client/node-identity.ts');
  const requireTwin = async ({ id, url }: ClusterNode) => {
    const responder = await fetchNodeIdentity(url, cluster.credentials, timeoutMs);
    // A node that is starting reports only its ID. A node of another cluster rejects the requests by itself.
    const isTwin = responder.clusterId === null ? responder.id === id : responder.clusterId === cluster.clusterId;
    if (!isTwin) throw new Error(`${url} belongs to another cluster`);
    return true;
  };
  const hasTwin = await Promise.any(nodes.map(requireTwin)).catch(() => false);
  // A node takes its lock before it listens, so one that has started in the meantime shows now.
  return hasTwin && !(await mayAnyNodeRun(cluster));
}

export function describeShadowed({ dir }: Cluster): string {
  return `The nodes in ${dir} are stopped, and other nodes answer at their ports. One directory is probably a copy of the other.`;
}

/** Throws if `isShadowed`. Call it before a change is sent to the cluster's ports. */
export async function rejectShadowed(
  cluster: Cluster,
  {
    code = 'configuration',
    timeoutMs,
  }: { readonly code?: RaftErrorCode; readonly timeoutMs?: number | undefined } = {},
): Promise<void> {
  if (!(await isShadowed(cluster, timeoutMs))) return;
  const flags = { server: cluster.nodes.map(({ url }) => url).join(','), tls: cluster.credentials?.files.join(',') };
  throw new RaftError(code, `${describeShadowed(cluster)} Nothing was changed.`, {
    suggestions: [
      `To change the running cluster, use its own directory, or ${quoteArguments([flags]).join(' ')}`,
      'To start the nodes in this directory, first stop the running cluster.',
    ],
  });
}

export async function mayAnyNodeRun({ nodes }: Cluster): Promise<boolean> {
  // A lock that this user cannot read may be held.
  for (const { dataDir } of nodes) if (await isLockHeld(dataDir).catch(() => true)) return true;
  return false;
}

async function isLockHeld(dataDir: string): Promise<boolean> {
  const path = join(dataDir, LOCK_FILE);
  const ownLock = await readLock(dataDir);
  // Nearly every command ends here, without the process table, which on macOS runs `ps`.
  if (ownLock && PID_SOURCE.find(ownLock.pid) && Date.now() - (await stat(path)).mtimeMs < DATA_LOCK_STALE_MS)
    return true;
  const processes = createSystemProcessTable();
  const lock = await readLiveLock(dataDir, processes);
  if (lock === undefined) return false;
  // A lock that was just copied to another file system has a recent heartbeat, but gets no further one.
  const isCopied = isRunning(lock, processes) && (await readCopiedLock(dataDir)) !== undefined;
  return !isCopied || (await waitForHeartbeat(path, await readFile(path)));
}
