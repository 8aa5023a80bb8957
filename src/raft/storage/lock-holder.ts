import { once } from 'node:events';
import { type FileHandle, open, readFile, stat } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { getSystemErrorCode } from '../../lib/fs-errors.ts';
import { LOCK_SILENCE_MS } from '../../lib/limits.ts';
import type { ProcessIdentity, ProcessTable } from '../ports.ts';
import { LOCK_FILE } from './layout.ts';

const POLL_MS = 100;

/** Some systems silently truncate longer socket paths, in bytes. */
const SOCKET_PATH_BYTES_MAX = 100;

/** Identifies a directory, so that a lock that was copied with its directory is ignored. */
export interface DirectoryInode {
  /** The device number, in decimal. */
  readonly dev: string;
  /** The inode number, in decimal. */
  readonly ino: string;
}

export interface LockHolder extends ProcessIdentity, DirectoryInode {
  /** Random for each acquisition. It is also part of the name of the holder's socket. */
  readonly token: string;
}

/**
 * Whether the holder of a lock is alive, according to this kernel. `unknown` for a holder on another machine, from
 * before a reboot, or on a file system without sockets. Then only the holder's heartbeat shows it: the modification
 * time of its lock file.
 */
type Verdict = 'alive' | 'dead' | 'unknown';

/**
 * Listens on a socket, so that other processes can see that the holder of this token is alive, even from another pid or
 * network namespace. Call the returned function to stop. On a file system without sockets, only the heartbeat shows it.
 */
export async function listenAsHolder(directory: string, token: string): Promise<() => Promise<void>> {
  const folder = await open(directory);
  const server = createServer((connection) => connection.destroy()).unref();
  try {
    // Any user may connect. Otherwise, the lock of a dead process of another user would seem to be in use.
    server.listen({ path: socketPath(directory, folder, token), exclusive: true, writableAll: true });
    await once(server, 'listening');
  } catch {
    // Without a socket, other processes wait for the heartbeat.
  }
  // Ignore errors when accepting: the other process already knows that this one is alive.
  server.on('error', () => {});
  return async () => {
    // Closing the server deletes the socket by its path, which needs the open directory.
    server.close();
    await folder.close();
  };
}

export async function judgeHolder(
  holder: LockHolder,
  { directory, inode, processes }: { directory: string; inode: DirectoryInode; processes: ProcessTable },
): Promise<Verdict> {
  if (holder.bootId !== processes.self().bootId || holder.dev !== inode.dev) return 'unknown';
  if (holder.ino !== inode.ino) return 'dead';
  return isRunning(holder, processes) ? 'alive' : await askSocket(directory, holder.token);
}

/** Whether the process is alive and visible in this pid namespace. */
export function isRunning(
  { pid, startTime, bootId }: ProcessIdentity,
  processes: Pick<ProcessTable, 'find'>,
): boolean {
  const found = processes.find(pid);
  return found !== undefined && found.startTime === startTime && found.bootId === bootId;
}

/**
 * Waits for a heartbeat in a lock file with this content. False if there is none, or if the file is changed or deleted.
 */
export async function hasHeartbeat(path: string, content: Buffer): Promise<boolean> {
  const deadlineMs = performance.now() + LOCK_SILENCE_MS;
  try {
    const { mtimeMs } = await stat(path);
    while (performance.now() < deadlineMs) {
      await delay(POLL_MS);
      // Opening the file makes a network file system refresh its modification time.
      if (!(await readFile(path)).equals(content)) return false;
      if ((await stat(path)).mtimeMs !== mtimeMs) return true;
    }
    return false;
  } catch (error) {
    if (getSystemErrorCode(error) === 'ENOENT') return false;
    throw error;
  }
}

async function askSocket(directory: string, token: string): Promise<Verdict> {
  const folder = await open(directory);
  try {
    const socket = connect(socketPath(directory, folder, token));
    await once(socket, 'connect').finally(() => socket.destroy());
    return 'alive';
  } catch (error) {
    const code = getSystemErrorCode(error);
    if (code === 'ECONNREFUSED') return 'dead';
    // The connection queue is full, so the process exists but is paused.
    return code === 'EAGAIN' ? 'alive' : 'unknown';
  } finally {
    await folder.close();
  }
}

/**
 * Throws if the path is too long. On Linux this cannot happen, because the path starts with the descriptor of the
 * directory.
 */
function socketPath(directory: string, folder: FileHandle, token: string): string {
  const base = process.platform === 'linux' ? `/proc/self/fd/${folder.fd}` : directory;
  const path = join(base, `${LOCK_FILE}.${token}.socket`);
  if (Buffer.byteLength(path) > SOCKET_PATH_BYTES_MAX) throw new Error(`${path} is too long for a socket`);
  return path;
}
