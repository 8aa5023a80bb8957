import { isLinux, isWindows } from './os.ts';

/** How `os.uptime` can time a lease: precisely, in the whole seconds of Bun and Deno, or not at all. */
export function classifyUptime(): 'precise' | 'seconds' | undefined {
  if (!isLinux()) return undefined;
  return 'bun' in process.versions || 'deno' in process.versions ? 'seconds' : 'precise';
}

/** Whether the system keeps its time zones in TZif files. */
export function hasZoneFiles(): boolean {
  return !isWindows();
}
