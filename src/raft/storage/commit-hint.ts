import { assert, requirePresent } from '../../lib/assert.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { decodeCommitHint, encodeCommitHint } from '../../logfmt/records.ts';
import { INDEX_ZERO, type LogIndex } from '../model/brands.ts';
import type { Disk, DiskFile } from './disk.ts';
import { COMMIT_FILE } from './layout.ts';
import { readSmallFile } from './small-file.ts';

/**
 * How far the log is known to be committed. The hint is written in place, and is 0 if it was lost or torn. It must
 * never be too high, so callers pass only indexes that are durable here. The file stays open, so that it can be written
 * even if the process runs out of file descriptors.
 */
export class CommitHint {
  readonly #disk: Disk;
  #file: DiskFile | undefined;
  #index: LogIndex;
  #wanted: LogIndex;
  #writing: Promise<void> | undefined;

  private constructor(disk: Disk, index: LogIndex) {
    this.#disk = disk;
    this.#index = index;
    this.#wanted = index;
  }

  /** Reads the hint, without changing the disk. */
  static async open(disk: Disk): Promise<CommitHint> {
    const bytes = await readSmallFile(disk, COMMIT_FILE, SMALL_BODY_BYTES_MAX);
    const decoded = bytes === undefined ? undefined : decodeCommitHint(bytes);
    return new CommitHint(disk, decoded?.type === 'value' ? decoded.value : INDEX_ZERO);
  }

  /** The highest index passed to `save`, which may not be durable yet. */
  get index(): LogIndex {
    return this.#wanted;
  }

  /** Creates the file if it is missing, and keeps it open. Call it before `save`. */
  async prepare(): Promise<void> {
    // The name is durable before anything is committed: a change of the hard state syncs the directory.
    this.#file = requirePresent(await this.#disk.open(COMMIT_FILE, { create: true }), COMMIT_FILE);
  }

  /**
   * Makes the hint durable if it has increased. Calls during a write share the next one. After a failure, the next call
   * tries again.
   */
  async save(index: LogIndex): Promise<void> {
    assert(this.#file !== undefined, 'The commit hint is not open');
    if (index > this.#wanted) this.#wanted = index;
    if (this.#index === this.#wanted) return;
    this.#writing ??= this.#writeAll(this.#file);
    await this.#writing;
  }

  /** Writes the hint as it is, to see whether the disk takes writes. */
  async writeAgain(): Promise<void> {
    assert(this.#file !== undefined, 'The commit hint is not open');
    this.#writing ??= this.#writeAll(this.#file);
    await this.#writing;
  }

  /** Waits for the current write, then closes the file. */
  async close(): Promise<void> {
    await Promise.allSettled([this.#writing]);
    await this.#file?.close();
  }

  async #writeAll(file: DiskFile): Promise<void> {
    try {
      do {
        const next = this.#wanted;
        await file.pwrite(0, encodeCommitHint(next));
        await file.fdatasync();
        this.#index = next;
      } while (this.#index < this.#wanted);
    } finally {
      // Reset in the same turn as the last check of the loop, so that no caller waits for a loop that has ended.
      this.#writing = undefined;
    }
  }
}
