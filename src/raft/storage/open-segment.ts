import { requirePresent } from '../../lib/assert.ts';
import { encodeFramesCached, getFrameBytes } from '../../logfmt/frame.ts';
import type { LogIndex } from '../model/brands.ts';
import type { Entry } from '../model/entry.ts';
import type { Disk, DiskFile } from './disk.ts';
import { LOG_DIRECTORY } from './layout.ts';
import { Segment } from './segment.ts';

/** The maximum size of a segment, and the step in which it is preallocated with zeros, in bytes. */
export interface SegmentLimits {
  readonly segmentBytesMax: number;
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

  /** Opens a segment that has been scanned. */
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
    const freeBytes = this.#limits.segmentBytesMax - this.segment.endBytes;
    let bytes = 0;
    let position = start;
    for (let entry = entries[position]; entry !== undefined; entry = entries[++position]) {
      bytes += getFrameBytes(entry);
      const isFirst = position === start;
      if (bytes > freeBytes && !(isFirst && this.segment.endBytes === 0)) break;
      if (bytes > bytesMax && !isFirst) break;
    }
    return position - start;
  }

  /** Appends entries durably, with one write and one sync. The same write preallocates more space if needed. */
  async append(entries: readonly Entry[]): Promise<void> {
    const bytes = this.#addPreallocation(encodeFramesCached(entries));
    await this.#file.pwriteDurably(this.segment.endBytes, bytes);
    this.#fileBytes = Math.max(this.#fileBytes, this.segment.endBytes + bytes.length);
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
      const stepIndex = this.segment.findTailStart(bytesMax);
      this.segment.truncateFrom(stepIndex > index ? stepIndex : index);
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
    const length = Math.min(bytesMax, this.segment.endBytes);
    const position = this.segment.endBytes - length;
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
    await this.#file.truncate(this.segment.endBytes);
    this.#fileBytes = this.segment.endBytes;
  }

  /** Adds zeros up to the next preallocation step if the frames exceed the preallocated space. */
  #addPreallocation(frames: Uint8Array): Uint8Array {
    const endBytes = this.segment.endBytes + frames.length;
    if (endBytes <= this.#fileBytes) return frames;
    const { segmentBytesMax, segmentFillBytes } = this.#limits;
    const filledBytes = Math.min(segmentBytesMax, Math.ceil(endBytes / segmentFillBytes) * segmentFillBytes);
    if (filledBytes <= endBytes) return frames;
    const padded = new Uint8Array(filledBytes - this.segment.endBytes);
    padded.set(frames);
    return padded;
  }
}
