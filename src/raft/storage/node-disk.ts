import fs from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { assert } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { getSystemErrorCode } from '../../lib/fs-errors.ts';
import { createFileForOwner, makeDirectories, needsOwnerChange } from '../../lib/sys/owner.ts';
import type { Disk, DiskFile } from './disk.ts';
import { diskError } from './disk-error.ts';
import { assertSameDirectory, pathNames } from './disk-path.ts';

/**
 * The real `Disk`: files in one directory. It uses the callback functions of `node:fs`, because the overhead of
 * `node:fs/promises` exceeds the cost of writing a small batch.
 */
export class NodeDisk implements Disk {
  readonly #root: string;
  /** Whether root writes into the directory of another user, who must be able to read the files later. */
  readonly #isForeign: boolean;

  private constructor(root: string, foreign: boolean) {
    this.#root = root;
    this.#isForeign = foreign;
  }

  /** Opens the directory `root`, and creates it durably if it is missing. Errors: `disk-full`, `disk-failed`. */
  static async create(root: string): Promise<NodeDisk> {
    const absolute = resolve(root);
    const firstMade = await createDirectories(absolute);
    if (firstMade !== undefined) await syncParents(absolute, firstMade);
    return new NodeDisk(absolute, await needsOwnerChange(absolute));
  }

