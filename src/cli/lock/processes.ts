// Reads the state of processes from `/proc`. If it is missing, nothing is known about any process.

import { readdirSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';

/** Field positions in `/proc/PID/stat`, counted from the first field after the process name. */
const STAT_FIELD = { state: 0, parent: 1, group: 2, foregroundGroup: 5, ignoredSignals: 30 } as const;

export function listProcesses(): readonly { readonly pid: number; readonly parent: number }[] {
  const pids =
    readProcFile(process.pid, 'stat') === '' ? [] : readdirSync('/proc').map(Number).filter(Number.isInteger);
  return pids.map((pid) => ({ pid, parent: Number(readStatField(pid, 'parent')) }));
}

export function isRunning(pid: number): boolean {
  return sendSignal(pid, 0) && readStatField(pid, 'state') !== 'Z';
}

/** Whether this process is in the terminal's foreground group, so that Ctrl-C also reaches its children. */
export function isInForeground(): boolean {
  const group = readStatField(process.pid, 'group');
  return group !== undefined && group === readStatField(process.pid, 'foregroundGroup');
}

export function isInOwnGroup(pid: number): boolean {
  return readStatField(pid, 'group') === readStatField(process.pid, 'group');
}

export function isIgnoringSignal(pid: number, signal: NodeJS.Signals): boolean {
  return (Number(readStatField(pid, 'ignoredSignals')) & (1 << (constants.signals[signal] - 1))) !== 0;
}

function readStatField(pid: number, field: keyof typeof STAT_FIELD): string | undefined {
  const stat = readProcFile(pid, 'stat');
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[STAT_FIELD[field]];
}

/** Returns one character for each byte. */
export function readProcFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'latin1');
  } catch {
    // The process has exited, or belongs to another user.
    return '';
  }
}

/** Returns false if the process has exited, or belongs to another user. */
export function sendSignal(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}
