// Tells whether a worker thread has exited. Only Linux shows that.

import { readlinkSync } from 'node:fs';
import { access, readlink } from 'node:fs/promises';
import { isMainThread } from 'node:worker_threads';
import { getSystemErrorCode } from '../../fs-errors.ts';
import { isLinux } from './os.ts';

export interface WorkerThread {
  /** The kernel's id, which is valid only within `pidNamespace`. */
  readonly threadId?: number | undefined;
  readonly pidNamespace?: string;
}

const PID_NAMESPACE_LINK = '/proc/self/ns/pid';

/**
 * Identifies this worker thread, if its exit will prove that its writes have ended. Node waits for a
 * worker's file operations before it ends the thread. Other runtimes are not known to.
 */
export function findWorkerThread(): WorkerThread | undefined {
  if (isMainThread || !isLinux() || 'bun' in process.versions || 'deno' in process.versions) return undefined;
  try {
    // An asynchronous call would name a thread of the pool.
    const [pid, , threadId] = readlinkSync('/proc/thread-self').split('/').map(Number);
    // `/proc` may belong to another pid namespace.
    return pid === process.pid ? { threadId, pidNamespace: readlinkSync(PID_NAMESPACE_LINK) } : undefined;
  } catch {
    return undefined;
  }
}

export async function hasThreadExited(pid: number, { threadId, pidNamespace }: WorkerThread): Promise<boolean> {
  if (threadId === undefined || pidNamespace !== (await readlink(PID_NAMESPACE_LINK).catch(() => null))) return false;
  return (await access(`/proc/${pid}/task/${threadId}`).catch(getSystemErrorCode)) === 'ENOENT';
}
