// The record of a log conflict, and the copy of the data that preserves this node's side of it.

import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX, SNAPSHOT_CHUNK_BYTES } from '../../lib/limits.ts';
import { formatBytes } from '../../lib/text/format.ts';
import { computeJsonChecksum, decodeJsonFile, encodeCheckedJson } from '../../logfmt/json-file.ts';
import type { LogConflict } from '../core/effects.ts';
import type { ConflictStore } from '../ports.ts';
import type { LogConflictStats } from '../stats.ts';
import type { Disk, DiskFile } from './disk.ts';
import { ROOT_DIRECTORY } from './disk-path.ts';
import type { DurableStore } from './durable-store.ts';
import * as layout from './layout.ts';
import { readSmallFile, replaceFile } from './small-file.ts';

const { CONFLICT_FILE, CONFLICT_COPY_PREFIX, LOG_DIRECTORY, SNAPSHOT_DIRECTORY } = layout;
const PARTIAL_COPY = `${CONFLICT_COPY_PREFIX}partial`;
const SUBDIRECTORIES = [SNAPSHOT_DIRECTORY, LOG_DIRECTORY];
const PARTIAL_DIRECTORIES = [PARTIAL_COPY, ...SUBDIRECTORIES.map((name) => `${PARTIAL_COPY}/${name}`)];
const SMALL_FILES = [layout.NODE_FILE, layout.STARTUP_FILE, layout.STATE_FILE, layout.COMMIT_FILE];

/** Reads the recorded conflict, if any. A damaged record proves nothing, so it only adds a warning. */
export async function readConflict(disk: Disk, warnings: string[]): Promise<LogConflictStats | undefined> {
  if ((await disk.stat(CONFLICT_FILE)) === undefined) return undefined;
  const bytes = await readSmallFile(disk, CONFLICT_FILE, SMALL_BODY_BYTES_MAX).catch(() => undefined);
  const decoded = bytes && decodeJsonFile(bytes);
  const { conflict, checksum } = decoded?.type === 'value' ? decoded.value : {};
  if (checksum !== computeJsonChecksum({ conflict })) {
    warnings.push(
      `${CONFLICT_FILE} is damaged and was ignored. Look for a copy of the log in ${CONFLICT_COPY_PREFIX}*.`,
    );
    return undefined;
  }
  const { copy, ...evidence } = conflict as LogConflictStats;
  // The record names the copy just before the rename, which a crash may have prevented.
  return copy === undefined || (await disk.stat(PARTIAL_COPY)) !== undefined ? evidence : { ...evidence, copy };
}

export class ConflictFiles implements ConflictStore {
  readonly #disk: Disk;
  readonly #store: DurableStore;

  constructor(disk: Disk, store: DurableStore) {
    this.#disk = disk;
    this.#store = store;
  }

  async record(conflict: LogConflict): Promise<void> {
    await this.#store.runBetweenWrites(() => this.#writeRecord(conflict));
  }

  async isRecorded(): Promise<boolean> {
    return (await this.#disk.stat(CONFLICT_FILE)) !== undefined;
  }

  async copyData(conflict: LogConflict, measureSpareBytes: () => Promise<number>): Promise<string> {
    const disk = this.#disk;
    return await this.#store.runBetweenWrites(async () => {
      await this.#emptyPartialCopy();
      try {
        await this.#writePartialCopy(await measureSpareBytes());
        let number = 1;
        while ((await disk.stat(`${CONFLICT_COPY_PREFIX}${number}`)) !== undefined) number++;
        const copy = `${CONFLICT_COPY_PREFIX}${number}`;
        await this.#writeRecord({ ...conflict, copy });
        await disk.rename(PARTIAL_COPY, copy);
        await disk.fsyncDir(ROOT_DIRECTORY);
        return copy;
      } catch (error) {
        await this.#emptyPartialCopy().catch(() => {});
        throw error;
      }
    });
  }

  async #writeRecord(conflict: LogConflictStats): Promise<void> {
    const bytes = encodeCheckedJson({ conflict });
    await replaceFile(this.#disk, CONFLICT_FILE, bytes);
  }

  async #writePartialCopy(spareBytes: number): Promise<void> {
    const disk = this.#disk;
    const sources = new Map<string, DiskFile>();
    try {
      let bytes = 0;
      // Open all files first: a snapshot that is being saved deletes older ones.
      for (const path of await this.#listDataFiles('')) {
        const file = await disk.open(path, { create: false, isReadOnly: true });
        if (file === undefined) throw new RaftError('disk-failed', `${path} was deleted during the copy.`);
        sources.set(path, file);
        bytes += await file.size();
      }
      if (bytes > spareBytes)
        throw new RaftError('disk-full', `It needs ${formatBytes(bytes)} beyond the space reserved for a snapshot.`);
      for (const directory of PARTIAL_DIRECTORIES) await disk.mkdir(directory);
      for (const [path, file] of sources) await this.#copyFile(file, `${PARTIAL_COPY}/${path}`);
      for (const directory of [...PARTIAL_DIRECTORIES, ROOT_DIRECTORY]) await disk.fsyncDir(directory);
    } finally {
      for (const file of sources.values()) await file.close();
    }
  }

  async #copyFile(source: DiskFile, path: string): Promise<void> {
    const target = requirePresent(await this.#disk.open(path, { create: true }), path);
    try {
      const size = await source.size();
      for (let position = 0; position < size; position += SNAPSHOT_CHUNK_BYTES) {
        // A stop does not wait for the copy: the next start makes it again.
        this.#store.throwIfUnusable();
        await target.pwrite(position, await source.pread(position, SNAPSHOT_CHUNK_BYTES));
      }
      await target.fdatasync();
    } finally {
      await target.close();
    }
  }

  async #emptyPartialCopy(): Promise<void> {
    for (const path of await this.#listDataFiles(`${PARTIAL_COPY}/`)) await this.#disk.unlink(path);
  }

  async #listDataFiles(prefix: string): Promise<readonly string[]> {
    const paths: string[] = [];
    for (const name of SMALL_FILES) if ((await this.#disk.stat(prefix + name)) !== undefined) paths.push(prefix + name);
    for (const directory of SUBDIRECTORIES)
      for (const name of await this.#disk.list(prefix + directory))
        if (layout.parseSegmentName(name) ?? layout.parseSnapshotName(name) ?? layout.parseExtraMark(name))
          paths.push(`${prefix}${directory}/${name}`);
    return paths;
  }
}
