import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { getSystemErrorCode } from '../lib/fs-errors.ts';
import type { ProcessIdentity, ProcessTable } from './ports.ts';
import type { ProcessUsage } from './stats.ts';

const COMMAND_TIMEOUT_MS = 5_000;

/** The index of the start time (field 22 of `/proc/<pid>/stat`) among the fields that follow the process name. */
const START_TIME_FIELD_INDEX = 19;

/** Looks up processes in `/proc` on Linux, else with `ps`, else (as in an empty chroot) by sending signal 0. */
export function createSystemProcessTable(): ProcessTable {
  const bootId = tryReadText('/proc/sys/kernel/random/boot_id');
  if (bootId !== undefined) return createProcfsProcessTable(bootId.trim());
  const psTable = createPsProcessTable();
  return psTable.find(process.pid) === undefined ? createSignalProcessTable() : psTable;
}

export function readProcessUsage(): ProcessUsage {
  const { user, system } = process.cpuUsage();
  return { cpuMs: (user + system) / 1_000, memoryBytes: readResidentBytes() };
}

function readResidentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    // Without /proc, only the peak usage is available.
    return process.resourceUsage().maxRSS * 1_024;
  }
}

/** Start times are in clock ticks since boot, as the kernel reports them. */
function createProcfsProcessTable(bootId: string): ProcessTable {
  const find = (pid: number): ProcessIdentity | undefined => {
    const stat = tryReadText(`/proc/${pid}/stat`);
    if (stat === undefined) return undefined;
    // The name may contain spaces and parentheses, so the fields are counted from the last parenthesis.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const state = fields[0];
    const startTime = fields[START_TIME_FIELD_INDEX];
    return startTime === undefined || hasExited(state) ? undefined : { pid, startTime, bootId };
  };
  return { self: () => getOwnIdentity(find), find };
}

/** Start times are text, with a resolution of one second. */
export function createPsProcessTable(): ProcessTable {
  const bootId = tryRunCommand('sysctl', ['-n', 'kern.boottime']) ?? 'unknown';
  const find = (pid: number): ProcessIdentity | undefined => {
    const line = tryRunCommand('ps', ['-o', 'stat=,lstart=', '-p', String(pid)]);
    const match = /^(\S+)\s+(.+)$/.exec(line ?? '');
    const startTime = match?.[2];
    return startTime === undefined || hasExited(match?.[1]) ? undefined : { pid, startTime, bootId };
  };
  return { self: () => getOwnIdentity(find), find };
}

/** Signal 0 only detects that a pid exists, so a reused pid counts as the same process. */
export function createSignalProcessTable(): ProcessTable {
  const find = (pid: number): ProcessIdentity | undefined => {
    try {
      process.kill(pid, 0);
    } catch (error) {
      // `EPERM` means that the process exists, but belongs to another user.
      if (getSystemErrorCode(error) !== 'EPERM') return undefined;
    }
    return { pid, startTime: 'unknown', bootId: 'unknown' };
  };
  return { self: () => getOwnIdentity(find), find };
}

/** A zombie counts as exited: it has no open files or ports. */
function hasExited(state: string | undefined): boolean {
  return state === undefined || state.startsWith('Z') || state.startsWith('X');
}

function getOwnIdentity(find: (pid: number) => ProcessIdentity | undefined): ProcessIdentity {
  return find(process.pid) ?? { pid: process.pid, startTime: 'unknown', bootId: 'unknown' };
}

function tryReadText(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    // The process does not exist, or this system has no such file.
    return undefined;
  }
}

function tryRunCommand(command: string, args: readonly string[]): string | undefined {
  try {
    const text = execFileSync(command, args, {
      encoding: 'utf8',
      timeout: COMMAND_TIMEOUT_MS,
      stdio: ['ignore', 'pipe', 'ignore'],
      // The format of the start time must not depend on the caller's locale and time zone.
      env: { ...process.env, LC_ALL: 'C', TZ: 'UTC' },
    });
    return text.trim() || undefined;
  } catch {
    // `ps` exits with 1 if the process does not exist, and some systems have no `sysctl`.
    return undefined;
  }
}
