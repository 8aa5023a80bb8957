// Looks up processes in `/proc` on Linux, and otherwise with `ps`. With neither, as on Windows or in an empty chroot,
// only the existence of a pid is known.

import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { RaftError } from '../../errors.ts';
import { getSystemErrorCode } from '../../fs-errors.ts';
import { isLinux, isWindows } from './os.ts';
import { readProcFile, readStatFields, STAT_FIELD } from './process-files.ts';

export interface ProcessStatus {
  /** Clock ticks since boot from `/proc`, a date from `ps`, or `unknown`. Lock files store this text. */
  readonly startTime: string;
  readonly isPaused: boolean;
  readonly group?: string | undefined;
  /** The process group that receives Ctrl-C from this process's terminal. */
  readonly foregroundGroup?: string | undefined;
}

export interface ListedProcess {
  readonly pid: number;
  readonly parent: number;
  /** `NAME=value` for each variable. `ps` splits values at spaces, and includes the arguments. */
  readonly environment: readonly string[];
}

export interface ProcessSource {
  /** Processes with the same boot id run on the same host. */
  readBootId(): string;
  /** Undefined if the process has exited. That includes a zombie, which has no open files or ports. */
  find(pid: number): ProcessStatus | undefined;
  list(): readonly ListedProcess[];
}

const BOOT_ID_PATH = '/proc/sys/kernel/random/boot_id';

const COMMAND_TIMEOUT_MS = 5_000;
const COMMAND_ATTEMPTS = 3;

let hasPs: boolean | undefined;
let bootTime: string | undefined;

export function getProcessSource(): ProcessSource {
  if (isWindows()) return { ...PID_SOURCE, readBootId: hostname };
  if (isLinux() && existsSync(BOOT_ID_PATH)) return PROC_SOURCE;
  hasPs ??= Boolean(runPs(process.pid));
  return hasPs ? PS_SOURCE : PID_SOURCE;
}

const PROC_SOURCE: ProcessSource = {
  readBootId: () => readFileSync(BOOT_ID_PATH, 'utf8').trim(),
  find(pid) {
    const fields = readStatFields(pid);
    const { state, group, foregroundGroup, startTime } = STAT_FIELD;
    return toStatus([state, group, foregroundGroup, startTime].map((position) => fields[position]));
  },
  list: () =>
    readdirSync('/proc')
      .map(Number)
      .filter(Number.isInteger)
      .map((pid) => ({
        pid,
        parent: Number(readStatFields(pid)[STAT_FIELD.parent]),
        environment: readProcFile(pid, 'environ').split('\0'),
      })),
};

export const PS_SOURCE: ProcessSource = {
  // macOS shifts this value when it corrects the clock. It is still the boot id, because earlier releases compare it.
  readBootId: () => (bootTime ??= runCommand('sysctl', ['-n', 'kern.boottime']) || 'unknown'),
  find(pid) {
    if (PID_SOURCE.find(pid) === undefined) return undefined;
    const line = runPs(pid);
    if (line === undefined) throw createUnknownProcessError(pid);
    return toStatus(/^(\S+)\s+(\S+)\s+(\S+)\s+(.+)$/.exec(line)?.slice(1) ?? []);
  },
  list() {
    const text = runCommand('ps', ['axeww', ...formatColumns('pid', 'ppid', 'command')]) ?? '';
    return Array.from(text.matchAll(/^ *(\d+) +(\d+) (.*)$/gm), ([, pid, parent, command = '']) => ({
      pid: Number(pid),
      parent: Number(parent),
      environment: command.split(' '),
    }));
  },
};

/** To this source, a reused pid looks like the same process. */
export const PID_SOURCE: ProcessSource = {
  readBootId: () => 'unknown',
  find(pid) {
    try {
      process.kill(pid, 0);
    } catch (error) {
      // `EPERM` means that the process exists, but belongs to another user.
      if (getSystemErrorCode(error) !== 'EPERM') return undefined;
    }
    return { startTime: 'unknown', isPaused: false };
  },
  list: () => [],
};

export function createUnknownProcessError(pid: number): RaftError {
  return new RaftError('unexpected', `Cannot tell whether process ${pid} is running, because ps keeps failing.`);
}

/** Whether a start time is a date, which identifies a process without a boot id. */
export function isAbsoluteStartTime(startTime: string): boolean {
  return /\d:\d\d:\d\d/.test(startTime);
}

/** Returns the arguments or variables with which a process was started. Only Linux exposes them byte for byte. */
export function readRawStrings(pid: number, kind: 'arguments' | 'environment'): readonly Buffer[] {
  const text = readProcFile(pid, kind === 'arguments' ? 'cmdline' : 'environ');
  return text === '' ? [] : text.split('\0').map((part) => Buffer.from(part, 'latin1'));
}

/** Whether a process has exited, but still has its pid. Never runs `ps`, so it is cheap, and false outside Linux. */
export function isKnownZombie(pid: number): boolean {
  return readStatFields(pid)[STAT_FIELD.state] === 'Z';
}

function toStatus(fields: readonly (string | undefined)[]): ProcessStatus | undefined {
  const [state = '', group, foregroundGroup, startTime] = fields;
  if (startTime === undefined || /^[ZX]/.test(state)) return undefined;
  // Lowercase `t` counts as running: a process under a debugger or strace stops and continues all the time.
  return { startTime, isPaused: state.startsWith('T'), group, foregroundGroup };
}

function runPs(pid: number): string | undefined {
  return runCommand('ps', [...formatColumns('stat', 'pgid', 'tpgid', 'lstart'), '-p', String(pid)]);
}

function formatColumns(...names: readonly string[]): readonly string[] {
  return names.flatMap((name) => ['-o', `${name}=`]);
}

/** Undefined if the command is killed, or prints only an error. It is retried, because Ctrl-C kills it too. */
function runCommand(command: string, args: readonly string[]): string | undefined {
  for (let attempt = 0; attempt < COMMAND_ATTEMPTS; attempt++) {
    const { status, stdout, stderr } = spawnSync(command, args, {
      encoding: 'utf8',
      timeout: COMMAND_TIMEOUT_MS,
      maxBuffer: Number.POSITIVE_INFINITY,
      // All callers must get the same text, whatever their locale, time zone, terminal width and search path.
      env: {
        ...process.env,
        LC_ALL: 'C',
        TZ: 'UTC',
        COLUMNS: undefined,
        PATH: `${process.env.PATH || '/usr/bin'}:/bin:/usr/sbin`,
      },
    });
    if (status !== null && (stdout !== '' || stderr === '')) return stdout.trim();
  }
  return undefined;
}
