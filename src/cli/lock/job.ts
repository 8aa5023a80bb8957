import { setTimeout as sleep } from 'node:timers/promises';
import { getProcessSource } from '../../lib/sys/platform/processes.ts';
import { JOB_VARIABLE, NO_JOB } from '../../operate/local/names.ts';
import { isRunning, sendSignal } from './processes.ts';

const POLL_MS = 20;

/**
 * The command that raft runs for the user, and all its descendant processes. Descendants are found by parent pid and by the
 * job id, which they inherit in an environment variable. A process opts out if that variable is `NO_JOB`, as it is for
 * the nodes of a local cluster. A process group is not an option: Node creates one only together with a new session, in
 * which `sudo` and `ssh` could not prompt for a password.
 */
export class Job {
  readonly id: string;
  /** Kept between scans, because a process without the job id cannot be found again after its parent has exited. */
  readonly #pids = new Set<number>();

  constructor(jobId: string) {
    this.id = jobId;
  }

  addPid(pid: number): void {
    this.#pids.add(pid);
  }

  /** Sends SIGTERM to all processes of the job, and SIGKILL to those that remain after `graceMs`. */
  async terminate(graceMs: number): Promise<void> {
    const killAtMs = performance.now() + graceMs;
    if (graceMs > 0) for (const pid of this.scanPids()) sendSignal(pid, 'SIGTERM');
    while (performance.now() < killAtMs && this.scanPids().length > 0) await sleep(POLL_MS);
    // Repeat, because the processes may spawn others in the meantime.
    for (const killed = new Set<number>(); ;) {
      const remaining = this.scanPids().filter((pid) => !killed.has(pid));
      if (remaining.length === 0) return;
      for (const pid of remaining) {
        sendSignal(pid, 'SIGKILL');
        killed.add(pid);
      }
    }
  }

  /** Resolves when all processes of the job have exited, or `signal` is aborted. */
  async waitForExit(signal?: AbortSignal): Promise<void> {
    // A scan reads every process, so it is repeated only when the known processes are gone.
    while (!signal?.aborted && (this.pruneExitedPids().length > 0 || this.scanPids().length > 0)) await sleep(POLL_MS);
  }

  /** Scans for the job's running processes. If the system cannot list processes, only the command itself is found. */
  scanPids(): readonly number[] {
    const pids = this.#pids;
    this.pruneExitedPids();
    const running = getProcessSource().list();
    for (const { pid, environment } of running) if (environment.some((text) => text.includes(this.id))) pids.add(pid);
    for (const knownPid of pids) for (const { pid, parent } of running) if (parent === knownPid) pids.add(pid);
    // Between fork and exec, a process that opts out still has its parent's environment, so an earlier scan may have
    // added it.
    for (const { pid, environment } of running) if (environment.includes(`${JOB_VARIABLE}=${NO_JOB}`)) pids.delete(pid);
    return this.pruneExitedPids();
  }

  /** Drops exited and zombie processes, because their pids may be reused, and returns the rest. */
  pruneExitedPids(): readonly number[] {
    const pids = this.#pids;
    for (const pid of pids) if (!isRunning(pid)) pids.delete(pid);
    return [...pids];
  }
}
