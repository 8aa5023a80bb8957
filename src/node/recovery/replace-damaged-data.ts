import { readdir } from 'node:fs/promises';
import { type ClusterEndpoints, fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import type { NodeIdentity } from '../../logfmt/identity.ts';
import { Credentials } from '../../net/tls/credentials.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { LOG_DIRECTORY, NODE_FILE, STATE_FILE } from '../../raft/storage/layout.ts';
import { acquireLock, type HeldLock } from '../../raft/storage/lock.ts';
import { NodeDisk } from '../../raft/storage/node-disk.ts';
import { readLastMembers } from '../../raft/storage/scan-log.ts';
import { identityIn } from '../data-directory.ts';
import { type NodeOptions, startupOf } from '../start-node.ts';
import { prepareRejoin } from './rejoin.ts';

/** The other nodes may be starting, too. They get this long to find a leader, in milliseconds. */
const OTHERS_WAIT_MS = 30_000;
const RETRY_MS = 1_000;

/** What `raft status` shows of a node that cannot copy its data yet. */
const WAITS = 'its log is damaged, so it waits for a leader to copy it from';

/**
 * Sets the damaged data of a node aside, and returns how the node joins again to copy everything from the others; null if it was
 * asked to stop. Throws `damage` if the others cannot replace the data.
 */
export async function replaceDamagedData(
  options: NodeOptions,
  damage: RaftError,
  signal: AbortSignal,
): Promise<NodeOptions | null> {
  const { dataDir, id } = options;
  // An empty directory may be a disk that is not mounted, so leave it to the operator.
  if (await isBlank(dataDir)) throw damage;
  const lock = await acquireLock(dataDir, createSystemProcessTable(), { id, waits: WAITS });
  try {
    return await rejoin(options, damage, signal, lock);
  } finally {
    await lock.release();
  }
}

async function rejoin(
  options: NodeOptions,
  damage: RaftError,
  signal: AbortSignal,
  lock: HeldLock,
): Promise<NodeOptions | null> {
  const { dataDir, id, logger } = options;
  const identity = await identityIn(dataDir);
  const servers = await othersOf(options, identity);
  if (servers.length === 0) throw damage;
  logger.warn(`${damage.message} This node will copy everything again from the others.`);
  let isTold = false;
  const credentials = options.tls === undefined ? undefined : new Credentials(options.tls.files);
  const found = { servers, cluster: undefined, credentials };
  const endMs = performance.now() + OTHERS_WAIT_MS;
  while (!signal.aborted) {
    try {
      await requireMembership(found, { id, clusterId: identity?.clusterId, join: options.join });
      const { kept, join } = await prepareRejoin({
        dataDir,
        id,
        found,
        certificate: credentials,
        startup: startupOf(options),
        lock,
        withProgress: (_client, _view, change) => change(),
      });
      logger.info(`the damaged data is in ${kept}`);
      return { ...options, peers: undefined, clusterId: undefined, blankDirectory: 'initialize', join };
    } catch (error) {
      const { code, message } = toRaftError(error);
      if (performance.now() > endMs || code === 'unsupported')
        throw new RaftError(
          damage.code,
          `${damage.message} It cannot be copied from the others: ${message}`,
          {
            suggestions: ['Start the other nodes first, and then this one.', ...damage.suggestions],
            cause: damage,
          },
        );
      if (!isTold) logger.info(`waiting for the other nodes: ${message}`);
      isTold = true;
    }
    await sleep(RETRY_MS, signal);
  }
  return null;
}

/** Refuses if the cluster that was found is another one, or has removed this node. */
async function requireMembership(
  found: ClusterEndpoints,
  own: Pick<NodeOptions, 'id' | 'join'> & { readonly clusterId: string | undefined },
): Promise<void> {
  const { clusterId, members } = requireLeader(await fetchClusterView(found, CLIENT_TIMEOUT_MS));
  const member = members.find(({ id }) => id === own.id);
  if (own.clusterId !== undefined && own.clusterId !== clusterId)
    throw new RaftError('configuration', 'They belong to another cluster.');
  if (member === undefined && own.join === undefined)
    throw new RaftError('removed', 'They have removed this node from the members.');
}

async function isBlank(dataDir: string): Promise<boolean> {
  const names = await readdir(dataDir);
  return !names.some((name) => name === LOG_DIRECTORY || name === STATE_FILE || name === NODE_FILE);
}

/** The addresses of the other nodes: those that the user gave, and those in the readable part of the data. */
async function othersOf(
  options: NodeOptions,
  identity: NodeIdentity | undefined,
): Promise<readonly string[]> {
  const { id, dataDir, peers = [], moved = [], join: joins } = options;
  const members = [
    ...moved,
    ...peers,
    ...(await readLastMembers(await NodeDisk.create(dataDir))),
    ...(identity?.peers ?? []),
  ];
  const urls = members.filter((member) => member.id !== id).flatMap(({ url }) => url ?? []);
  return [...new Set([...urls, ...(joins?.servers ?? [])])];
}
