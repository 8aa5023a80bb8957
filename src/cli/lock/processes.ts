import { getProcessSource, isKnownZombie, type ProcessStatus } from '../../lib/sys/platform/processes.ts';

export function isRunning(pid: number): boolean {
  return sendSignal(pid, 0) && !isKnownZombie(pid);
}

/** Whether this process is in the terminal's foreground group, so that Ctrl-C also reaches its children. */
export function isInForeground(): boolean {
  const { group, foregroundGroup } = findStatus(process.pid) ?? {};
  return group !== undefined && group === foregroundGroup;
}

export function isInOwnGroup(pid: number): boolean {
  return findStatus(pid)?.group === findStatus(process.pid)?.group;
}

function findStatus(pid: number): ProcessStatus | undefined {
  try {
    return getProcessSource().find(pid);
  } catch {
    // A failed lookup must not keep a signal from being passed on.
    return undefined;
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
