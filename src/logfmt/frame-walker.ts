import { FRAME_COMMAND_BYTES_MAX } from '../lib/limits.ts';
import type { BatchCrcChecker } from './batch-crc.ts';
import { crc32 } from './crc.ts';
import { FRAME_FIELDS, FRAME_HEADER_BYTES, type Position } from './frame.ts';
import type { FileWindow } from './window.ts';

/** Two adjacent valid frames whose indexes or terms are out of order. */
export interface OrderViolation {
  readonly kind: 'index-gap' | 'index-repeat' | 'term-regression';
  readonly offset: number;
  readonly previous: Position;
  readonly current: Position;
}

/**
 * A callback for each valid frame. `offset` is its position in the file, `at` its position in `bytes`, and `size` the
 * length of its command. See also `ScanVisitor.frame`.
 */
export type FrameCallback = (
  offset: number,
  index: number,
  term: number,
  size: number,
  bytes: Uint8Array,
  at: number,
) => void;

const UINT32_RANGE = 0x1_0000_0000;

/**
 * The shortest run of frames worth verifying as one checksum batch. After a shorter batch, this many bytes are
 * checked frame by frame: in a file with many irregularities, starting a new batch after each costs more than it
 * saves.
 */
const CRC_BATCH_BYTES_MIN = 64 * 1024;

/**
 * Walks over consecutive valid frames (the on-disk records of log entries) and checks their order. This is the hot
 * path of a scan, so each uint64 is stored as two uint32 halves, and nothing is allocated per frame.
 */
export class FrameWalker {
  readonly #onFrame: FrameCallback | undefined;
  readonly #onOrderViolation: (violation: OrderViolation) => void;
  /** Verifies many checksums at once. If undefined, each checksum is verified separately. */
  readonly #batchChecker: BatchCrcChecker | undefined;
  /** The offset up to which frames are checked one by one, because a batch was damaged or short. */
  #checkSinglyUntil = 0;
  #entryCount = 0;
  #first: Position | undefined;
  /** The index and term of the previous entry, either read from the file or set by `setExpected`. */
  #indexLow = 0;
  #indexHigh = 0;
  #termLow = 0;
  #termHigh = 0;
  #isIndexKnown = false;

  constructor(
    onFrame: FrameCallback | undefined,
    onOrderViolation: (violation: OrderViolation) => void,
    batchChecker?: BatchCrcChecker | undefined,
  ) {
    this.#onFrame = onFrame;
    this.#onOrderViolation = onOrderViolation;
    this.#batchChecker = batchChecker;
  }

  /** The number of valid frames so far. */
  get entryCount(): number {
    return this.#entryCount;
  }

  get first(): Position | undefined {
    return this.#first;
  }

  get last(): Position | undefined {
    return this.#entryCount === 0 ? undefined : this.#getPrevious();
  }

  /** The index that should come next, if known. */
  get expectedIndex(): bigint | undefined {
    return this.#isIndexKnown ? joinUint64(this.#indexHigh, this.#indexLow) + 1n : undefined;
  }

  /** The lowest term that may come next; 0 if nothing is known. */
  get termMin(): bigint {
    return joinUint64(this.#termHigh, this.#termLow);
  }

  /** Sets the expected index and minimum term of the next frame. Called at the start of a scan and after damage. */
  setExpected(next: { readonly index?: bigint; readonly termMin?: bigint }): void {
    if (next.index !== undefined) {
      this.#indexHigh = getHigh32(next.index - 1n);
      this.#indexLow = getLow32(next.index - 1n);
      this.#isIndexKnown = true;
    }
    if (next.termMin !== undefined) {
      this.#termHigh = getHigh32(next.termMin);
      this.#termLow = getLow32(next.termMin);
    }
  }

  /**
   * Consumes the valid frames from file offset `position` on, as far as `window` has buffered them. Returns the file
   * offset at which it stopped.
   */
  consume(window: FileWindow, position: number): number {
    if (this.#batchChecker === undefined) return this.#consumeSingly(window, position, window.fileBytes);
    let at = position;
    while (at < window.fileBytes) {
      if (at >= this.#checkSinglyUntil) at = this.#consumeBatches(this.#batchChecker, window, at);
      // Check the frame that ended the batch on its own, to find out what is wrong with it.
      const stopOffset = this.#consumeSingly(window, at, Math.max(this.#checkSinglyUntil, at + 1));
      if (stopOffset === at) return at;
      at = stopOffset;
    }
    return at;
  }

  /** Checks the frames that start before `until` one by one, and returns the file offset at which it stopped. */
  #consumeSingly(window: FileWindow, position: number, until: number): number {
    const { bytes, view, chunkOffset } = window;
    const length = bytes.length;
    let at = position - chunkOffset;
    while (at + FRAME_HEADER_BYTES <= length && chunkOffset + at < until) {
      const size = view.getUint32(at + FRAME_FIELDS.size, true);
      const end = at + FRAME_HEADER_BYTES + size;
      if (size === 0 || size > FRAME_COMMAND_BYTES_MAX || end > length) break;
      if (crc32(bytes, at + FRAME_FIELDS.term, end) !== view.getUint32(at, true)) break;
      const termLow = view.getUint32(at + FRAME_FIELDS.term, true);
      const termHigh = view.getUint32(at + FRAME_FIELDS.term + 4, true);
      const indexLow = view.getUint32(at + FRAME_FIELDS.index, true);
      const indexHigh = view.getUint32(at + FRAME_FIELDS.index + 4, true);
      if ((termLow | termHigh) === 0 || (indexLow | indexHigh) === 0) break;
      if (!this.#isNextInOrder(indexHigh, indexLow, termHigh, termLow)) {
        this.#reportOrderViolation(chunkOffset + at, {
          index: joinUint64(indexHigh, indexLow),
          term: joinUint64(termHigh, termLow),
        });
      }
      this.#indexLow = indexLow;
      this.#indexHigh = indexHigh;
      this.#termLow = termLow;
      this.#termHigh = termHigh;
      this.#isIndexKnown = true;
      this.#entryCount++;
      if (this.#entryCount === 1) this.#first = this.#getPrevious();
      this.#onFrame?.(
        chunkOffset + at,
        indexHigh * UINT32_RANGE + indexLow,
        termHigh * UINT32_RANGE + termLow,
        size,
        bytes,
        at,
      );
      at = end;
    }
    return chunkOffset + at;
  }

