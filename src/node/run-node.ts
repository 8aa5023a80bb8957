import { RaftError, toRaftError } from '../lib/errors.ts';
import { replaceDamagedData } from './recovery/replace-damaged-data.ts';
import { type NodeOptions, type RunningNode, startNode } from './start-node.ts';

/** If the data is damaged again within this time, copying it from the peers once more would not help. */
const RECOVERY_INTERVAL_MS = 600_000;

export interface RunOptions {
  /** Abort this signal to stop the node. */
  readonly signal: AbortSignal;
  /** Whether to leave damaged data to the operator instead of replacing it. */
  readonly keepsDamaged: boolean;
  onStarted(node: RunningNode): void;
}

/**
 * Runs a node until it stops. If its data is damaged and the peers have a majority without it, moves the data aside
 * and copies everything from them. Returns the error that stopped the node (see `startNode`), or null if `signal`
 * did.
 */
export async function runNode(options: NodeOptions, run: RunOptions): Promise<RaftError | null> {
  let nextOptions = options;
  let recoveredMs = Number.NEGATIVE_INFINITY;
  for (;;) {
    const reason = await runOnce(nextOptions, run).catch(toRaftError);
    const isRepeated = performance.now() - recoveredMs < RECOVERY_INTERVAL_MS;
    if (reason?.code !== 'damaged' || run.keepsDamaged || isRepeated) return reason;
    const recovered = await replaceDamagedData(options, reason, run.signal).catch(toRaftError);
    if (recovered === null || recovered instanceof RaftError) return recovered;
    recoveredMs = performance.now();
    nextOptions = recovered;
  }
}

async function runOnce(options: NodeOptions, { signal, onStarted }: RunOptions): Promise<RaftError | null> {
  const stopRequested = new Promise<null>((resolve) => {
    if (signal.aborted) resolve(null);
    signal.addEventListener('abort', () => resolve(null), { once: true });
  });
  const node = await startNode(options);
  onStarted(node);
  const joinRejected = new Promise<RaftError>((resolve) => {
    node.joined.catch((error: unknown) => resolve(toRaftError(error)));
  });
  const reason = await Promise.race([node.stopped, joinRejected, stopRequested]);
  // A node whose join was rejected is still running.
  await node.stop();
  return reason;
}
