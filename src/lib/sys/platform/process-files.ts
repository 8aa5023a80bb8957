// Reads `/proc/PID`. Every command loads this file, so unlike `processes.ts`, it must not load `node:child_process`.

import { fstatSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { isLinux } from './os.ts';

/** Positions in `/proc/PID/stat`, counted from the first field after the process name. */
export const STAT_FIELD = {
  state: 0,
  parent: 1,
  group: 2,
  terminal: 4,
  foregroundGroup: 5,
  startTime: 19,
  ignoredSignals: 30,
} as const;

/** False if unknown. Only Linux exposes this. */
export function isIgnoringSignal(pid: number, signal: NodeJS.Signals): boolean {
  return (Number(readStatFields(pid)[STAT_FIELD.ignoredSignals]) & (1 << (constants.signals[signal] - 1))) !== 0;
}

/** The device number of `/dev/tty`, which stands for a process's own terminal. */
const OWN_TERMINAL_DEVICE = 5 << 8;

/** Whether `fd` is this process's terminal and another group has it, as after `&` or under `timeout`. False if unknown. */
export function isInBackground(fd: number): boolean {
  const fields = readStatFields(process.pid);
  const foregroundGroup = fields[STAT_FIELD.foregroundGroup];
  if (!(Number(foregroundGroup) > 0) || foregroundGroup === fields[STAT_FIELD.group]) return false;
  return [Number(fields[STAT_FIELD.terminal]), OWN_TERMINAL_DEVICE].includes(fstatSync(fd).rdev);
}

export function readStatFields(pid: number): readonly string[] {
  const stat = readProcFile(pid, 'stat');
  // The name may contain spaces and parentheses, so the fields are counted from the last parenthesis.
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

/** Returns one character for each byte. */
export function readProcFile(pid: number | 'self', name: string): string {
  try {
    return isLinux() ? readFileSync(`/proc/${pid}/${name}`, 'latin1') : '';
  } catch {
    // The process has exited, or belongs to another user.
    return '';
  }
}
