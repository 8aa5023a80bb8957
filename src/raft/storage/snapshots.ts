import { requirePresent } from '../../lib/assert.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { checkSnapshot, encodeSnapshot, readSnapshot } from '../../logfmt/snapshot.ts';
import { INDEX_ZERO, type LogIndex } from '../model/brands.ts';
import type { Snapshot, SnapshotInfo } from '../model/snapshot.ts';
import type { SavedSnapshot, SaveOptions, SnapshotStore } from '../ports.ts';
import type { Disk, DiskFile } from './disk.ts';
import { ROOT_DIRECTORY } from './disk-path.ts';
import {
  incomingPath,
  installingPath,
  isIncoming,
  parseInstallingName,
  parseSnapshotName,
  receivedPath,
  SNAPSHOT_DIRECTORY,
  snapshotPath,
} from './layout.ts';
import type { HeldLock } from './lock.ts';

/** This much is written between two syncs, so that the syncs of the log do not have to wait for more. */
const SYNC_BYTES = 4 * 1024 * 1024;

/** This much is reread between two pauses. */
const SCRUB_BYTES = 256 * 1024;

/** The snapshots in a data directory. A file has its final name only when it is whole and durable. */
export class SnapshotFiles implements SnapshotStore {
  readonly #disk: Disk;
  readonly #lock: HeldLock | undefined;
  readonly #writes = new Set<Promise<unknown>>();
  #isClosed = false;

  constructor(disk: Disk, lock?: HeldLock) {
    this.#disk = disk;
    this.#lock = lock;
  }

