// The life of a node under `--auto-join` (docs/internals/decisions/0028-auto-join.md).

import { once } from 'node:events';
import type { ProgressRunner } from '../../client/admin/change-members.ts';
import type { ClusterEndpoints } from '../../client/admin/cluster-view.ts';
import { assert } from '../../lib/assert.ts';
import { type RaftError, toRaftError } from '../../lib/errors.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { TlsOptions } from '../../net/http/tls-acceptor.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { LOG_DIRECTORY, NODE_FILE } from '../../raft/storage/layout.ts';
import { openDataDirectory, readNodeIdentity } from '../data-directory.ts';
import { findMember, type Wait } from '../join/decide-step.ts';
import { describeFailedAttempt, type FoundLeader } from '../join/join-cluster.ts';
import { loadNodeTls } from '../node-tls.ts';
import { type NodeOptions, type RunningNode, toStartupSettings } from '../open-node.ts';
import { readRecordedPeers } from '../recovery/recorded-peers.ts';
import { prepareRejoin } from '../recovery/rejoin.ts';
import { RECOVERY_INTERVAL_MS_MIN, type RunNodeOptions, runNode } from '../run-node.ts';
import { eraseToken, hasUnusedToken, loadToken, requireBlankVolume } from './bootstrap-token.ts';
import { chooseLeader, decideBootstrap, decideRejoin, formatOffer, type Volume } from './decide.ts';
import { fetchAnswers, fetchClusters, type Seeds } from './survey.ts';
import { serveWhileWaiting, type WaitingNode } from './waiting-node.ts';

const POLL_MS = 250;
const OUTDATED_POLL_MS = 1_000;

const REMOVED_REASON = 'it was removed from the cluster (stop it permanently; if it restarts, it joins again)';

interface Context {
  readonly options: NodeOptions;
  readonly seeds: Seeds;
  readonly tls: TlsOptions | undefined;
  readonly signal: AbortSignal;
  readonly onWaiting: RunNodeOptions['onWaiting'];
}

type Start = Partial<Pick<NodeOptions, 'join' | 'clusterId' | 'healed' | 'advertise'>>;

/** Like `runNode`, but bootstraps, joins or rejoins as the volume requires, and waits for as long as that takes. */
export async function runAutoJoin(
  options: NodeOptions,
  seeds: Seeds,
  runOptions: RunNodeOptions,
): Promise<RaftError | null> {
  const { signal, onWaiting } = runOptions;
  const tls = loadNodeTls(options.tls, options);
  const context = { options, seeds, tls, signal, onWaiting };
  let lastDamageAtMs = Number.NEGATIVE_INFINITY;
  let start = await serveWhileWaiting(options, tls, (node) => prepareFirstStart(context, node));
  while (start !== undefined && !signal.aborted) {
    const { stopReason, isOutdated, wasListed } = await runWhileMember(context, start, runOptions);
    if (signal.aborted) break;
    const isDamaged = stopReason?.code === 'damaged';
    if (isDamaged) {
      if (runOptions.keepsDamagedData || performance.now() - lastDamageAtMs < RECOVERY_INTERVAL_MS_MIN)
        return stopReason;
      lastDamageAtMs = performance.now();
      options.logger.warn(`${stopReason.message} This node will copy the data from the other nodes again.`);
    } else if (stopReason !== null && stopReason.code !== 'removed') return stopReason;
    const state = isDamaged ? 'damaged' : isOutdated ? 'outdated' : 'removed';
    start = await serveWhileWaiting(options, tls, (node) =>
      state === 'removed' && wasListed ? stayOut(context, node) : waitToJoin(context, node, state, wasListed),
    );
  }
  return null;
}

/** A node with data starts without asking anyone, because a leader may need its vote. Undefined if it must stop. */
async function prepareFirstStart(context: Context, node: WaitingNode): Promise<Start | undefined> {
  if (!(await hasData(node.disk))) await waitToBootstrap(context, node);
  if (context.signal.aborted) return undefined;
  // Erase the token after `node.json` is written, but before the first vote. A restart repeats this after a crash.
  node.setOffer(undefined);
  await eraseToken(node.disk);
  assert(!(await hasUnusedToken(node.disk)), 'A volume that may vote still has its bootstrap token');
  if (await hasData(node.disk)) return {};
  return await waitToJoin(context, node, 'empty');
}

async function hasData(disk: Disk): Promise<boolean> {
  const nodeFile = await disk.open(NODE_FILE, { create: false });
  await nodeFile?.close();
  return nodeFile !== undefined || (await disk.list(LOG_DIRECTORY)).length > 0;
}

/** Returns once the volume is initialized as that of an initial member, or is known never to become one. */
async function waitToBootstrap({ options, seeds, tls, signal, onWaiting }: Context, node: WaitingNode): Promise<void> {
  const { id, name, dataDir: directory, logger } = options;
  await requireBlankVolume(directory);
  const token = await loadToken(node.disk);
  if (token === undefined) return;
  const self = { id, peers: seeds.peers, token };
  node.setOffer(formatOffer(self));
  onWaiting?.();
  for (; !signal.aborted; await sleep(POLL_MS, signal)) {
    const decision = decideBootstrap(self, await fetchAnswers(seeds, tls?.credentials));
    if (decision.type === 'cluster-exists') return;
    if (decision.type === 'wait') {
      node.setReason(decision.reason);
      continue;
    }
    const { clusterId } = decision;
    await node.lock.requireHeld();
    assert(await hasUnusedToken(node.disk), 'A volume takes part in a bootstrap without an unused token');
    const newDirectory = { disk: node.disk, directory, id, name, clusterId, blankDirectory: 'initialize' } as const;
    await (await openDataDirectory(newDirectory, seeds.peers)).store.close();
    return logger.info(`bootstrapped as an initial member of cluster ${clusterId}`);
  }
}

