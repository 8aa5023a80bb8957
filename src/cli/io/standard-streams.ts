// Node.js makes a standard stream non-blocking as soon as anything looks at it. All processes that inherited the pipe
// share that mode, and most programs then fail with EAGAIN if the other end is slow. These streams leave the mode alone.

import { closeSync, constants, fstatSync, openSync, readlinkSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { Readable, Writable } from 'node:stream';
import { findDescriptorPath, hasSharedBlockingMode, isNonBlocking } from '../../lib/sys/platform/descriptors.ts';

const RETRY_MS_MAX = 50;

/** Replaces the standard streams that are pipes or sockets. Call it before importing oclif, which looks at them. */
export function replaceSharedStreams(): void {
  for (const [fd, name] of (['stdin', 'stdout', 'stderr'] as const).entries()) {
    const stats = fstatSync(fd);
    const openShared = Object.getOwnPropertyDescriptor(process, name)?.get;
    if (openShared === undefined || !hasSharedBlockingMode(stats)) continue;
    // At exit, Node.js restores the mode that an open stream had at startup, even if another process has changed it since.
    const close = (): void => closeSync(fd);
    const keepOpen = () => process.off('exit', close);
    process.once('exit', close).once('uncaughtExceptionMonitor', keepOpen);
    const openSharedInput = (): Readable => {
      keepOpen();
      return openShared();
    };
    const stream = fd === 0 ? createInput(openSharedInput) : (reopenPipe(fd) ?? createSharedOutput(fd, openShared));
    Object.defineProperty(process, name, { get: () => stream });
    Object.assign(stream, { fd });
  }
}

/** Opens a pipe again, which gives this process a mode of its own. Needs Linux, and a pipe that this user may open. */
function reopenPipe(fd: number): Socket | undefined {
  const path = findDescriptorPath(fd);
  if (path === undefined) return undefined;
  const readable = fd === 0;
  try {
    // The new reader of a named pipe is never told that the writer has already left.
    if (readable && !readlinkSync(path).startsWith('pipe:')) return undefined;
    const flags = constants.O_NONBLOCK | (readable ? constants.O_RDONLY : constants.O_WRONLY);
    // This descriptor stays open, so that the reader sees the end only after Node.js has restored the terminal's mode.
    // A shell that reads `<(raft …)` sets a mode of its own at that point.
    if (!readable) openSync(path, flags);
    return new Socket({ fd: openSync(path, flags), readable, writable: !readable });
  } catch {
    return undefined;
  }
}

/** Opens standard input only when it is read, because a command that does not read it must not consume it. */
function createInput(openShared: () => Readable): Readable {
  let source: Readable | undefined;
  const input: Readable = new Readable({
    read() {
      source ??= (reopenPipe(0) ?? openShared())
        .on('data', (chunk) => input.push(chunk) || source?.pause())
        .on('end', () => input.push(null))
        .on('error', (error) => input.destroy(error));
      source.resume();
    },
  });
  return input.on('close', () => source?.destroy());
}

type SharedStream = { readonly _handle?: { setBlocking(isBlocking: boolean): void } };

/**
 * Writes to a stream that cannot be reopened, such as a socket. It is non-blocking only during each system call. A
 * blocking write in another thread is no alternative: the process could not exit until the reader continues.
 */
function createSharedOutput(fd: number, openShared: () => SharedStream): Writable {
  let shared: SharedStream | undefined;
  const writeAvailable = (bytes: Uint8Array): number => {
    shared ??= isNonBlocking(fd) ? {} : openShared();
    shared._handle?.setBlocking(false);
    try {
      return writeSync(fd, bytes);
    } finally {
      shared._handle?.setBlocking(true);
    }
  };
  const writeAll = (bytes: Uint8Array, done: (error?: Error) => void, stalledAtMs = performance.now()): void => {
    let written = 0;
    try {
      while (written < bytes.length) written += writeAvailable(bytes.subarray(written));
    } catch (error) {
      const retry = () => writeAll(bytes.subarray(written), done, written > 0 ? undefined : stalledAtMs);
      const stalledMs = performance.now() - stalledAtMs;
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') done(error as Error);
      // A fast reader makes room sooner than the shortest timer fires.
      else if (stalledMs < 1) setImmediate(retry);
      else setTimeout(retry, Math.min(stalledMs, RETRY_MS_MAX));
      return;
    }
    done();
  };
  return new Writable({ writev: (chunks, done) => writeAll(Buffer.concat(chunks.map(({ chunk }) => chunk)), done) });
}
