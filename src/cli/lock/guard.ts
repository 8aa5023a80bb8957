import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { requirePresent } from '../../lib/assert.ts';
import { Job } from './job.ts';

/** A line from `raft lock` to its guard. */
interface Order {
  readonly mark: string;
  /** Processes of the job that may lack the mark. */
  readonly pids: readonly number[];
  /** The job must be gone by this time of `systemMs`, unless another order comes. */
  readonly killAtMs: number;
  /** How long it may take to end by itself. */
  readonly graceMs: number;
}

const LOOK_MS = 50;

/** How often `raft lock` sends an order, in milliseconds. As long as they come, it ends the job itself. */
export const ORDER_MS = 100;
const SILENT_MS = 3 * ORDER_MS;

/** A monotonic time that is the same in all processes. */
function systemMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/** A second process, which ends a job if `raft lock` cannot: because it was killed, or is stopped. */
export class Guard {
  readonly #process = spawn(
    process.execPath,
    [...process.execArgv, requirePresent(process.argv[1], 'the file that Node was started with'), 'guard'],
    // In a session of its own, signals to the group of the job do not reach it.
    { detached: true, stdio: ['pipe', 'ignore', 'ignore'] },
  );

  /** Calls `onGone` if the guard does not start, or ends before it is dismissed. */
  constructor(onGone: () => void) {
    this.#process.on('error', onGone).on('exit', onGone);
    this.#process.stdin.on('error', () => {});
  }

  order({ killInMs, ...order }: Omit<Order, 'killAtMs'> & { readonly killInMs: number }): void {
    this.#process.stdin.write(`${JSON.stringify({ ...order, killAtMs: systemMs() + killInMs })}\n`);
  }

  dismiss(): void {
    this.#process.removeAllListeners('exit').kill('SIGKILL');
  }
}

/** The guard itself. It ends the job when the last order runs out, or its input ends. */
export async function standGuard(input: NodeJS.ReadableStream): Promise<void> {
  let last: Order | undefined;
  let heardMs = 0;
  const lines = createInterface({ input });
  const look = (): void => {
    if (last === undefined) return;
    const aheadMs = systemMs() - heardMs < SILENT_MS ? 0 : last.graceMs;
    if (systemMs() >= last.killAtMs - aheadMs) lines.close();
  };
  // If this process was delayed, newer orders are waiting. Node reads them between timers and immediates.
  const timer = setInterval(() => setImmediate(look), LOOK_MS);
  for await (const line of lines) [last, heardMs] = [JSON.parse(line), systemMs()];
  clearInterval(timer);
  if (last === undefined) return;
  const job = new Job(last.mark);
  for (const pid of last.pids) job.add(pid);
  await job.end(Math.min(last.graceMs, last.killAtMs - systemMs()));
}
