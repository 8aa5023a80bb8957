import { assert, requirePresent } from '../../lib/assert.ts';
import { type LogIndex, logIndex } from '../model/brands.ts';
import { getSegmentPath } from './layout.ts';

const INITIAL_CAPACITY = 64;

/** Consecutive frames that were each found intact on disk, and one checksum over all their bytes. */
interface VerifiedFrames {
  readonly count: number;
  readonly bytes: number;
  readonly crc: number;
}

/** The in-memory offsets of the entries in one log file. 32 bits suffice: a segment stays far below 4 GiB. */
export class Segment {
  readonly firstIndex: LogIndex;
  readonly path: string;
  /** By the index of their first entry. */
  readonly verified = new Map<LogIndex, VerifiedFrames>();
  #offsets = new Uint32Array(INITIAL_CAPACITY);
  #entryCount = 0;
  #endOffset = 0;

  constructor(firstIndex: LogIndex) {
    this.firstIndex = firstIndex;
    this.path = getSegmentPath(firstIndex);
  }

  /** The index of the last entry; `firstIndex - 1` if the segment is empty. */
  get lastIndex(): LogIndex {
    return logIndex(this.firstIndex + this.#entryCount - 1);
  }

  /** The file offset at which the last frame (one entry with its header) ends. */
  get endOffset(): number {
    return this.#endOffset;
  }

  append(frameBytes: number): void {
    assert(this.#endOffset + frameBytes <= 0xffff_ffff, 'A file of the log would grow beyond 4 GiB');
    if (this.#entryCount === this.#offsets.length) {
      const grown = new Uint32Array(this.#offsets.length * 2);
      grown.set(this.#offsets);
      this.#offsets = grown;
    }
    this.#offsets[this.#entryCount] = this.#endOffset;
    this.#entryCount++;
    this.#endOffset += frameBytes;
  }

  truncateFrom(index: LogIndex): void {
    this.verified.clear();
    this.#endOffset = this.getOffset(index);
    this.#entryCount = index - this.firstIndex;
  }

  /** Returns the index of the first entry that starts in the last `bytesMax` bytes; `lastIndex` if none does. */
  findTailStartIndex(bytesMax: number): LogIndex {
    let index = this.lastIndex;
    while (index > this.firstIndex && this.#endOffset - this.getOffset(logIndex(index - 1)) <= bytesMax) {
      index = logIndex(index - 1);
    }
    return index;
  }

  /** Returns the offset of entry `index` or, for the index after the last entry, the end of the last frame. */
  getOffset(index: LogIndex): number {
    const position = index - this.firstIndex;
    assert(
      position >= 0 && position <= this.#entryCount,
      'A segment lacks an entry (segment, entry):',
      this.firstIndex,
      index,
    );
    return position === this.#entryCount ? this.#endOffset : requirePresent(this.#offsets[position], 'offset');
  }
}
