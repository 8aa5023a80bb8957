// The life of a node under `--auto-join` (docs/internals/decisions/0028-auto-join.md).

import { once } from 'node:events';
import { type RaftError, toRaftError } from '../../lib/errors.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import type { TlsOptions } from '../../net/http/tls-acceptor.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { LOG_DIRECTORY, NODE_FILE } from '../../raft/storage/layout.ts';
import { openDataDirectory, readNodeIdentity } from '../data-directory.ts';
import { loadNodeTls } from '../node-tls.ts';
import { type NodeOptions, toStartupSettings } from '../open-node.ts';
import { prepareRejoin } from '../recovery/rejoin.ts';
import { RECOVERY_INTERVAL_MS_MIN, type RunNodeOptions, runNode } from '../run-node.ts';
import { eraseToken, loadToken, requireBlankVolume } from './bootstrap-token.ts';
import { decideBootstrap, decideJoin, formatOffer, type Volume } from './decide.ts';
import { fetchAnswers, findLeader, type Seeds } from './survey.ts';
import { serveWhileWaiting, type WaitingNode } from './waiting-node.ts';

const POLL_MS = 250;

const REMOVED_REASON = 'it was removed from the cluster (stop it permanently; if it restarts, it joins again)';

interface Context {
  readonly options: NodeOptions;
  readonly seeds: Seeds;
  readonly tls: TlsOptions | undefined;
  readonly signal: AbortSignal;
}

/** How to start the node. `isJoining`: a leader has just been found, and the node asks it to be added. */
type Start = Pick<NodeOptions, 'join' | 'healed' | 'advertise'> & { readonly isJoining: boolean };

