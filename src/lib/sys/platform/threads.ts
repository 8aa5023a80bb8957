// Tells whether a worker thread has exited. Only Linux shows that.

import { readlinkSync } from 'node:fs';
import { access } from 'node:fs/promises';
import { isMainThread } from 'node:worker_threads';
import { getSystemErrorCode } from '../../fs-errors.ts';
import { isLinux } from './os.ts';

/**
 * Returns the kernel's id of this worker thread, if its exit will prove that its writes have ended. Node waits for a
 * worker's file operations before it ends the thread. Other runtimes are not known to.
 */
export function findWorkerThreadId(): number | undefined {
  if (isMainThread || !isLinux() || 'bun' in process.versions || 'deno' in process.versions) return undefined;
  try {
    // An asynchronous call would name a thread of the pool.
    const [pid, , threadId] = readlinkSync('/proc/thread-self').split('/').map(Number);
    // `/proc` may belong to another pid namespace.
    return pid === process.pid ? threadId : undefined;
  } catch {
    return undefined;
  }
}

export async function hasThreadExited(pid: number, threadId: number): Promise<boolean> {
  return (await access(`/proc/${pid}/task/${threadId}`).catch(getSystemErrorCode)) === 'ENOENT';
}
