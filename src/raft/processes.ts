import { getProcessSource } from '../lib/sys/platform/processes.ts';
import type { ProcessIdentity, ProcessTable } from './ports.ts';
import type { ProcessUsage } from './stats.ts';

export function createSystemProcessTable(source = getProcessSource()): ProcessTable {
  const bootId = source.readBootId();
  const find = (pid: number): ProcessIdentity | undefined => {
    const status = source.find(pid);
    return status && { pid, startTime: status.startTime, bootId };
  };
  return { self: () => find(process.pid) ?? { pid: process.pid, startTime: 'unknown', bootId: 'unknown' }, find };
}

export function readProcessUsage(): ProcessUsage {
  const { user, system } = process.cpuUsage();
  return { cpuMs: (user + system) / 1_000, memoryBytes: readResidentBytes() };
}

function readResidentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    // In an empty chroot, only the peak usage is available.
    return process.resourceUsage().maxRSS * 1_024;
  }
}
