import type { ClusterEndpoints } from '../../client/admin/cluster-view.ts';
import { RaftError, type RaftErrorCode, toRaftError } from '../../lib/errors.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { hasRepairSuggestion } from '../../lib/text/legacy-messages.ts';
import type { NodeIdentity } from '../../logfmt/identity.ts';
import { Credentials } from '../../net/tls/credentials.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { acquireLock, type HeldLock } from '../../raft/storage/lock.ts';
import { NodeDisk } from '../../raft/storage/node-disk.ts';
import { readLastMembers } from '../../raft/storage/scan-log.ts';
import { hasNoNodeFiles, readNodeIdentity } from '../data-directory.ts';
import { type NodeOptions, toStartupSettings } from '../open-node.ts';
import { upgradeScheme } from '../own-address.ts';
import { choosePeers, readRecordedPeers } from './recorded-peers.ts';
import { fetchLeaderStatus, prepareRejoin, requireNoForeignMember } from './rejoin.ts';

/** How long to wait for the other nodes to elect a leader: they may be starting too. */
const LEADER_WAIT_MS = 30_000;
const RETRY_DELAY_MS = 1_000;

/** A rejoin fails with these codes if too few peers are running. With any other, starting more would not help. */
const PEERS_DOWN_CODES: readonly RaftErrorCode[] = ['unreachable', 'no-leader', 'outcome-unknown', 'stopping'];

/** `raft status` reads this text from the lock file (`waits`), and shows it until the node can copy its data. */
const WAITING_REASON = 'its log is damaged, so it is waiting to copy it from a leader';

/**
 * Moves a node's damaged data aside, and returns the options with which it rejoins and copies everything from its
 * peers. Returns null if `signal` is aborted. Throws `damageError` if the peers cannot replace the data.
 */
export async function replaceDamagedData(
  options: NodeOptions,
  damageError: RaftError,
  signal: AbortSignal,
): Promise<NodeOptions | null> {
  const { dataDir, id } = options;
  // An empty directory may be a disk that is not mounted, so leave it to the operator.
  if (await hasNoNodeFiles(dataDir)) throw damageError;
  const lock = await acquireLock(dataDir, createSystemProcessTable(), { id, waits: WAITING_REASON });
  try {
    return await retryRejoin(options, damageError, signal, lock);
  } finally {
    await lock.release();
  }
}

async function retryRejoin(
  options: NodeOptions,
  damageError: RaftError,
  signal: AbortSignal,
  lock: HeldLock,
): Promise<NodeOptions | null> {
  const { dataDir, id, logger } = options;
  const identity = await readNodeIdentity(dataDir);
  const peerUrls = await collectPeerUrls(options, identity);
  const recorded = await readRecordedPeers(dataDir, options);
  if (peerUrls.length + recorded.urls.length === 0) throw damageError;
  logger.warn(`${damageError.message} This node will copy the data from the other nodes again.`);
  let hasLoggedWait = false;
  const credentials = options.tls === undefined ? undefined : new Credentials(options.tls.files);
  const deadlineAtMs = performance.now() + LEADER_WAIT_MS;
  while (!signal.aborted) {
    try {
      const servers = await choosePeers(recorded, peerUrls, credentials);
      if (servers.length === 0) throw new RaftError('unreachable', 'None of the other members answered.');
      const targetCluster = { servers, localCluster: undefined, credentials };
      await requireMembership(targetCluster, options, recorded.clusterId);
      const startup = toStartupSettings(options);
      if (recorded.clusterId === undefined)
        await requireNoForeignMember(targetCluster, { dataDir, startup, areServersRemembered: !options.join });
      const { oldDataDir, ...rejoin } = await prepareRejoin({
        dataDir,
        id,
        targetCluster,
        certificate: credentials,
        startup,
        lock,
        withProgress: (_client, _view, change) => change(),
      });
      logger.info(`moved the damaged data to ${oldDataDir}`);
      const healed = { atMs: Date.now(), oldDataDir };
      return { ...options, ...rejoin, healed, peers: undefined, clusterId: undefined, blankDirectory: 'initialize' };
    } catch (error) {
      const rejoinError = toRaftError(error);
      // `unsupported` means that the leader refuses this node for good, so a retry cannot help.
      if (performance.now() > deadlineAtMs || rejoinError.code === 'unsupported')
        throw createReplacementError(damageError, rejoinError);
      if (!hasLoggedWait) logger.info(`waiting for the other nodes: ${rejoinError.message}`);
      hasLoggedWait = true;
    }
    await sleep(RETRY_DELAY_MS, signal);
  }
  return null;
}

/** Creates the error with which a damaged node exits when `rejoinError` has kept it from copying its peers' data. */
export function createReplacementError(damageError: RaftError, rejoinError: RaftError): RaftError {
  const { code, message, suggestions } = rejoinError;
  const firstSteps = PEERS_DOWN_CODES.includes(code)
    ? ['Start the other nodes first, and then this one.']
    : suggestions;
  return new RaftError(
    damageError.code,
    `${damageError.message} The data cannot be copied from the other nodes: ${message}`,
    {
      suggestions: hasRepairSuggestion(suggestions) ? suggestions : [...firstSteps, ...damageError.suggestions],
      cause: damageError,
    },
  );
}

/** Throws if the cluster has a different id, or if this node is neither a member nor about to join. */
async function requireMembership(
  targetCluster: ClusterEndpoints,
  self: Pick<NodeOptions, 'id' | 'join'>,
  ownClusterId: string | undefined,
): Promise<void> {
  const { clusterId, members } = await fetchLeaderStatus(targetCluster);
  const member = members.find(({ id }) => id === self.id);
  if (ownClusterId !== undefined && ownClusterId !== clusterId)
    throw new RaftError('configuration', 'The other nodes belong to another cluster.', {
      suggestions: [
        // Do not suggest `--server` here: it lets a rejoin evict the other cluster's member with this ID.
        'Rejoin only if they were recovered or restored. Otherwise, an unrelated cluster has reused their addresses.',
      ],
    });
  if (member === undefined && self.join === undefined)
    throw new RaftError('removed', 'This node was removed from the cluster.');
}

/** Collects the URLs of the other nodes from the node's options and from the readable part of its data directory. */
async function collectPeerUrls(options: NodeOptions, identity: NodeIdentity | undefined): Promise<readonly string[]> {
  const { id, dataDir, peers = [], moved: movedPeers = [], join: joinOptions } = options;
  const members = [
    ...movedPeers,
    ...peers,
    ...(await NodeDisk.create(dataDir).then(readLastMembers, () => [])),
    ...(identity?.peers ?? []),
  ];
  const urls = members.filter((member) => member.id !== id).flatMap(({ url }) => url ?? []);
  return [...new Set([...urls, ...(joinOptions?.servers ?? [])].map((url) => upgradeScheme(url, options.tls)))];
}
