import { assert, requirePresent } from '../../lib/assert.ts';
import { type LogIndex, logIndex } from '../model/brands.ts';
import { getSegmentPath } from './layout.ts';

const INITIAL_CAPACITY = 64;

/**
 * The in-memory index of one log file (segment): the offset of each entry, in 4 bytes. A segment's size limit is far
 * below 4 GiB, so the offsets fit.
 */
export class Segment {
  readonly firstIndex: LogIndex;
  readonly path: string;
  #offsets = new Uint32Array(INITIAL_CAPACITY);
  #count = 0;
  #endOffset = 0;

  constructor(firstIndex: LogIndex) {
    this.firstIndex = firstIndex;
    this.path = getSegmentPath(firstIndex);
  }

  /** The index of the last entry; `firstIndex - 1` if the segment is empty. */
  get lastIndex(): LogIndex {
    return logIndex(this.firstIndex + this.#count - 1);
  }

  /** The file offset at which the last frame (one entry with its header) ends. */
  get endOffset(): number {
    return this.#endOffset;
  }

  /** Records the frame of the next entry. */
  append(frameBytes: number): void {
    assert(this.#endOffset + frameBytes <= 0xffff_ffff, 'A file of the log would grow beyond 4 GiB');
    if (this.#count === this.#offsets.length) {
      const grown = new Uint32Array(this.#offsets.length * 2);
      grown.set(this.#offsets);
      this.#offsets = grown;
    }
    this.#offsets[this.#count] = this.#endOffset;
    this.#count++;
    this.#endOffset += frameBytes;
  }

  truncateFrom(index: LogIndex): void {
    this.#endOffset = this.getOffset(index);
    this.#count = index - this.firstIndex;
  }

  /**
   * Returns the first index of the longest tail that occupies at most `bytesMax`. The tail always includes the last
   * entry.
   */
  findTailStart(bytesMax: number): LogIndex {
    let index = this.lastIndex;
    while (index > this.firstIndex && this.#endOffset - this.getOffset(logIndex(index - 1)) <= bytesMax) {
      index = logIndex(index - 1);
    }
    return index;
  }

  /** Returns the offset of entry `index` or, for the index after the last entry, the end of the last frame. */
  getOffset(index: LogIndex): number {
    const position = index - this.firstIndex;
    assert(position >= 0 && position <= this.#count, `Entry ${index} is not in ${this.path}`);
    return position === this.#count ? this.#endOffset : requirePresent(this.#offsets[position], 'offset');
  }
}