  /** Checks frames in batches until a batch is damaged or short, and returns the file offset at which it stopped. */
  #consumeBatches(batchChecker: BatchCrcChecker, window: FileWindow, position: number): number {
    const { bytes, chunkOffset } = window;
    let at = position;
    // A batch can only be checked against a previous entry.
    while (this.#entryCount > 0) {
      const batch = batchChecker.check({ bytes, from: at - chunkOffset, previous: this.#getPrevious() });
      const end = batch === undefined ? at : chunkOffset + batch.end;
      const isShort = end - at < CRC_BATCH_BYTES_MIN && chunkOffset + bytes.length - at > CRC_BATCH_BYTES_MIN;
      if (isShort) this.#checkSinglyUntil = at + CRC_BATCH_BYTES_MIN;
      if (batch === undefined) return at;
      if (!batch.isValid) {
        this.#checkSinglyUntil = Math.max(this.#checkSinglyUntil, end);
        return at;
      }
      if (this.#onFrame !== undefined) visitFrames(window, at, end, this.#onFrame);
      this.setExpected({ index: batch.last.index + 1n, termMin: batch.last.term });
      this.#entryCount += batch.entryCount;
      at = end;
      if (isShort) return at;
    }
    return at;
  }

  #isNextInOrder(indexHigh: number, indexLow: number, termHigh: number, termLow: number): boolean {
    if (termHigh < this.#termHigh || (termHigh === this.#termHigh && termLow < this.#termLow)) return false;
    if (!this.#isIndexKnown) return true;
    if (indexHigh === this.#indexHigh) return indexLow === this.#indexLow + 1;
    return indexHigh === this.#indexHigh + 1 && indexLow === 0 && this.#indexLow === UINT32_RANGE - 1;
  }

  /**
   * Reports why `current` cannot follow the previous entry. A lower term is reported along with a gap, but not with a
   * repeated index, which already explains it.
   */
  #reportOrderViolation(offset: number, current: Position): void {
    const previous = this.#getPrevious();
    if (this.#isIndexKnown && current.index <= previous.index) {
      this.#onOrderViolation({ kind: 'index-repeat', offset, previous, current });
      return;
    }
    if (this.#isIndexKnown && current.index > previous.index + 1n) {
      this.#onOrderViolation({ kind: 'index-gap', offset, previous, current });
    }
    if (current.term < previous.term)
      this.#onOrderViolation({ kind: 'term-regression', offset, previous, current });
  }

  #getPrevious(): Position {
    return {
      index: joinUint64(this.#indexHigh, this.#indexLow),
      term: joinUint64(this.#termHigh, this.#termLow),
    };
  }
}

/** Calls `onFrame` for each frame between two file offsets. The frames must be known to be valid. */
function visitFrames(window: FileWindow, position: number, end: number, onFrame: FrameCallback): void {
  const { bytes, view, chunkOffset } = window;
  for (let at = position - chunkOffset; at < end - chunkOffset; ) {
    const size = view.getUint32(at + FRAME_FIELDS.size, true);
    const index =
      view.getUint32(at + FRAME_FIELDS.index + 4, true) * UINT32_RANGE +
      view.getUint32(at + FRAME_FIELDS.index, true);
    const term =
      view.getUint32(at + FRAME_FIELDS.term + 4, true) * UINT32_RANGE +
      view.getUint32(at + FRAME_FIELDS.term, true);
    onFrame(chunkOffset + at, index, term, size, bytes, at);
    at += FRAME_HEADER_BYTES + size;
  }
}

function joinUint64(high: number, low: number): bigint {
  return (BigInt(high) << 32n) | BigInt(low);
}

function getHigh32(value: bigint): number {
  return Number((value >> 32n) & 0xffff_ffffn);
}

function getLow32(value: bigint): number {
  return Number(value & 0xffff_ffffn);
}
