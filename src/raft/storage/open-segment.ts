import { requirePresent } from '../../lib/assert.ts';
import { encodeFramesCached, getFrameBytes } from '../../logfmt/frame.ts';
import type { LogIndex } from '../model/brands.ts';
import type { Entry } from '../model/entry.ts';
import type { Disk, DiskFile } from './disk.ts';
import { LOG_DIRECTORY } from './layout.ts';
import { Segment } from './segment.ts';

/** The size limits of a segment: one file of the log, which holds one checksummed frame per entry. */
export interface SegmentLimits {
  readonly segmentBytesMax: number;
  /** The step in which the file is preallocated with zeros. */
  readonly segmentFillBytes: number;
}

/**
 * The last segment of the log, which is open for writing. It is preallocated with zeros: overwriting allocated,
 * synced space takes little more than half as long as growing a file.
 */
export class OpenSegment {
  readonly segment: Segment;
  readonly #file: DiskFile;
  readonly #limits: SegmentLimits;
  #fileBytes: number;

  private constructor(segment: Segment, file: DiskFile, fileBytes: number, limits: SegmentLimits) {
    this.segment = segment;
    this.#file = file;
    this.#fileBytes = fileBytes;
    this.#limits = limits;
  }

  /** Creates an empty segment. Its name is durable before it receives an entry. */
  static async create(disk: Disk, firstIndex: LogIndex, limits: SegmentLimits): Promise<OpenSegment> {
    const created = await OpenSegment.open(disk, new Segment(firstIndex), limits);
    await disk.fsyncDir(LOG_DIRECTORY);
    return created;
  }

  /** Opens the file of a segment whose entries are already recorded in `segment`. */
  static async open(disk: Disk, segment: Segment, limits: SegmentLimits): Promise<OpenSegment> {
    const file = requirePresent(await disk.open(segment.path, { create: true }), segment.path);
    return new OpenSegment(segment, file, await file.size(), limits);
  }

  /** Whether the segment's file is still at its path, where the next start looks for it. */
  isStillAtPath(): Promise<boolean> {
    return this.#file.isStillAtPath();
  }

  /** Counts the `entries`, from position `start` on, that fit into both one write of `bytesMax` and this segment. */
  countFittingEntries(entries: readonly Entry[], start: number, bytesMax: number): number {
    const freeBytes = this.#limits.segmentBytesMax - this.segment.endOffset;
    let bytes = 0;
    let position = start;
    for (let entry = entries[position]; entry !== undefined; entry = entries[++position]) {
      bytes += getFrameBytes(entry);
      // One entry always fits into a write, and into an empty segment, however large it is.
      const isFirst = position === start;
      if (bytes > freeBytes && !(isFirst && this.segment.endOffset === 0)) break;
      if (bytes > bytesMax && !isFirst) break;
    }
    return position - start;
  }

  /** Appends entries durably, with one write and one sync. The same write preallocates more space if needed. */
  async append(entries: readonly Entry[]): Promise<void> {
    const bytes = this.#addPreallocation(encodeFramesCached(entries));
    await this.#file.pwriteDurably(this.segment.endOffset, bytes);
    this.#fileBytes = Math.max(this.#fileBytes, this.segment.endOffset + bytes.length);
    for (const entry of entries) this.segment.append(getFrameBytes(entry));
  }

  /**
   * Durably removes the entries from `index` on. Otherwise, valid old frames after a shorter new entry could be
   * mistaken for current entries. When this resolves, only zeros can follow the next entry.
   *
   * It truncates from the end, at most `bytesMax` at a time. After a power loss, the file may have its old size, with
   * zeros at the truncation point, because file systems clear the rest of a block before they record the new size.
   * Near the end of the log, the next start recognizes this as a torn write. Further from the end, it would have to
   * treat it as damage.
   */
  async truncateFrom(index: LogIndex, bytesMax: number): Promise<void> {
    while (this.segment.lastIndex >= index) {
      const tailStartIndex = this.segment.findTailStart(bytesMax);
      this.segment.truncateFrom(tailStartIndex > index ? tailStartIndex : index);
      await this.trimDurably();
    }
  }

  /** Removes everything after the last frame, durably. */
  async trimDurably(): Promise<void> {
    await this.#trim();
    await this.#file.fdatasync();
  }

  /**
   * Rewrites and syncs the last `bytesMax` bytes of frames. If a sync failed in an earlier process, the page cache
   * may hold frames that are marked clean but never reached the disk, and only a new write stores them (fsyncgate).
   * This also makes durable what a killed process wrote without a sync.
   */
  async rewriteTail(bytesMax: number): Promise<void> {
    const length = Math.min(bytesMax, this.segment.endOffset);
    const position = this.segment.endOffset - length;
    await this.#file.pwrite(position, await this.#file.pread(position, length));
    await this.#file.fdatasync();
  }

  /**
   * Reads bytes of the file. The read has started when this returns, so closing the segment afterwards waits for it.
   */
  pread(position: number, length: number): Promise<Uint8Array> {
    return this.#file.pread(position, length);
  }

  /** Closes the file without trimming it. */
  async close(): Promise<void> {
    await this.#file.close();
  }

  /**
   * Trims preallocated space and closes the file after a clean stop. The trim is not synced: zeros that reappear
   * after a power loss do no harm.
   */
  async closeCleanly(): Promise<void> {
    await this.#trim();
    await this.#file.close();
  }

  async #trim(): Promise<void> {
    await this.#file.truncate(this.segment.endOffset);
    this.#fileBytes = this.segment.endOffset;
  }

  /** Adds zeros up to the next preallocation step if the frames exceed the preallocated space. */
  #addPreallocation(frames: Uint8Array): Uint8Array {
    const newEndOffset = this.segment.endOffset + frames.length;
    if (newEndOffset <= this.#fileBytes) return frames;
    const { segmentBytesMax, segmentFillBytes } = this.#limits;
    const preallocatedBytes = Math.min(
      segmentBytesMax,
      Math.ceil(newEndOffset / segmentFillBytes) * segmentFillBytes,
    );
    if (preallocatedBytes <= newEndOffset) return frames;
    const padded = new Uint8Array(preallocatedBytes - this.segment.endOffset);
    padded.set(frames);
    return padded;
  }
}
