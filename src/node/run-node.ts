import { RaftError, toRaftError } from '../lib/errors.ts';
import { replaceDamagedData } from './recovery/replace-damaged-data.ts';
import { type NodeOptions, type RunningNode, startNode } from './start-node.ts';

/** If the data is damaged again within this time, a copy does not help. */
const RECOVERY_INTERVAL_MS = 600_000;

export interface RunOptions {
  /** Aborts when the node has to stop. */
  readonly signal: AbortSignal;
  /** Leave damaged data to the operator. */
  readonly keepsDamaged: boolean;
  started(node: RunningNode): void;
}

/**
 * Runs a node until it stops. If its data is damaged, and the others can do without it, it copies everything again from
 * them; the damaged files are kept. Returns why it has stopped, with the errors of `startNode`; null if it was asked to.
 */
export async function runNode(options: NodeOptions, run: RunOptions): Promise<RaftError | null> {
  let next = options;
  let recoveredMs = Number.NEGATIVE_INFINITY;
  for (;;) {
    const reason = await runOnce(next, run).catch(toRaftError);
    const isRepeated = performance.now() - recoveredMs < RECOVERY_INTERVAL_MS;
    if (reason?.code !== 'damaged' || run.keepsDamaged || isRepeated) return reason;
    const recovered = await replaceDamagedData(options, reason, run.signal).catch(toRaftError);
    if (recovered === null || recovered instanceof RaftError) return recovered;
    recoveredMs = performance.now();
    next = recovered;
  }
}

async function runOnce(options: NodeOptions, { signal, started }: RunOptions): Promise<RaftError | null> {
  const asked = new Promise<null>((resolve) => {
    if (signal.aborted) resolve(null);
    signal.addEventListener('abort', () => resolve(null), { once: true });
  });
  const node = await startNode(options);
  started(node);
  const refused = new Promise<RaftError>((resolve) => {
    node.joined.catch((error: unknown) => resolve(toRaftError(error)));
  });
  const reason = await Promise.race([node.stopped, refused, asked]);
  // A node that was refused is still running.
  await node.stop();
  return reason;
}
