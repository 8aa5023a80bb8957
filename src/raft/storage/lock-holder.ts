// Determines whether the process that holds a data directory's lock is alive. It tries the process table, then the
// holder's Unix socket or named pipe, and last its heartbeat: the modification time of the lock file.

import { once } from 'node:events';
import { type FileHandle, open, readFile, stat } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { getSystemErrorCode } from '../../lib/fs-errors.ts';
import { DATA_LOCK_STALE_MS } from '../../lib/limits.ts';
import { findDescriptorPath } from '../../lib/sys/platform/descriptors.ts';
import { retryWhileInUse } from '../../lib/sys/platform/files.ts';
import { isAbsoluteStartTime } from '../../lib/sys/platform/processes.ts';
import { findNamedPipe, isNamedPipeGone } from '../../lib/sys/platform/signals.ts';
import { hasThreadExited, type WorkerThread } from '../../lib/sys/platform/threads.ts';
import type { ProcessIdentity, ProcessTable } from '../ports.ts';
import { LOCK_FILE } from './layout.ts';

const POLL_MS = 100;

/** The length limit for socket paths. Some systems silently truncate longer ones. */
const SOCKET_PATH_BYTES_MAX = 100;

/** Device and inode numbers, in decimal. A lock records them, so that it is ignored in a copy of the directory. */
export interface DirectoryInode {
  readonly dev: string;
  readonly ino: string;
}

export interface LockHolder extends WorkerThread, ProcessIdentity, DirectoryInode {
  /** A random value for each acquisition of the lock. It is also part of the name of the holder's socket. */
  readonly token: string;
}

/** `unknown`: the holder is on another host, ran before a reboot, or has no socket. Only its heartbeat can tell. */
type Liveness = 'alive' | 'dead' | 'unknown';

/**
 * Listens on a Unix socket, so that other processes can see that the holder of `token` is alive, even from another
 * pid or network namespace. Returns a function that stops listening.
 */
export async function listenAsHolder(directory: string, token: string): Promise<() => Promise<void>> {
  const directoryHandle = await open(directory);
  const server = createServer((connection) => connection.destroy()).unref();
  try {
    // Let any user connect. Otherwise, a lock left by another user's dead process would seem to be in use.
    const path = findHolderPipe(token) ?? getSocketPath(directory, directoryHandle, token);
    server.listen({ path, exclusive: true, writableAll: true });
    await once(server, 'listening');
  } catch {
    // On a file system without sockets, other processes fall back to the heartbeat.
  }
  // Ignore accept errors: the connecting process already knows that this one is alive.
  server.on('error', () => {});
  return async () => {
    // Close the directory last: on Linux, the server deletes its socket through the directory's descriptor.
    server.close();
    await directoryHandle.close();
  };
}

export async function checkHolderLiveness(
  holder: LockHolder,
  { directory, inode, processes }: { directory: string; inode: DirectoryInode; processes: ProcessTable },
): Promise<Liveness> {
  const hasProcess = isRunning(holder, processes);
  const isOnThisHost = hasProcess || holder.bootId === processes.self().bootId;
  // This process may hold the directory through another mount, and a blocked thread misses its heartbeats.
  const isOwnLock = hasProcess && holder.pid === processes.self().pid && holder.ino === inode.ino;
  if (!isOnThisHost || (holder.dev !== inode.dev && !isOwnLock)) return 'unknown';
  // The lock file was copied from another directory, so nobody holds this one.
  if (holder.ino !== inode.ino) return 'dead';
  // A closed socket alone proves nothing: a dying thread closes it before its last writes have ended.
  if (hasProcess && (await hasThreadExited(holder.pid, holder)))
    return (await probeSocket(directory, holder.token)) === 'alive' ? 'alive' : 'dead';
  if (hasProcess) return (await isPidReused(holder.token)) ? 'unknown' : 'alive';
  // Unlike a socket, a named pipe cannot lead to a process in another container, so the heartbeat must decide.
  return findHolderPipe(holder.token) === undefined ? await probeSocket(directory, holder.token) : 'unknown';
}

/** Completes `isRunning` on Windows, where start times are unknown: the holder's named pipe vanishes when it exits. */
export async function isPidReused(token: string): Promise<boolean> {
  const pipe = findHolderPipe(token);
  return pipe !== undefined && (await isNamedPipeGone(pipe));
}

function findHolderPipe(token: string): string | undefined {
  return findNamedPipe(`lock-${token}`);
}

/** Whether the process is alive and visible in this pid namespace. */
export function isRunning({ pid, startTime, bootId }: ProcessIdentity, processes: Pick<ProcessTable, 'find'>): boolean {
  const foundProcess = processes.find(pid);
  return foundProcess?.startTime === startTime && (foundProcess.bootId === bootId || isAbsoluteStartTime(startTime));
}

/** Whether the holder touches the lock file within `DATA_LOCK_STALE_MS`. False if the file is replaced or deleted. */
export async function waitForHeartbeat(path: string, expectedContent: Buffer): Promise<boolean> {
  const deadlineMs = performance.now() + DATA_LOCK_STALE_MS;
  try {
    const { mtimeMs } = await stat(path);
    while (performance.now() < deadlineMs) {
      await delay(POLL_MS);
      // Opening the file makes a network file system refresh its modification time.
      if (!(await retryWhileInUse(() => readFile(path))).equals(expectedContent)) return false;
      if ((await stat(path)).mtimeMs !== mtimeMs) return true;
    }
    return false;
  } catch (error) {
    if (getSystemErrorCode(error) === 'ENOENT') return false;
    throw error;
  }
}

async function probeSocket(directory: string, token: string): Promise<Liveness> {
  const directoryHandle = await open(directory);
  try {
    const socket = connect(getSocketPath(directory, directoryHandle, token));
    await once(socket, 'connect').finally(() => socket.destroy());
    return 'alive';
  } catch (error) {
    const code = getSystemErrorCode(error);
    if (code === 'ECONNREFUSED') return 'dead';
    // `EAGAIN` means that the accept queue is full, so the process exists but is paused.
    return code === 'EAGAIN' ? 'alive' : 'unknown';
  } finally {
    await directoryHandle.close();
  }
}

/** Throws if the path is too long. On Linux, the path is always short, because it uses the directory's descriptor. */
function getSocketPath(directory: string, directoryHandle: FileHandle, token: string): string {
  const base = findDescriptorPath(directoryHandle.fd) ?? directory;
  const path = join(base, `${LOCK_FILE}.${token}.socket`);
  if (Buffer.byteLength(path) > SOCKET_PATH_BYTES_MAX) throw new Error(`${path} is too long for a socket`);
  return path;
}