  async open(path: string, options: { readonly create: boolean }): Promise<DiskFile | undefined> {
    const absolute = this.#absolute(path);
    const flags = fs.constants.O_RDWR | (options.create ? fs.constants.O_CREAT : 0);
    if (options.create && this.#isForeign) await createFileForOwner(absolute);
    const open = (): Promise<number> =>
      call<number>('open', absolute, (done) => fs.open(absolute, flags, 0o644, done));
    const fd = options.create ? await open() : await missingAsUndefined(open);
    return fd === undefined ? undefined : new NodeDiskFile(fd, absolute);
  }

  async rename(from: string, to: string): Promise<void> {
    assertSameDirectory(from, to);
    const absolute = this.#absolute(from);
    await perform('rename', absolute, (done) => fs.rename(absolute, this.#absolute(to), done));
  }

  async unlink(path: string): Promise<void> {
    const absolute = this.#absolute(path);
    await perform('remove', absolute, (done) => fs.unlink(absolute, done));
  }

  async list(directory: string): Promise<readonly string[]> {
    const absolute = this.#absolute(directory);
    const names = await missingAsUndefined(() =>
      call<string[]>('list', absolute, (done) => fs.readdir(absolute, done)),
    );
    return (names ?? []).sort();
  }

  async mkdir(directory: string): Promise<void> {
    await createDirectories(this.#absolute(directory));
  }

  async fsyncDir(directory: string): Promise<void> {
    await syncDirectory(this.#absolute(directory));
  }

  async freeBytes(): Promise<number> {
    const { bavail, bsize } = await call<fs.StatsFs>('get the free space of', this.#root, (done) =>
      fs.statfs(this.#root, done),
    );
    return bavail * bsize;
  }

  #absolute(path: string): string {
    return join(this.#root, ...pathNames(path));
  }
}

class NodeDiskFile implements DiskFile {
  readonly #fd: number;
  /** The same file, opened so that a write returns when it is durable. */
  #durableFd: number | undefined;
  readonly #path: string;
  #isClosed = false;
  #underWay = 0;
  #whenIdle: (() => void) | undefined;

  constructor(fd: number, path: string) {
    this.#fd = fd;
    this.#path = path;
  }

  async size(): Promise<number> {
    const stats = await this.#call<fs.Stats>('get the size of', (done) => fs.fstat(this.#fd, done));
    return stats.size;
  }

  async pread(position: number, length: number): Promise<Uint8Array> {
    const buffer = new Uint8Array(length);
    let filled = 0;
    while (filled < length) {
      const count = await this.#call<number>('read', (done) =>
        fs.read(this.#fd, buffer, filled, length - filled, position + filled, done),
      );
      if (count === 0) break;
      filled += count;
    }
    return filled === length ? buffer : buffer.subarray(0, filled);
  }

  async pwrite(position: number, bytes: Uint8Array): Promise<void> {
    await this.#write(this.#fd, position, bytes);
  }

  /** Each call takes a thread of its pool and a turn of the event loop, so one is better than two. */
  async pwriteDurably(position: number, bytes: Uint8Array): Promise<void> {
    const flags = fs.constants.O_WRONLY | fs.constants.O_DSYNC;
    this.#durableFd ??= await this.#call<number>('open', (done) => fs.open(this.#path, flags, done));
    await this.#write(this.#durableFd, position, bytes);
  }

  async #write(fd: number, position: number, bytes: Uint8Array): Promise<void> {
    let written = 0;
    while (written < bytes.length) {
      // The kernel may write only a part, so continue with the rest. No progress at all is a failure.
      const count = await this.#call<number>('write', (done) =>
        fs.write(fd, bytes, written, bytes.length - written, position + written, done),
      );
      if (count === 0) throw diskError('write', this.#path, new Error('The system wrote no data.'));
      written += count;
    }
  }

  async fdatasync(): Promise<void> {
    await this.#guard(() => perform('sync', this.#path, (done) => fs.fdatasync(this.#fd, done)));
  }

  async truncate(size: number): Promise<void> {
    await this.#guard(() => perform('truncate', this.#path, (done) => fs.ftruncate(this.#fd, size, done)));
  }

  async isNamed(): Promise<boolean> {
    return await this.#guard(async () => {
      const stat = (): Promise<fs.Stats> =>
        call<fs.Stats>('find', this.#path, (done) => fs.stat(this.#path, done));
      const named = await missingAsUndefined(stat);
      const own = await call<fs.Stats>('find', this.#path, (done) => fs.fstat(this.#fd, done));
      return named !== undefined && named.ino === own.ino && named.dev === own.dev;
    });
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    // Wait for running operations: the kernel may reuse the descriptor for another file, and a pending read would then
    // read that file.
    if (this.#underWay > 0) {
      await new Promise<void>((idle) => {
        this.#whenIdle = idle;
      });
    }
    for (const fd of [this.#fd, this.#durableFd])
      if (fd !== undefined) await perform('close', this.#path, (done) => fs.close(fd, done));
  }

  #call<T>(verb: string, start: (done: Callback<T>) => void): Promise<T> {
    return this.#guard(() => call(verb, this.#path, start));
  }

  async #guard<T>(action: () => Promise<T>): Promise<T> {
    assert(!this.#isClosed, `${this.#path} is closed`);
    this.#underWay++;
    try {
      return await action();
    } finally {
      this.#underWay--;
      if (this.#underWay === 0) this.#whenIdle?.();
    }
  }
}

type Callback<T> = (error: NodeJS.ErrnoException | null, value: T) => void;

/** Calls a `node:fs` function with a result, and turns its error into a `RaftError`. */
function call<T>(verb: string, path: string, start: (done: Callback<T>) => void): Promise<T> {
  return new Promise<T>((done, fail) => {
    start((error, value) => {
      if (error) fail(diskError(verb, path, error));
      else done(value);
    });
  });
}

/** Calls a `node:fs` function without a result. */
function perform(verb: string, path: string, start: (done: fs.NoParamCallback) => void): Promise<void> {
  return call<void>(verb, path, (done) => start((error) => done(error)));
}

async function missingAsUndefined<T>(action: () => Promise<T>): Promise<T | undefined> {
  try {
    return await action();
  } catch (error) {
    if (error instanceof RaftError && getSystemErrorCode(error.cause) === 'ENOENT') return undefined;
    throw error;
  }
}

async function createDirectories(absolute: string): Promise<string | undefined> {
  try {
    return await makeDirectories(absolute);
  } catch (error) {
    throw diskError('create the directory', absolute, error);
  }
}

/** Syncs the parents of all new directories, from `absolute` up to `firstMade`. */
async function syncParents(absolute: string, firstMade: string): Promise<void> {
  for (let made = absolute; ; made = dirname(made)) {
    await syncDirectory(dirname(made));
    if (made === resolve(firstMade)) return;
  }
}

async function syncDirectory(absolute: string): Promise<void> {
  const fd = await call<number>('open the directory', absolute, (done) => fs.open(absolute, 'r', done));
  try {
    await perform('sync the directory', absolute, (done) => fs.fsync(fd, done));
  } finally {
    await perform('close the directory', absolute, (done) => fs.close(fd, done));
  }
}
