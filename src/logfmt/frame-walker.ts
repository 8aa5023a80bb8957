import { FRAME_COMMAND_BYTES_MAX } from '../lib/limits.ts';
import type { BatchCrcChecker } from './batch-crc.ts';
import { crc32 } from './crc.ts';
import { FRAME_FIELD_OFFSETS, FRAME_HEADER_BYTES, type Position } from './frame.ts';
import type { FileWindow } from './window.ts';

/** Two adjacent valid frames whose indexes or terms are out of order. */
export interface OrderViolation {
  readonly kind: 'index-gap' | 'index-repeat' | 'term-regression';
  readonly offset: number;
  readonly previous: Position;
  readonly current: Position;
}

/** Called for each valid frame. `offset` is in the file, `bufferOffset` in `bytes`; `size` is the command's length. */
export type FrameCallback = (
  offset: number,
  index: number,
  term: number,
  size: number,
  bytes: Uint8Array,
  bufferOffset: number,
) => void;

const UINT32_RANGE = 0x1_0000_0000;

/**
 * A batch is a run of frames whose checksums are verified together. A shorter batch than this suggests a badly damaged
 * file, in which batches cost more than they save. This many bytes from its start are then checked frame by frame.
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
  /** After a damaged or short batch, frames are checked one by one up to this file offset. */
  #nextBatchOffset = 0;
  #entryCount = 0;
  #firstPosition: Position | undefined;
  /** The index and term of the previous entry, either read from the file or set by `setExpected`. */
  #previousIndexLow = 0;
  #previousIndexHigh = 0;
  #previousTermLow = 0;
  #previousTermHigh = 0;
  #isIndexKnown = false;

  constructor(
    onFrame: FrameCallback | undefined,
    onOrderViolation: (violation: OrderViolation) => void,
    batchChecker: BatchCrcChecker | undefined,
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
    return this.#firstPosition;
  }

  get last(): Position | undefined {
    return this.#entryCount === 0 ? undefined : this.#getPreviousPosition();
  }

  /** The index that should come next, if known. */
  get expectedIndex(): bigint | undefined {
    return this.#isIndexKnown ? joinUint64(this.#previousIndexHigh, this.#previousIndexLow) + 1n : undefined;
  }

  /** The lowest term that may come next; 0 if nothing is known. */
  get termMin(): bigint {
    return joinUint64(this.#previousTermHigh, this.#previousTermLow);
  }

  /** Sets the expected index and minimum term of the next frame. Called at the start of a scan and after damage. */
  setExpected(next: { readonly index?: bigint | undefined; readonly termMin?: bigint | undefined }): void {
    if (next.index !== undefined) {
      this.#previousIndexHigh = getHigh32(next.index - 1n);
      this.#previousIndexLow = getLow32(next.index - 1n);
      this.#isIndexKnown = true;
    }
    if (next.termMin !== undefined) {
      this.#previousTermHigh = getHigh32(next.termMin);
      this.#previousTermLow = getLow32(next.termMin);
    }
  }

  /** Consumes the valid frames that `window` has buffered, and returns the file offset at which it stopped. */
  consume(window: FileWindow, startOffset: number): number {
    if (this.#batchChecker === undefined) return this.#consumeOneByOne(window, startOffset, window.fileBytes);
    let fileOffset = startOffset;
    while (fileOffset < window.fileBytes) {
      if (fileOffset >= this.#nextBatchOffset)
        fileOffset = this.#consumeBatches(this.#batchChecker, window, fileOffset);
      // Check the frame that ended the batch on its own, to find out what is wrong with it.
      const stopOffset = this.#consumeOneByOne(window, fileOffset, Math.max(this.#nextBatchOffset, fileOffset + 1));
      if (stopOffset === fileOffset) return fileOffset;
      fileOffset = stopOffset;
    }
    return fileOffset;
  }

  /** Checks the frames that start before `limitOffset` one by one, and returns the file offset at which it stopped. */
  #consumeOneByOne(window: FileWindow, startOffset: number, limitOffset: number): number {
    const { bytes, view, chunkOffset } = window;
    const length = bytes.length;
    let bufferOffset = startOffset - chunkOffset;
    while (bufferOffset + FRAME_HEADER_BYTES <= length && chunkOffset + bufferOffset < limitOffset) {
      const size = view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.size, true);
      const end = bufferOffset + FRAME_HEADER_BYTES + size;
      if (size === 0 || size > FRAME_COMMAND_BYTES_MAX || end > length) break;
      if (crc32(bytes, bufferOffset + FRAME_FIELD_OFFSETS.term, end) !== view.getUint32(bufferOffset, true)) break;
      const termLow = view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.term, true);
      const termHigh = view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.term + 4, true);
      const indexLow = view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.index, true);
      const indexHigh = view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.index + 4, true);
      if ((termLow | termHigh) === 0 || (indexLow | indexHigh) === 0) break;
      if (!this.#isNextInOrder(indexHigh, indexLow, termHigh, termLow)) {
        this.#reportOrderViolation(chunkOffset + bufferOffset, {
          index: joinUint64(indexHigh, indexLow),
          term: joinUint64(termHigh, termLow),
        });
      }
      this.#previousIndexLow = indexLow;
      this.#previousIndexHigh = indexHigh;
      this.#previousTermLow = termLow;
      this.#previousTermHigh = termHigh;
      this.#isIndexKnown = true;
      this.#entryCount++;
      if (this.#entryCount === 1) this.#firstPosition = this.#getPreviousPosition();
      this.#onFrame?.(
        chunkOffset + bufferOffset,
        indexHigh * UINT32_RANGE + indexLow,
        termHigh * UINT32_RANGE + termLow,
        size,
        bytes,
        bufferOffset,
      );
      bufferOffset = end;
    }
    return chunkOffset + bufferOffset;
  }

  /** Checks frames in batches until a batch is damaged or short, and returns the file offset at which it stopped. */
  #consumeBatches(batchChecker: BatchCrcChecker, window: FileWindow, startOffset: number): number {
    const { bytes, chunkOffset } = window;
    let fileOffset = startOffset;
    // A batch is checked against the previous entry, so the first frame must be checked on its own.
    while (this.#entryCount > 0) {
      const batch = batchChecker.check({
        bytes,
        startOffset: fileOffset - chunkOffset,
        previousPosition: this.#getPreviousPosition(),
      });
      const end = batch === undefined ? fileOffset : chunkOffset + batch.endOffset;
      // A batch that merely reaches the end of the buffer does not count as short.
      const isShort =
        end - fileOffset < CRC_BATCH_BYTES_MIN && chunkOffset + bytes.length - fileOffset > CRC_BATCH_BYTES_MIN;
      if (isShort) this.#nextBatchOffset = fileOffset + CRC_BATCH_BYTES_MIN;
      if (batch === undefined) return fileOffset;
      if (!batch.isValid) {
        this.#nextBatchOffset = Math.max(this.#nextBatchOffset, end);
        return fileOffset;
      }
      if (this.#onFrame !== undefined) visitFrames(window, fileOffset, end, this.#onFrame);
      this.setExpected({ index: batch.lastPosition.index + 1n, termMin: batch.lastPosition.term });
      this.#entryCount += batch.entryCount;
      fileOffset = end;
      if (isShort) return fileOffset;
    }
    return fileOffset;
  }

  #isNextInOrder(indexHigh: number, indexLow: number, termHigh: number, termLow: number): boolean {
    if (termHigh < this.#previousTermHigh || (termHigh === this.#previousTermHigh && termLow < this.#previousTermLow))
      return false;
    if (!this.#isIndexKnown) return true;
    if (indexHigh === this.#previousIndexHigh) return indexLow === this.#previousIndexLow + 1;
    return indexHigh === this.#previousIndexHigh + 1 && indexLow === 0 && this.#previousIndexLow === UINT32_RANGE - 1;
  }

  /** Reports a lower term too, unless the index repeats, because an earlier index already explains a lower term. */
  #reportOrderViolation(offset: number, current: Position): void {
    const previous = this.#getPreviousPosition();
    if (this.#isIndexKnown && current.index <= previous.index) {
      this.#onOrderViolation({ kind: 'index-repeat', offset, previous, current });
      return;
    }
    if (this.#isIndexKnown && current.index > previous.index + 1n) {
      this.#onOrderViolation({ kind: 'index-gap', offset, previous, current });
    }
    if (current.term < previous.term) this.#onOrderViolation({ kind: 'term-regression', offset, previous, current });
  }

  #getPreviousPosition(): Position {
    return {
      index: joinUint64(this.#previousIndexHigh, this.#previousIndexLow),
      term: joinUint64(this.#previousTermHigh, this.#previousTermLow),
    };
  }
}

/** Calls `onFrame` for each frame between two file offsets. The frames must be known to be valid. */
function visitFrames(window: FileWindow, startOffset: number, endOffset: number, onFrame: FrameCallback): void {
  const { bytes, view, chunkOffset } = window;
  for (let bufferOffset = startOffset - chunkOffset; bufferOffset < endOffset - chunkOffset;) {
    const size = view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.size, true);
    const index =
      view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.index + 4, true) * UINT32_RANGE +
      view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.index, true);
    const term =
      view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.term + 4, true) * UINT32_RANGE +
      view.getUint32(bufferOffset + FRAME_FIELD_OFFSETS.term, true);
    onFrame(chunkOffset + bufferOffset, index, term, size, bytes, bufferOffset);
    bufferOffset += FRAME_HEADER_BYTES + size;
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
