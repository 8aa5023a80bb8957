import { assert, requirePresent } from '../../lib/assert.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { decodeCommitHint, encodeCommitHint } from '../../logfmt/records.ts';
import { INDEX_ZERO, type LogIndex } from '../model/brands.ts';
import type { Disk, DiskFile } from './disk.ts';
import { COMMIT_FILE } from './layout.ts';
import { readSmallFile } from './small-file.ts';

/**
 * The `commit` file: a lower bound on the commit index. It is overwritten in place, and reads as 0 if it was lost or
 * torn. It must never be too high, so callers pass only indexes that are durable on this node. The file stays open,
 * so that it can be written even if the process runs out of file descriptors.
 */
export class CommitHint {
  readonly #disk: Disk;
  #file: DiskFile | undefined;
  #durableIndex: LogIndex;
  #targetIndex: LogIndex;
  #pendingWrite: Promise<void> | undefined;

  private constructor(disk: Disk, index: LogIndex) {
    this.#disk = disk;
    this.#durableIndex = index;
    this.#targetIndex = index;
  }

  static async load(disk: Disk): Promise<CommitHint> {
    const bytes = await readSmallFile(disk, COMMIT_FILE, SMALL_BODY_BYTES_MAX);
    const decoded = bytes === undefined ? undefined : decodeCommitHint(bytes);
    return new CommitHint(disk, decoded?.type === 'value' ? decoded.value : INDEX_ZERO);
  }

  /** The latest hint: the stored one, or a higher one passed to `save`, which may not be durable yet. */
  get index(): LogIndex {
    return this.#targetIndex;
  }

  /** Creates the file if it is missing, and keeps it open. Call it before `save`. */
  async openForWriting(): Promise<void> {
    // The new file's name needs no directory sync here: nothing is committed before the node saves a new term, and
    // that save syncs the same directory.
    this.#file = requirePresent(await this.#disk.open(COMMIT_FILE, { create: true }), COMMIT_FILE);
  }

  /** Makes the hint durable if it has increased. Concurrent calls share a write; a later call retries if it fails. */
  async save(index: LogIndex): Promise<void> {
    assert(this.#file !== undefined, 'The commit hint is not open');
    if (index > this.#targetIndex) this.#targetIndex = index;
    if (this.#durableIndex === this.#targetIndex) return;
    this.#pendingWrite ??= this.#writeUntilCurrent(this.#file);
    await this.#pendingWrite;
  }

  /** Rewrites the current hint, to test whether the disk accepts writes. */
  async rewrite(): Promise<void> {
    assert(this.#file !== undefined, 'The commit hint is not open');
    this.#pendingWrite ??= this.#writeUntilCurrent(this.#file);
    await this.#pendingWrite;
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#pendingWrite]);
    await this.#file?.close();
  }

  async #writeUntilCurrent(file: DiskFile): Promise<void> {
    try {
      do {
        const index = this.#targetIndex;
        await file.pwrite(0, encodeCommitHint(index));
        await file.fdatasync();
        this.#durableIndex = index;
      } while (this.#durableIndex < this.#targetIndex);
    } finally {
      // Reset synchronously after the loop's last check, so that no `save` waits on a loop that has exited.
      this.#pendingWrite = undefined;
    }
  }
}