/** An exit would undo the removal: the supervisor would restart the node, and it would join again. */
async function stayOut({ signal }: Context, node: WaitingNode): Promise<undefined> {
  node.setReason(REMOVED_REASON);
  if (!signal.aborted) await once(signal, 'abort');
  return undefined;
}

async function waitToJoin(
  context: Context,
  node: WaitingNode,
  state: Volume['state'],
  wasListed = false,
): Promise<Start | undefined> {
  const volume = await readVolume(context.options, state);
  let mayHaveLeft = false;
  const removeSelf: ProgressRunner = (_client, _view, change) => {
    mayHaveLeft = true;
    return change();
  };
  context.onWaiting?.();
  for (; !context.signal.aborted; await sleep(POLL_MS, context.signal)) {
    await node.lock.requireHeld();
    try {
      const found = await findLeader(context, volume);
      const decision = found.type === 'wait' ? found : decideRejoin(volume, found.status);
      if (decision.type === 'wait') node.setReason(decision.reason);
      if (found.type === 'wait' || decision.type === 'wait') continue;
      if (wasListed && !mayHaveLeft && findMember(found.status, volume.id) === undefined)
        return await stayOut(context, node);
      const { clusterId, members } = found.status;
      const servers = members.flatMap(({ id, url }) => (id === volume.id ? [] : (url ?? [])));
      if (decision.type === 'start') return { clusterId, join: { servers, part: 'voter' } };
      return await resetVolume(context, node, volume, { servers, clusterId }, removeSelf);
    } catch (error) {
      node.setReason(describeFailedAttempt(toRaftError(error).message));
    }
  }
  return undefined;
}

/** Removes the node from the members, and moves its data aside. */
async function resetVolume(
  context: Context,
  node: WaitingNode,
  { id, dataDir, state }: Volume,
  { servers, clusterId }: Pick<ClusterEndpoints, 'servers' | 'clusterId'>,
  withProgress: ProgressRunner,
): Promise<Start> {
  const { logger } = context.options;
  const credentials = context.tls?.credentials;
  const { oldDataDir, ...rejoin } = await prepareRejoin({
    dataDir,
    id,
    targetCluster: { servers, localCluster: undefined, credentials, clusterId },
    certificate: credentials,
    startup: toStartupSettings(context.options),
    lock: node.lock,
    withProgress,
  });
  logger.info(`joining as a new member${state === 'empty' ? '' : `; the old data is in ${oldDataDir}`}`);
  if (rejoin.join.part === 'learner')
    logger.warn(`Node ${id} was a learner, and stays one. To let it vote: ${suggest('config promote', [id])}`);
  return { ...rejoin, clusterId, ...(state === 'damaged' && { healed: { atMs: Date.now(), oldDataDir } }) };
}

async function readVolume(options: NodeOptions, state: Volume['state']): Promise<Volume> {
  const { id, dataDir } = options;
  const identity = await readNodeIdentity(dataDir);
  const clusterId = identity?.clusterId ?? (await readRecordedPeers(dataDir, options)).clusterId;
  return { id, dataDir, state, clusterId, incarnation: identity?.incarnation };
}

async function findLeader(
  { seeds, tls }: Context,
  volume: Volume,
  memberUrls: readonly string[] = [],
): Promise<FoundLeader | Wait> {
  return chooseLeader(volume, await fetchClusters(seeds, memberUrls, tls?.credentials), seeds.peers);
}

/**
 * Runs the node, and stops it if its join loop finds that the volume cannot be a member. `wasListed` tells a removal
 * during this run from one before it.
 */
async function runWhileMember(context: Context, start: Start, runOptions: RunNodeOptions) {
  const stop = new AbortController();
  const signal = AbortSignal.any([context.signal, stop.signal]);
  const autoJoin = {
    findLeader: async (memberUrls: readonly string[]) =>
      findLeader(context, await readVolume(context.options, 'running'), memberUrls),
  };
  let running: RunningNode | undefined;
  let isOutdated = false;
  const stopAtObstacle = async ({ server, join, joined }: RunningNode) => {
    let obstacle = await joined;
    // A peer can report lost data at any time, for example one that was down when this node started.
    while (obstacle === undefined && !signal.aborted) {
      await sleep(OUTDATED_POLL_MS, signal);
      if (server.status().isOutdated) obstacle = await join?.run();
    }
    isOutdated = obstacle !== undefined && obstacle.type !== 'removed';
    stop.abort();
  };
  const onStarted = (node: RunningNode) => {
    running = node;
    runOptions.onStarted(node);
    // This rejects only if the node stops, and `runNode` then returns the reason.
    stopAtObstacle(node).catch(() => {});
  };
  const stopReason = await runNode(
    { ...context.options, ...start, autoJoin },
    { signal, keepsDamagedData: true, onStarted },
  );
  stop.abort();
  return { stopReason, isOutdated, wasListed: running?.join?.wasListed === true };
}
