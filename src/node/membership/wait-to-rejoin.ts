// Waits until a node that cannot run on its volume can become a member again.

import { dirname } from 'node:path';
import { REMOVED_REASON } from '../../client/protocol/schema.ts';
import { RaftError, type RaftErrorCode, toRaftError } from '../../lib/errors.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { hasNoNodeFiles, readNodeIdentity } from '../data-directory.ts';
import type { Life, NodeOptions } from '../open-node.ts';
import { upgradeScheme } from '../own-address.ts';
import { readStartupSettings, toStartupSettings } from '../startup-settings.ts';
import { decideRejoin, joinsAutomatically, type Seeds, type Volume } from './decide.ts';
import type { RejoinCause } from './decide-next.ts';
import { findMember, isRemovalFinal, type Wait } from './decide-step.ts';
import {
  type FoundCluster,
  findClusterToRejoin,
  listOtherUrls,
  listRecordedMemberUrls,
  type RecordedPeers,
  readRecordedPeers,
} from './find-cluster.ts';
import { describeFailedAttempt } from './join-cluster.ts';
import { readAddedAt } from './join-mark.ts';
import { describeMissingWrites } from './missing-writes.ts';
import { prepareRejoin } from './rejoin.ts';
import { requireDenyFileToJoin } from './require-deny-file.ts';
import { findLeader } from './survey.ts';

const POLL_MS = 250;

/** How long a node without `--auto-join` waits for the other nodes to elect a leader: they may be starting too. */
const LEADER_WAIT_MS = 30_000;

/** A rejoin fails with these codes if too few peers are running. */
const PEERS_DOWN_CODES: readonly RaftErrorCode[] = ['unreachable', 'no-leader', 'outcome-unknown', 'stopping'];

/** `raft status` reads this text from the lock file (`waits`), and shows it until the node can copy its data. */
const DAMAGE_REASON = 'its log is damaged, so it is waiting to copy it from a leader';

/** The options that differ in the next run. */
export type Start = Partial<NodeOptions>;

/** `start` and `rejoin` are as in `decideRejoin`. */
type Plan = Wait | (FoundCluster & { readonly type: 'start' | 'rejoin' });

/**
 * Returns the options with which the node joins, after moving its data aside if it must. Undefined if it is asked to
 * stop. Without `--auto-join`, throws `damaged` if the peers cannot replace the data.
 */
export async function waitToRejoin(life: Life, cause: RejoinCause): Promise<Start | undefined> {
  const { options, seeds, lock, signal, waitReason } = life;
  const { id, dataDir, logger } = options;
  const damage = cause.state === 'damaged' ? cause.error : undefined;
  const recorded = await readRecordedPeers(dataDir, options);
  const { incarnation } = (await readNodeIdentity(dataDir)) ?? {};
  const clusterId = cause.state === 'empty' ? options.clusterId : recorded.clusterId;
  const volume = { id, dataDir, state: cause.state, clusterId, incarnation };
  if (damage !== undefined) {
    if (!joinsAutomatically(seeds) && !(await canCopyFromPeers(options, recorded))) throw damage;
    waitReason.text = DAMAGE_REASON;
    await lock.update({ waits: DAMAGE_REASON });
    logger.warn(`${damage.message} This node will copy the data from the other nodes again.`);
  }
  if (joinsAutomatically(seeds)) life.onWaiting?.(waitReason);
  const deadlineAtMs = performance.now() + LEADER_WAIT_MS;
  for (; !signal.aborted; await sleep(POLL_MS, signal)) {
    await lock.requireHeld();
    try {
      const plan = await (joinsAutomatically(seeds)
        ? planFromSeeds(life, seeds, volume, recorded)
        : planFromData(life, recorded));
      if (plan.type === 'wait') {
        waitReason.report(plan.reason, 'info', plan.advice);
        continue;
      }
      if (await wasRemovedByAdmin(life, volume, plan)) {
        const rejoin = suggest('node rejoin', [{ 'data-dir': dataDir, server: plan.leader.leaderUrl ?? 'URL' }]);
        const advice = `If it should be a member again: ${rejoin}`;
        if (!joinsAutomatically(seeds))
          throw new RaftError('removed', 'This node was removed from the cluster.', { suggestions: [advice] });
        waitReason.report(REMOVED_REASON, 'warn', advice);
        continue;
      }
      if (cause.state === 'empty') await requireDenyFileToJoin(life.tls, plan.leader, plan.targetCluster.servers);
      if (plan.type === 'rejoin') return await resetVolume(life, volume, plan);
      const join = { servers: plan.targetCluster.servers, part: 'voter' } as const;
      return { clusterId: plan.leader.clusterId, join, peers: undefined };
    } catch (thrown) {
      const error = toRaftError(thrown);
      // `unsupported` means that the leader refuses this node for good, so a retry cannot help.
      const isHopeless = performance.now() > deadlineAtMs || error.code === 'unsupported';
      if (!joinsAutomatically(seeds) && damage !== undefined && isHopeless)
        throw createReplacementError(damage, error, options);
      waitReason.report(`${damage ? 'its data is damaged, and ' : ''}${describeFailedAttempt(error.message)}`);
    }
  }
  return undefined;
}