  /** `warnings` gets a sentence for each snapshot that is damaged. */
  async newest(warnings: string[] = []): Promise<Snapshot | undefined> {
    for (const index of (await this.#indexes()).reverse()) {
      const path = snapshotPath(index);
      const snapshot = await this.#read(path, readSnapshot);
      if (snapshot?.info.index === index) return snapshot;
      warnings.push(`${path} is damaged. The node continues without it.`);
    }
    return undefined;
  }

  /** The leader's snapshot that is replacing the log, if a crash interrupted that. */
  async installing(): Promise<SnapshotInfo | undefined> {
    const names = await this.#disk.list(SNAPSHOT_DIRECTORY);
    const index = names.map(parseInstallingName).find((each) => each !== undefined);
    return index === undefined ? undefined : await this.#read(installingPath(index), checkSnapshot);
  }

  async scrub(pause: () => Promise<void>): Promise<boolean> {
    const index = (await this.#indexes()).at(-1);
    if (index === undefined) return true;
    let pausedAt = 0;
    const info = await this.#read(snapshotPath(index), (read) =>
      checkSnapshot(async (position, length) => {
        if (position >= pausedAt + SCRUB_BYTES) {
          await pause();
          pausedAt = position;
        }
        return await read(position, length);
      }),
    );
    // A newer snapshot may have replaced it meanwhile.
    if (info !== undefined || !(await this.#indexes()).includes(index)) return true;
    await this.#lock?.require();
    await this.#disk.unlink(snapshotPath(index));
    return false;
  }

  async read(index: LogIndex, offset: number, length: number): Promise<Uint8Array> {
    const bytes = await this.#read(snapshotPath(index), (read) => read(offset, length));
    return bytes ?? new Uint8Array(0);
  }

  async save(info: SnapshotInfo, chunks: Iterable<Uint8Array>, options: SaveOptions): Promise<SavedSnapshot> {
    const { pause } = options;
    return await this.#write(async () => {
      const temporary = `${snapshotPath(info.index)}.new`;
      let bytes: number;
      try {
        bytes = await this.#writeNew(temporary, encodeSnapshot(info, chunks), pause);
      } catch (error) {
        // It may have filled the disk.
        await this.#disk.unlink(temporary).catch(() => {});
        throw error;
      }
      await this.#disk.rename(temporary, snapshotPath(info.index));
      await this.#disk.fsyncDir(SNAPSHOT_DIRECTORY);
      const indexes = await this.#indexes();
      const kept = options.kept();
      for (const old of indexes.slice(0, -kept)) await this.#disk.unlink(snapshotPath(old));
      return { bytes, coveredThrough: indexes.at(-kept) ?? INDEX_ZERO };
    });
  }

  async receive(index: LogIndex, offset: number, data: Uint8Array): Promise<void> {
    await this.#write(async () => {
      if (offset === 0) await this.#prepareIncoming();
      const file = await this.#create(incomingPath(index));
      try {
        await writePart(file, offset, data);
      } finally {
        await file.close();
      }
    });
  }

  async received(index: LogIndex): Promise<SnapshotInfo | undefined> {
    return await this.#write(async () => {
      const path = incomingPath(index);
      const file = await this.#create(path);
      try {
        await file.fdatasync();
      } finally {
        await file.close();
      }
      const info = await this.#read(path, checkSnapshot);
      if (info?.index === index) {
        // The next leader's snapshot must not touch it before it is installed.
        await this.#disk.rename(path, receivedPath(index));
        return info;
      }
      await this.#disk.unlink(path);
      return undefined;
    });
  }

  /** A snapshot that is being written is given up. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#writes);
  }

  /** Returns the size of the file. */
  async #writeNew(path: string, parts: Iterable<Uint8Array>, pause: SaveOptions['pause']): Promise<number> {
    await this.#createDirectory();
    const file = await this.#create(path);
    let size = 0;
    try {
      await file.truncate(0);
      for (const bytes of parts) {
        this.#refuseAfterClose();
        await writePart(file, size, bytes);
        size += bytes.length;
        await pause?.();
      }
      await file.fdatasync();
    } finally {
      await file.close();
    }
    // Log will be deleted because of this file.
    if ((await this.#read(path, checkSnapshot)) === undefined)
      throw new RaftError('disk-failed', `${path} does not contain what was written.`);
    return size;
  }

  async #write<T>(action: () => Promise<T>): Promise<T> {
    await this.#lock?.require();
    this.#refuseAfterClose();
    const write = action();
    this.#writes.add(write);
    try {
      return await write;
    } finally {
      this.#writes.delete(write);
    }
  }

  /** Undefined if there is no such file, or a part of it cannot be read. */
  async #read<T>(
    path: string,
    action: (read: (position: number, length: number) => Promise<Uint8Array>) => Promise<T>,
  ): Promise<T | undefined> {
    const file = await this.#disk.open(path, { create: false });
    if (file === undefined) return undefined;
    try {
      return await action((position, length) => file.pread(position, length));
    } catch (error) {
      if (toRaftError(error).code === 'damaged') return undefined;
      throw error;
    } finally {
      await file.close();
    }
  }

  /** Deletes what an earlier leader has sent, which may have filled the disk. */
  async #prepareIncoming(): Promise<void> {
    await this.#createDirectory();
    for (const name of await this.#disk.list(SNAPSHOT_DIRECTORY))
      if (isIncoming(name)) await this.#disk.unlink(`${SNAPSHOT_DIRECTORY}/${name}`);
  }

  async #createDirectory(): Promise<void> {
    await this.#disk.mkdir(SNAPSHOT_DIRECTORY);
    await this.#disk.fsyncDir(ROOT_DIRECTORY);
  }

  async #create(path: string): Promise<DiskFile> {
    return requirePresent(await this.#disk.open(path, { create: true }), path);
  }

  async #indexes(): Promise<LogIndex[]> {
    const names = await this.#disk.list(SNAPSHOT_DIRECTORY);
    return names.map(parseSnapshotName).filter((index) => index !== undefined);
  }

  #refuseAfterClose(): void {
    if (this.#isClosed) throw new RaftError('stopping', 'The node stopped before the snapshot was whole.');
  }
}

async function writePart(file: DiskFile, offset: number, bytes: Uint8Array): Promise<void> {
  await file.pwrite(offset, bytes);
  const end = offset + bytes.length;
  if (Math.floor(offset / SYNC_BYTES) !== Math.floor(end / SYNC_BYTES)) await file.fdatasync();
}
