// The life of a node. It holds the lock on its data directory throughout, and alternates between waiting and running.

import { onAbort } from '../lib/abort.ts';
import { RaftError, toRaftError } from '../lib/errors.ts';
import { sleep } from '../lib/sys/sleep.ts';
import { lockDataDirectory } from './data-directory.ts';
import { bootstrapIfEmpty } from './membership/bootstrap.ts';
import { joinsAutomatically } from './membership/decide.ts';
import { decideNext, type RunEnd } from './membership/decide-next.ts';
import type { Obstacle } from './membership/decide-step.ts';
import { SupersededError, stayOut } from './membership/successor.ts';
import { WaitReason } from './membership/wait-reason.ts';
import { type Start, waitToRejoin } from './membership/wait-to-rejoin.ts';
import { loadNodeTls } from './node-tls.ts';
import { type Life, type NodeOptions, openNode, type RunNodeOptions, type RunningNode } from './open-node.ts';
import { requireReady } from './routes/routes.ts';
import { loadSharedDenyLists } from './shared-deny-lists.ts';
import { serveWhileWaiting } from './waiting-node.ts';

const OUTDATED_POLL_MS = 1_000;
const READY_POLL_MS = 250;

/**
 * Runs a node until it stops for good. Returns the error that stopped it (see `openNode`, and `already-running` if the
 * directory is locked), or null if `signal` did.
 */
export async function runNode(options: NodeOptions, runOptions: RunNodeOptions): Promise<RaftError | null> {
  try {
    const { disk, lock, finished } = await lockDataDirectory(options.dataDir, options.id);
    const exited = new AbortController();
    try {
      if (finished !== undefined)
        options.logger.warn(`Finished an interrupted ${finished.cause.type} in ${options.dataDir}.`);
      const tls = await loadNodeTls(options.tls, options, exited.signal);
      if (tls?.denyList)
        await loadSharedDenyLists(tls.denyList, disk, options.forgottenDenyLists ?? [], options.logger);
      return await alternate({ ...runOptions, options, disk, lock, tls, waitReason: new WaitReason(options.logger) });
    } finally {
      exited.abort();
      await lock.release();
    }
  } catch (error) {
    return toRaftError(error);
  }
}

async function alternate(life: Life): Promise<RaftError | null> {
  let recoveredAtMs = Number.NEGATIVE_INFINITY;
  let start = await prepareFirstStart(life);
  // Under `--auto-join`, a requested stop is clean even if the start has failed meanwhile.
  const isStopping = () => joinsAutomatically(life.seeds) && life.signal.aborted;
  while (start !== undefined && !isStopping()) {
    const end = await runOnce(life, start);
    if (isStopping()) break;
    if (end.error instanceof SupersededError) {
      const { finding } = end.error;
      await serveWhileWaiting(life, () => stayOut(life, finding));
      if (life.signal.aborted) break;
      continue;
    }
    if (end.error?.code === 'damaged') await life.onDamage?.(end.error);
    const next = decideNext(end, life, performance.now() - recoveredAtMs);
    if (next.type === 'exit') return next.error;
    // The store retains the lock until its last write has ended. That write would land in the files of the next run.
    if (life.lock.isShared) return createStalledWriteError(life.options.dataDir, end.error);
    if (next.type === 'restart') continue;
    start = await serveWhileWaiting(life, () => waitToRejoin(life, next));
    if (start?.healed !== undefined) recoveredAtMs = performance.now();
  }
  return null;
}

/** A node with data starts without asking anyone, because a leader may need its vote. Undefined if it must stop. */
async function prepareFirstStart(life: Life): Promise<Start | undefined> {
  const { peers = [], bootstrapsByToken } = life.options;
  const seeds = life.seeds ?? (bootstrapsByToken ? { peers, services: [], isExact: true } : undefined);
  if (!joinsAutomatically(seeds)) return {};
  return await serveWhileWaiting(life, async (node) => {
    const result = await bootstrapIfEmpty(life, seeds, node);
    if (result === 'stopped') return undefined;
    return result === 'has-data' ? {} : await waitToRejoin({ ...life, seeds }, { state: 'empty' });
  });
}

async function runOnce(life: Life, start: Start): Promise<RunEnd> {
  const { options, signal, seeds } = life;
  const end = { error: null, obstacle: undefined };
  let node: RunningNode;
  try {
    node = await openNode({ ...options, ...start }, life);
  } catch (error) {
    const failure = toRaftError(error);
    return signal.aborted && failure.code === 'stopping' ? end : { ...end, error: failure };
  }
  life.onStarted(node);
  let unsubscribe = (): void => {};
  const cause = await new Promise<Partial<RunEnd>>((resolve) => {
    if (signal.aborted) resolve({});
    unsubscribe = onAbort(signal, () => resolve({}));
    void node.stopped.then((error) => resolve({ error }));
    void node.misjoined.then((error) => error && resolve({ error }));
    node.joined.catch((error: unknown) => resolve({ error: toRaftError(error) }));
    // This rejects only if the node stops, and `stopped` then has the reason.
    if (joinsAutomatically(seeds)) waitForObstacle(node).then((obstacle) => resolve({ obstacle }), ignoreError);
  });
  unsubscribe();
  // A node whose join was rejected is still running.
  await node.stop();
  return { ...end, ...cause };
}

/** Resolves if the join loop finds that the volume cannot be a member. Rejects once the node has stopped. */
async function waitForObstacle({ server, join, joined, stopped }: RunningNode): Promise<Obstacle> {
  const stop = new AbortController();
  void stopped.then(() => stop.abort());
  let obstacle = await joined;
  // A peer can report lost data at any time, for example one that was down when this node started.
  while (obstacle === undefined) {
    await sleep(OUTDATED_POLL_MS, stop.signal);
    if (server.status().isOutdated) obstacle = await join?.run();
  }
  return obstacle;
}

/** Resolves with true once the check of `/readyz` passes, or with false if the node stops first. */
export async function waitUntilServing({ server, waitReason }: RunningNode, signal: AbortSignal): Promise<boolean> {
  for (; server.isRunning && !signal.aborted; await sleep(READY_POLL_MS, signal)) {
    const error = await requireReady(server, () => waitReason.text, { signal }).catch(toRaftError);
    if (error === undefined) return !signal.aborted;
  }
  return false;
}

function createStalledWriteError(dataDir: string, cause: RaftError | null): RaftError {
  const problem = `This node cannot rejoin, because a write to ${dataDir} has not finished.`;
  return new RaftError('disk-failed', cause === null ? problem : `${cause.message} ${problem}`, {
    suggestions: ['Check the disk, and start the node again.'],
    cause,
  });
}

function ignoreError(): void {}