/** Like `runNode`, but bootstraps, joins or rejoins as the volume requires, and waits for as long as that takes. */
export async function runAutoJoin(
  options: NodeOptions,
  seeds: Seeds,
  runOptions: RunNodeOptions,
): Promise<RaftError | null> {
  const { signal } = runOptions;
  const tls = loadNodeTls(options.tls, options);
  const context = { options, seeds, tls, signal };
  let lastDamageAtMs = Number.NEGATIVE_INFINITY;
  let start = await serveWhileWaiting(options, tls, (node) => prepareFirstStart(context, node));
  while (start !== undefined && !signal.aborted) {
    const { stopReason, wasMember } = await runAndCheckMembership(context, start, runOptions);
    if (signal.aborted) break;
    const isDamaged = stopReason?.code === 'damaged';
    if (isDamaged) {
      if (runOptions.keepsDamagedData || performance.now() - lastDamageAtMs < RECOVERY_INTERVAL_MS_MIN)
        return stopReason;
      lastDamageAtMs = performance.now();
      options.logger.warn(`${stopReason.message} This node will copy the data from the other nodes again.`);
    } else if (stopReason !== null && stopReason.code !== 'removed') return stopReason;
    start = await serveWhileWaiting(options, tls, async (node) => {
      if (isDamaged || !wasMember) return await waitToJoin(context, node, isDamaged ? 'damaged' : 'intact');
      // An exit would undo the removal: the supervisor would restart the node, and it would join again.
      node.setReason(REMOVED_REASON);
      if (!signal.aborted) await once(signal, 'abort');
      return undefined;
    });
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
  if (await hasData(node.disk)) return { join: context.options.join, isJoining: false };
  return await waitToJoin(context, node, 'empty');
}

async function hasData(disk: Disk): Promise<boolean> {
  const nodeFile = await disk.open(NODE_FILE, { create: false });
  await nodeFile?.close();
  return nodeFile !== undefined || (await disk.list(LOG_DIRECTORY)).length > 0;
}

/** Returns once the volume is initialized as that of an initial member, or is known never to become one. */
async function waitToBootstrap({ options, seeds, tls, signal }: Context, node: WaitingNode): Promise<void> {
  const { id, name, dataDir: directory, logger } = options;
  await requireBlankVolume(directory);
  const token = await loadToken(node.disk);
  if (token === undefined) return;
  const self = { id, peers: seeds.peers, token };
  node.setOffer(formatOffer(self));
  for (; !signal.aborted; await sleep(POLL_MS, signal)) {
    const decision = decideBootstrap(self, await fetchAnswers(seeds, tls?.credentials));
    if (decision.type === 'cluster-exists') return;
    if (decision.type === 'wait') {
      node.setReason(decision.reason);
      continue;
    }
    const { clusterId } = decision;
    await node.lock.requireHeld();
    const newDirectory = { disk: node.disk, directory, id, name, clusterId, blankDirectory: 'initialize' } as const;
    await (await openDataDirectory(newDirectory, seeds.peers)).store.close();
    return logger.info(`bootstrapped as an initial member of cluster ${clusterId}`);
  }
}

async function waitToJoin(context: Context, node: WaitingNode, state: Volume['state']): Promise<Start | undefined> {
  for (; !context.signal.aborted; await sleep(POLL_MS, context.signal)) {
    await node.lock.requireHeld();
    try {
      const start = await tryToJoin(context, node, state);
      if (start !== undefined) return start;
    } catch (error) {
      node.setReason(`it cannot join yet. ${toRaftError(error).message.replace(/\.$/, '')}`);
    }
  }
  return undefined;
}

async function tryToJoin(context: Context, node: WaitingNode, state: Volume['state']): Promise<Start | undefined> {
  const { id, dataDir, logger } = context.options;
  const { decision, leader } = await askLeader(context, state);
  if (decision.type === 'wait') return void node.setReason(decision.reason);
  if (decision.type === 'run') return { join: context.options.join, isJoining: false };
  const servers = (leader?.members ?? []).flatMap((member) => (member.id === id ? [] : (member.url ?? [])));
  if (decision.type === 'join') return { join: { servers, part: 'voter' }, isJoining: true };
  const credentials = context.tls?.credentials;
  const { oldDataDir, ...rejoin } = await prepareRejoin({
    dataDir,
    id,
    targetCluster: { servers, localCluster: undefined, credentials, clusterId: leader?.clusterId },
    certificate: credentials,
    startup: toStartupSettings(context.options),
    lock: node.lock,
    withProgress: (_client, _view, change) => change(),
  });
  logger.info(`joining as a new member${state === 'empty' ? '' : `; the old data is in ${oldDataDir}`}`);
  return { ...rejoin, isJoining: true, ...(state === 'damaged' && { healed: { atMs: Date.now(), oldDataDir } }) };
}

async function askLeader({ options, seeds, tls }: Context, state: Volume['state']) {
  const leader = await findLeader(await fetchAnswers(seeds, tls?.credentials), tls?.credentials);
  const identity = await readNodeIdentity(options.dataDir);
  return { leader, decision: decideJoin(options.id, { state, identity }, leader) };
}

/**
 * Runs the node, and asks for a leader until one tells whether the volume is that of a member. If it is not, stops the
 * node. `wasMember` thus tells a removal during this run from one before it.
 */
async function runAndCheckMembership(context: Context, { isJoining, ...start }: Start, runOptions: RunNodeOptions) {
  const stop = new AbortController();
  const signal = AbortSignal.any([context.signal, stop.signal]);
  let wasMember = isJoining;
  const checkMembership = async () => {
    for (; !wasMember && !signal.aborted; await sleep(POLL_MS, signal)) {
      const type = (await askLeader(context, 'intact').catch(() => undefined))?.decision.type;
      if (type === 'rejoin') stop.abort();
      wasMember = type === 'run';
    }
  };
  const running = runNode({ ...context.options, ...start }, { ...runOptions, signal, keepsDamagedData: true });
  void checkMembership();
  const stopReason = await running.finally(() => stop.abort());
  return { stopReason, wasMember };
}
