// Reads `/proc/PID`. Every command loads this file, so unlike `processes.ts`, it must not load `node:child_process`.

import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { isLinux } from './os.ts';

/** Positions in `/proc/PID/stat`, counted from the first field after the process name. */
export const STAT_FIELD = {
  state: 0,
  parent: 1,
  group: 2,
  foregroundGroup: 5,
  startTime: 19,
  ignoredSignals: 30,
} as const;

/** False if unknown. Only Linux exposes this. */
export function isIgnoringSignal(pid: number, signal: NodeJS.Signals): boolean {
  return (Number(readStatFields(pid)[STAT_FIELD.ignoredSignals]) & (1 << (constants.signals[signal] - 1))) !== 0;
}

/** Whether another process group has this process's terminal, as after `&` or under `timeout`. False if unknown. */
export function isInBackground(): boolean {
  const fields = readStatFields(process.pid);
  const foregroundGroup = fields[STAT_FIELD.foregroundGroup];
  return Number(foregroundGroup) > 0 && foregroundGroup !== fields[STAT_FIELD.group];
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
