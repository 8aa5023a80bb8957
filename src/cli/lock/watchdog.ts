// The watchdog process of `raft lock`, started as `raft guard`. If `raft lock` is itself killed or suspended, the
// watchdog kills the job (the user's command and its descendants) before the lock expires. `raft kv watch` uses it
// too, without a deadline.

import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { requirePresent } from '../../lib/assert.ts';
import { Job } from './job.ts';
import { onRelayedSignal } from './signal-relay.ts';

/** A message from `raft lock` to its watchdog, sent as one line of JSON. */
interface WatchdogHeartbeat {
  /** The job's id. The job's processes inherit it in their environment, so the watchdog can find them. */
  readonly mark: string;
  /** The known processes of the job, including any whose environment lacks the id. */
  readonly pids: readonly number[];
  /** The job must be dead by this time (on the clock of `readMonotonicMs`), unless another heartbeat arrives. */
  readonly killAtMs: number;
  /** How long the job may take to exit between SIGTERM and SIGKILL. */
  readonly graceMs: number;
}

const POLL_MS = 50;
const READY_LINE = 'ready';

/** The interval between heartbeats. While they arrive, `raft lock` is responsible for stopping the job. */
export const WATCHDOG_HEARTBEAT_MS = 100;
const HEARTBEAT_TIMEOUT_MS = 3 * WATCHDOG_HEARTBEAT_MS;

/** Reads a monotonic clock that all processes on this host share. */
function readMonotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/** Spawns the watchdog process and sends it heartbeats. */
export class WatchdogProcess {
  readonly #process = spawn(
    process.execPath,
    [...process.execArgv, requirePresent(process.argv[1], 'the file that Node was started with'), 'guard'],
    // Run in a separate session, so that signals to the job's process group do not reach the watchdog.
    { detached: true, stdio: ['pipe', 'pipe', 'ignore'] },
  );

  /** Resolves with true once the watchdog can stop a job, or with false if it fails to start. */
  readonly started = new Promise<boolean>((resolve) => {
    createInterface({ input: this.#process.stdout }).on('line', (line) => line === READY_LINE && resolve(true));
    for (const event of ['error', 'exit']) this.#process.on(event, () => resolve(false));
  });

  /** Calls `onUnexpectedExit` if the watchdog has started, and exits before `stop` is called. */
  constructor(onUnexpectedExit: () => void) {
    this.#process.on('exit', async () => (await this.started) && onUnexpectedExit());
    this.#process.stdin.on('error', () => {});
  }

  sendHeartbeat({ killInMs, ...heartbeat }: Omit<WatchdogHeartbeat, 'killAtMs'> & { readonly killInMs: number }): void {
    this.#process.stdin.write(`${JSON.stringify({ ...heartbeat, killAtMs: readMonotonicMs() + killInMs })}\n`);
  }

  stop(): void {
    this.#process.removeAllListeners('exit').kill('SIGKILL');
  }
}

/** The watchdog's main loop. Kills the job at the deadline of the last heartbeat, or when `input` closes. */
export async function runWatchdog(input: NodeJS.ReadableStream): Promise<void> {
  let lastHeartbeat: WatchdogHeartbeat | undefined;
  let lastHeartbeatAtMs = 0;
  const lines = createInterface({ input });
  const checkDeadline = (): void => {
    if (lastHeartbeat === undefined) return;
    // If heartbeats have stopped, act `graceMs` early, so that the job gets SIGTERM and time to exit.
    const leadTimeMs = readMonotonicMs() - lastHeartbeatAtMs < HEARTBEAT_TIMEOUT_MS ? 0 : lastHeartbeat.graceMs;
    if (readMonotonicMs() >= lastHeartbeat.killAtMs - leadTimeMs) lines.close();
  };
  // If this process was stalled, unread heartbeats may have extended the deadline. Node reads input after timers and
  // before `setImmediate` callbacks, so check in such a callback.
  const timer = setInterval(() => setImmediate(checkDeadline), POLL_MS);
  // A service manager signals all processes at once.
  onRelayedSignal(() => {});
  process.stdout.write(`${READY_LINE}\n`);
  for await (const line of lines) [lastHeartbeat, lastHeartbeatAtMs] = [JSON.parse(line), readMonotonicMs()];
  clearInterval(timer);
  if (lastHeartbeat === undefined) return;
  const job = new Job(lastHeartbeat.mark);
  for (const pid of lastHeartbeat.pids) job.addPid(pid);
  await job.terminate(Math.min(lastHeartbeat.graceMs, lastHeartbeat.killAtMs - readMonotonicMs()));
}
