import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { JOB_VARIABLE, NO_JOB } from '../../operate/local/names.ts';

const POLL_MS = 20;

/** Positions in `/proc/PID/stat`, counted from the first field after the name. */
const STAT = { state: 0, parent: 1, group: 2, foregroundGroup: 5 } as const;

/**
 * A command and the processes that it has started, except detached nodes of a local cluster. They are found by their parents
 * and by a mark in their environment. Node can only give them a process group together with a new session, in which `sudo`
 * and `ssh` could not ask for a password.
 */
export class Job {
  readonly #mark: string;
  /** Kept, because a process without the mark cannot be found any more when its parent has ended. */
  readonly #pids = new Set<number>();

  constructor(mark: string) {
    this.#mark = mark;
  }

  add(pid: number): void {
    this.#pids.add(pid);
  }

  /** Sends SIGTERM to all, and SIGKILL to those that are left after `graceMs`. */
  async end(graceMs: number): Promise<void> {
    const killAtMs = performance.now() + graceMs;
    if (graceMs > 0) for (const pid of this.find()) send(pid, 'SIGTERM');
    while (performance.now() < killAtMs && this.find().length > 0) await sleep(POLL_MS);
    // They may start others meanwhile.
    for (const killed = new Set<number>(); ; ) {
      const left = this.find().filter((pid) => !killed.has(pid));
      if (left.length === 0) return;
      for (const pid of left) {
        send(pid, 'SIGKILL');
        killed.add(pid);
      }
    }
  }

  /** The processes that run now. Without `/proc`, only the command itself is known. */
  find(): readonly number[] {
    const pids = this.#pids;
    this.known();
    const running = processes();
    for (const { pid } of running) if (readProc(pid, 'environ').includes(this.#mark)) pids.add(pid);
    for (const known of pids) for (const { pid, parent } of running) if (parent === known) pids.add(pid);
    // Between fork and exec, a detached node still has the environment of its parent, so it may have been added before.
    for (const pid of pids) if (isDetached(pid)) pids.delete(pid);
    return this.known();
  }

  /** Those found so far that still run. The id of one that has ended may go to another process. */
  known(): readonly number[] {
    const pids = this.#pids;
    for (const pid of pids) if (!send(pid, 0) || statOf(pid)[STAT.state] === 'Z') pids.delete(pid);
    return [...pids];
  }
}

/** Whether a terminal sends its Ctrl-C to this process, and so to its children too. */
export function isInForeground(): boolean {
  const stat = statOf(process.pid);
  return stat[STAT.group] !== undefined && stat[STAT.group] === stat[STAT.foregroundGroup];
}

function processes(): readonly { readonly pid: number; readonly parent: number }[] {
  const pids =
    readProc(process.pid, 'stat') === '' ? [] : readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.map((pid) => ({ pid, parent: Number(statOf(pid)[STAT.parent]) }));
}

function isDetached(pid: number): boolean {
  return readProc(pid, 'environ').split('\0').includes(`${JOB_VARIABLE}=${NO_JOB}`);
}

function statOf(pid: number): readonly string[] {
  const stat = readProc(pid, 'stat');
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

function readProc(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'latin1');
  } catch {
    // It has ended, or belongs to another user.
    return '';
  }
}

/** False if the process has ended, or belongs to another user. */
function send(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}
