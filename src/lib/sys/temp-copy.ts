import { createWriteStream, mkdirSync, mkdtempSync, openSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { RaftError } from '../errors.ts';
import { createWriteError } from '../fs-errors.ts';
import { formatBytes } from '../text/format.ts';
import { countFreeBytes } from './free-space.ts';
import { findDescriptorPath } from './platform/descriptors.ts';

/** A copy leaves this much space to other programs, or a quarter of what was free if that is less. */
const RESERVED_BYTES_MAX = 2 ** 30;

/** The directories to remove when this process exits, with the names of what they hold. */
const directories = new Map<string, string>();

/**
 * Copies a stream, and returns a path from which it can be read repeatedly and at any offset. The copy is removed when
 * the process exits: on Linux, even by SIGKILL. Errors: `disk-full`, `disk-failed`, `cannot-create`, and any
 * `RaftError` of the stream.
 */
export async function copyToTempFile(stream: AsyncIterable<Uint8Array>, name: string): Promise<string> {
  try {
    const directory = mkdtempSync(join(tmpdir(), 'raft-'));
    // Readers look for a server's other files up to two directories above its log, and must find none.
    const path = join(directory, 'copy/of/input');
    mkdirSync(dirname(path), { recursive: true });
    const fd = openSync(path, 'wx+', 0o600);
    const descriptorPath = findDescriptorPath(fd);
    if (descriptorPath === undefined) removeAtExit(directory, name);
    else rmSync(directory, { recursive: true });
    await pipeline(
      limitToFreeSpace(stream, name),
      createWriteStream('', { fd, autoClose: descriptorPath === undefined }),
    );
    return descriptorPath ?? path;
  } catch (cause) {
    throw createCopyError(name, cause);
  }
}

/** Creates a private directory for a copy of `name`. It is removed when the process exits. */
export function createTempDirectory(name: string): string {
  try {
    const directory = mkdtempSync(resolve(tmpdir(), 'raft-'));
    removeAtExit(directory, name);
    // Readers look for a cluster up to two directories above a data directory, and must find none.
    const path = join(directory, 'copy/data');
    mkdirSync(path, { recursive: true });
    return path;
  } catch (cause) {
    throw createCopyError(name, cause);
  }
}

/** Returns the name of the original if `path` is part of a temporary copy, whose path means nothing to the user. */
export function findOriginalName(path: string): string | undefined {
  return [...directories].find(([directory]) => path.startsWith(directory))?.[1];
}

export function createCopyError(name: string, cause: unknown): RaftError {
  return cause instanceof RaftError ? cause : createWriteError(`a copy of ${name} in ${tmpdir()} ($TMPDIR)`, cause);
}

async function* limitToFreeSpace(stream: AsyncIterable<Uint8Array>, name: string): AsyncGenerator<Uint8Array, void> {
  const requireSpace = createSpaceCheck(name);
  for await (const chunk of stream) {
    requireSpace(chunk.length);
    yield chunk;
  }
}

/** Returns a check that throws `disk-full`. Call it before each write, because a server may be using the same disk. */
export function createSpaceCheck(name: string): (bytes: number) => void {
  const reservedBytes = Math.min(RESERVED_BYTES_MAX, readFreeBytes() / 4);
  let copiedBytes = 0;
  return (bytes) => {
    if (readFreeBytes() - bytes < reservedBytes)
      throw new RaftError(
        'disk-full',
        `Not enough free space in ${tmpdir()} ($TMPDIR) for the content of ${name}. Stopped after ${formatBytes(copiedBytes)}, so that the disk does not fill up.`,
        { suggestions: ['Set TMPDIR to a directory on a disk with more free space.'] },
      );
    copiedBytes += bytes;
  };
}

function readFreeBytes(): number {
  return countFreeBytes(statfsSync(tmpdir()));
}

function removeAtExit(directory: string, name: string): void {
  if (directories.size === 0) process.once('exit', removeDirectories);
  directories.set(directory, name);
}

function removeDirectories(): void {
  for (const directory of directories.keys()) {
    try {
      rmSync(directory, { recursive: true });
    } catch {
      // Windows may delete an open copy only as this process exits, which leaves the empty directory.
    }
  }
}