async function canCopyFromPeers(options: NodeOptions, recorded: RecordedPeers): Promise<boolean> {
  // An empty directory may be a disk that is not mounted, so leave it to the operator.
  if (await hasNoNodeFiles(options.dataDir)) return false;
  return listPeerUrls(options, recorded).length + recorded.snapshotUrls.length > 0;
}

function listPeerUrls(options: NodeOptions, { logUrls, initialUrls }: RecordedPeers): readonly string[] {
  const { peers = [], moved = [], join, tls } = options;
  const joinUrls = join?.servers.map((url) => upgradeScheme(url, tls)) ?? [];
  return [...new Set([...listOtherUrls([...moved, ...peers], options), ...logUrls, ...initialUrls, ...joinUrls])];
}

async function wasRemovedByAdmin({ disk }: Life, volume: Volume, { leader }: FoundCluster): Promise<boolean> {
  if (volume.state === 'empty' || findMember(leader, volume.id) !== undefined) return false;
  const saved = await readStartupSettings(volume.dataDir).catch(() => undefined);
  return isRemovalFinal(saved?.join !== undefined, await readAddedAt(disk, volume.incarnation));
}

async function planFromData({ options, tls }: Life, recorded: RecordedPeers): Promise<Plan> {
  const found = await findClusterToRejoin({
    dataDir: options.dataDir,
    startup: options,
    recorded,
    servers: listPeerUrls(options, recorded),
    usesRecordedUrls: true,
    areServersRemembered: options.join === undefined,
    acceptsOtherCluster: false,
    credentials: tls?.credentials,
  });
  return { ...found, type: 'rejoin' };
}

async function planFromSeeds(
  { options, tls }: Life,
  seeds: Seeds,
  volume: Volume,
  recorded: RecordedPeers,
): Promise<Plan> {
  const credentials = tls?.credentials;
  // The hosts of all seeds may have been replaced.
  const memberUrls = [...listRecordedMemberUrls(recorded), ...(options.join?.servers ?? [])];
  const found = await findLeader(volume, seeds, credentials, memberUrls);
  if (found.type === 'wait') return found;
  const decision = decideRejoin(volume, found.status);
  if (decision.type === 'wait') return decision;
  const { clusterId, members } = found.status;
  const servers = members.flatMap(({ id, url }) => (id === volume.id ? [] : (url ?? [])));
  const targetCluster = { servers, localCluster: undefined, credentials, clusterId };
  return { ...decision, leader: found.status, targetCluster };
}

/** Removes the node from the members, and moves its data aside. */
async function resetVolume(
  { options, tls, lock }: Life,
  { id, dataDir, state }: Volume,
  { leader: { clusterId }, targetCluster }: FoundCluster,
): Promise<Start> {
  const { machine, logger } = options;
  const startup = toStartupSettings(options);
  const node = { dataDir, id, machine, startup, certificate: tls?.credentials };
  const { oldDataDir, missingWrites, ...rejoin } = await prepareRejoin({
    ...node,
    targetCluster,
    lock,
    withProgress: (_client, _view, change) => change(),
    warn: (message) => logger.warn(message),
  });
  logger.info(`joining as a new member${state === 'empty' ? '' : `; the old data is in ${oldDataDir}`}`);
  for (const line of describeMissingWrites(missingWrites)) logger.warn(line);
  if (rejoin.join.part === 'learner' && options.join?.part === 'voter')
    logger.warn(`Node ${id} was a learner, and stays one. To let it vote: ${suggest('config promote', [id])}`);
  const healed = state === 'damaged' && { healed: { atMs: Date.now(), oldDataDir } };
  return { ...rejoin, ...healed, clusterId, peers: undefined, blankDirectory: 'initialize' };
}

/** Creates the error with which a damaged node exits when `rejoinError` has kept it from copying its peers' data. */
export function createReplacementError(damageError: RaftError, rejoinError: RaftError, node: NodePaths): RaftError {
  const { code, message, suggestions } = rejoinError;
  const steps = PEERS_DOWN_CODES.includes(code) ? [suggestPlan(node)] : suggestions;
  return new RaftError(
    damageError.code,
    `${damageError.message} The data cannot be copied from the other nodes: ${message}`,
    { suggestions: steps.length > 0 ? steps : damageError.suggestions, cause: damageError },
  );
}

type NodePaths = Pick<NodeOptions, 'dataDir' | 'networkFile'>;

/** The other nodes may be damaged too, so advice to start them could go in a circle. The plan reads every log. */
function suggestPlan({ dataDir, networkFile }: NodePaths): string {
  const reason = 'finds the next step, and changes nothing';
  const isLocal = networkFile !== undefined;
  if (isLocal) return suggest('recover plan', [{ dir: dirname(networkFile) }], reason);
  const plan = suggest('recover plan', [dataDir, 'OTHER-DIRS'], reason);
  return `If the other nodes cannot elect a leader, stop them, copy their data directories here, and run: ${plan}`;
}
