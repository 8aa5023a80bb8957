import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { getSystemErrorCode } from '../lib/fs-errors.ts';
import type { ProcessIdentity, ProcessTable } from './ports.ts';
import type { ProcessUsage } from './stats.ts';

const PS_TIMEOUT_MS = 5_000;

/** The position of the start time, field 22 of `/proc/<pid>/stat`, counted from the first field after the name. */
const START_TIME_FIELD_AFTER_NAME = 19;

/** Looks up processes in `/proc` on Linux, and with `ps` elsewhere. A bare root directory has neither. */
export function systemProcesses(): ProcessTable {
  const bootId = readText('/proc/sys/kernel/random/boot_id');
  if (bootId !== undefined) return procProcesses(bootId.trim());
  const table = psProcesses();
  return table.find(process.pid) === undefined ? signalledProcesses() : table;
}

export function processUsage(): ProcessUsage {
  const { user, system } = process.cpuUsage();
  return { cpuMs: (user + system) / 1_000, memoryBytes: residentBytes() };
}

function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    // Without /proc, only the most that was used so far is known.
    return process.resourceUsage().maxRSS * 1_024;
  }
}

/** Start times are in clock ticks since boot, as the kernel reports them. */
function procProcesses(bootId: string): ProcessTable {
  const find = (pid: number): ProcessIdentity | undefined => {
    const stat = readText(`/proc/${pid}/stat`);
    if (stat === undefined) return undefined;
    // The name may contain spaces and parentheses, so the fields are counted from the last parenthesis.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const state = fields[0];
    const startTime = fields[START_TIME_FIELD_AFTER_NAME];
    return startTime === undefined || isGone(state) ? undefined : { pid, startTime, bootId };
  };
  return { self: () => selfIn(find), find };
}

/** Start times are text, with a resolution of one second. */
export function psProcesses(): ProcessTable {
  const bootId = run('sysctl', ['-n', 'kern.boottime']) ?? 'unknown';
  const find = (pid: number): ProcessIdentity | undefined => {
    const line = run('ps', ['-o', 'stat=,lstart=', '-p', String(pid)]);
    const match = /^(\S+)\s+(.+)$/.exec(line ?? '');
    const startTime = match?.[2];
    return startTime === undefined || isGone(match?.[1]) ? undefined : { pid, startTime, bootId };
  };
  return { self: () => selfIn(find), find };
}

/** Knows only whether a process exists, so a pid that was used again counts as the same process. */
export function signalledProcesses(): ProcessTable {
  const find = (pid: number): ProcessIdentity | undefined => {
    try {
      process.kill(pid, 0);
    } catch (error) {
      if (getSystemErrorCode(error) !== 'EPERM') return undefined;
    }
    return { pid, startTime: 'unknown', bootId: 'unknown' };
  };
  return { self: () => selfIn(find), find };
}

/** A zombie counts as ended: it has no open files or ports. */
function isGone(state: string | undefined): boolean {
  return state === undefined || state.startsWith('Z') || state.startsWith('X');
}

function selfIn(find: (pid: number) => ProcessIdentity | undefined): ProcessIdentity {
  return find(process.pid) ?? { pid: process.pid, startTime: 'unknown', bootId: 'unknown' };
}

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    // The process does not exist, or this system has no such file.
    return undefined;
  }
}

function run(command: string, parameters: readonly string[]): string | undefined {
  try {
    const text = execFileSync(command, parameters, {
      encoding: 'utf8',
      timeout: PS_TIMEOUT_MS,
      stdio: ['ignore', 'pipe', 'ignore'],
      // The start time must read the same whatever the caller's locale and time zone.
      env: { ...process.env, LC_ALL: 'C', TZ: 'UTC' },
    });
    return text.trim() || undefined;
  } catch {
    // `ps` exits with 1 if the process does not exist, and some systems have no `sysctl`.
    return undefined;
  }
}
