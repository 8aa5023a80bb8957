// The guard is a watchdog process for `raft lock`. It kills the job before the lock expires if `raft lock` is itself
// killed or suspended.

import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { requirePresent } from '../../lib/assert.ts';
import { Job } from './job.ts';

/** A message from `raft lock` to its guard, sent as one line of JSON. */
interface GuardHeartbeat {
  /** The unique string in the environment of the job's processes. */
  readonly mark: string;
  /** The known processes of the job, some of which may lack the mark. */
  readonly pids: readonly number[];
  /** The time, by `readMonotonicMs`, by which the job must be dead unless another heartbeat arrives. */
  readonly killAtMs: number;
  /** How long the job may take to exit between SIGTERM and SIGKILL. */
  readonly graceMs: number;
}

const POLL_MS = 50;

/** The interval between heartbeats. While they arrive, `raft lock` is responsible for stopping the job. */
export const GUARD_HEARTBEAT_MS = 100;
const HEARTBEAT_TIMEOUT_MS = 3 * GUARD_HEARTBEAT_MS;

/** Reads a monotonic clock that all processes on this host share. */
function readMonotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/** Spawns the guard process and sends it heartbeats. */
export class Guard {
  readonly #process = spawn(
    process.execPath,
    [...process.execArgv, requirePresent(process.argv[1], 'the file that Node was started with'), 'guard'],
    // Run in a separate session, so that signals to the job's process group do not reach the guard.
    { detached: true, stdio: ['pipe', 'ignore', 'ignore'] },
  );

  /** Calls `onGone` if the guard fails to start, or exits before `stop` is called. */
  constructor(onGone: () => void) {
    this.#process.on('error', onGone).on('exit', onGone);
    this.#process.stdin.on('error', () => {});
  }

  sendHeartbeat({
    killInMs,
    ...heartbeat
  }: Omit<GuardHeartbeat, 'killAtMs'> & { readonly killInMs: number }): void {
    this.#process.stdin.write(
      `${JSON.stringify({ ...heartbeat, killAtMs: readMonotonicMs() + killInMs })}\n`,
    );
  }

  stop(): void {
    this.#process.removeAllListeners('exit').kill('SIGKILL');
  }
}

/**
 * The main loop of the guard process. Kills the job when the deadline of the last heartbeat is reached, or `input`
 * closes.
 */
export async function runGuard(input: NodeJS.ReadableStream): Promise<void> {
  let last: GuardHeartbeat | undefined;
  let lastHeartbeatMs = 0;
  const lines = createInterface({ input });
  const checkDeadline = (): void => {
    if (last === undefined) return;
    const leadTimeMs = readMonotonicMs() - lastHeartbeatMs < HEARTBEAT_TIMEOUT_MS ? 0 : last.graceMs;
    if (readMonotonicMs() >= last.killAtMs - leadTimeMs) lines.close();
  };
  // If this process was delayed, newer heartbeats are pending. Node reads them between timers and immediates, so
  // check in an immediate.
  const timer = setInterval(() => setImmediate(checkDeadline), POLL_MS);
  for await (const line of lines) [last, lastHeartbeatMs] = [JSON.parse(line), readMonotonicMs()];
  clearInterval(timer);
  if (last === undefined) return;
  const job = new Job(last.mark);
  for (const pid of last.pids) job.add(pid);
  await job.terminate(Math.min(last.graceMs, last.killAtMs - readMonotonicMs()));
}
