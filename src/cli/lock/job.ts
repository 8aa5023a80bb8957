import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { JOB_VARIABLE, NO_JOB } from '../../operate/local/names.ts';

const POLL_MS = 20;

/** Field positions in `/proc/PID/stat`, counted from the first field after the process name. */
const STAT_FIELD = { state: 0, parent: 1, group: 2, foregroundGroup: 5 } as const;

/**
 * The command that `raft lock` runs, and all its descendant processes. Descendants are found by parent pid and by the
 * job id, which they inherit in an environment variable. A process opts out if that variable is `NO_JOB`, as it is for
 * the nodes of a local cluster. A process group is not an option: Node creates one only together with a new session, in
 * which `sudo` and `ssh` could not prompt for a password.
 */
export class Job {
  readonly #jobId: string;
  /** Kept between scans, because a process without the job id cannot be found again after its parent has exited. */
  readonly #pids = new Set<number>();

  constructor(jobId: string) {
    this.#jobId = jobId;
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
    for (const killed = new Set<number>(); ; ) {
      const remaining = this.scanPids().filter((pid) => !killed.has(pid));
      if (remaining.length === 0) return;
      for (const pid of remaining) {
        sendSignal(pid, 'SIGKILL');
        killed.add(pid);
      }
    }
  }

  /** Scans for the job's running processes. Without `/proc`, only the command itself is found. */
  scanPids(): readonly number[] {
    const pids = this.#pids;
    this.pruneExitedPids();
    const running = listProcesses();
    for (const { pid } of running) if (readProcFile(pid, 'environ').includes(this.#jobId)) pids.add(pid);
    for (const knownPid of pids) for (const { pid, parent } of running) if (parent === knownPid) pids.add(pid);
    // Between fork and exec, a process that opts out still has its parent's environment, so an earlier scan may have
    // added it.
    for (const pid of pids) if (hasOptedOut(pid)) pids.delete(pid);
    return this.pruneExitedPids();
  }

  /** Drops exited and zombie processes, because their pids may be reused, and returns the rest. */
  pruneExitedPids(): readonly number[] {
    const pids = this.#pids;
    for (const pid of pids) if (!sendSignal(pid, 0) || readProcStat(pid)[STAT_FIELD.state] === 'Z') pids.delete(pid);
    return [...pids];
  }
}

/** Whether this process is in the terminal's foreground group, so that Ctrl-C also reaches its children. */
export function isInForeground(): boolean {
  const stat = readProcStat(process.pid);
  return stat[STAT_FIELD.group] !== undefined && stat[STAT_FIELD.group] === stat[STAT_FIELD.foregroundGroup];
}

function listProcesses(): readonly { readonly pid: number; readonly parent: number }[] {
  const pids =
    readProcFile(process.pid, 'stat') === '' ? [] : readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.map((pid) => ({ pid, parent: Number(readProcStat(pid)[STAT_FIELD.parent]) }));
}

function hasOptedOut(pid: number): boolean {
  return readProcFile(pid, 'environ').split('\0').includes(`${JOB_VARIABLE}=${NO_JOB}`);
}

function readProcStat(pid: number): readonly string[] {
  const stat = readProcFile(pid, 'stat');
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

function readProcFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'latin1');
  } catch {
    // The process has exited, or belongs to another user.
    return '';
  }
}

/** Returns false if the process has exited, or belongs to another user. */
function sendSignal(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}
