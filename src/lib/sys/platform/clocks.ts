import { isLinux, isWindows } from './os.ts';

/** Whether `os.uptime` is precise enough to time a short lease. */
export function hasPreciseUptime(): boolean {
  return isLinux();
}

/** Whether the system keeps its time zones in TZif files. */
export function hasZoneFiles(): boolean {
  return !isWindows();
}
