import { RaftError, toRaftError } from '../lib/errors.ts';
import { type NodeOptions, openNode, type RunningNode } from './open-node.ts';
import { replaceDamagedData } from './recovery/replace-damaged-data.ts';

/** If the data is damaged again this soon after a recovery, the node stops: another copy would not help. */
export const RECOVERY_INTERVAL_MS_MIN = 600_000;

export interface RunNodeOptions {
  readonly signal: AbortSignal;
  /** Whether to leave damaged data to the operator instead of replacing it. */
  readonly keepsDamagedData: boolean;
  onStarted(node: RunningNode): void;
  /** Called under `--auto-join` if the node listens, but cannot start without the other nodes. */
  readonly onWaiting?: (() => void) | undefined;
}

/**
 * Runs a node until it stops. If its data is damaged and the peers have a majority without it, moves the data aside
 * and copies everything from them. Returns the error that stopped the node (see `openNode`), or null if `signal`
 * did.
 */
export async function runNode(options: NodeOptions, runOptions: RunNodeOptions): Promise<RaftError | null> {
  let nextOptions = options;
  let lastRecoveryAtMs = Number.NEGATIVE_INFINITY;
  for (;;) {
    const stopReason = await runOnce(nextOptions, runOptions).catch(toRaftError);
    const wasRecentlyRecovered = performance.now() - lastRecoveryAtMs < RECOVERY_INTERVAL_MS_MIN;
    if (stopReason?.code !== 'damaged' || runOptions.keepsDamagedData || wasRecentlyRecovered) return stopReason;
    const rejoinOptions = await replaceDamagedData(options, stopReason, runOptions.signal).catch(toRaftError);
    if (rejoinOptions === null || rejoinOptions instanceof RaftError) return rejoinOptions;
    lastRecoveryAtMs = performance.now();
    nextOptions = rejoinOptions;
  }
}

async function runOnce(options: NodeOptions, { signal, onStarted }: RunNodeOptions): Promise<RaftError | null> {
  const stopRequested = new Promise<null>((resolve) => {
    if (signal.aborted) resolve(null);
    signal.addEventListener('abort', () => resolve(null), { once: true });
  });
  const node = await openNode(options);
  onStarted(node);
  const joinRejected = new Promise<RaftError>((resolve) => {
    node.joined.catch((error: unknown) => resolve(toRaftError(error)));
  });
  const stopReason = await Promise.race([node.stopped, joinRejected, stopRequested]);
  // A node whose join was rejected is still running.
  await node.stop();
  return stopReason;
}
