// Lets parsers read files without doing I/O themselves. A parser is a generator (`ReadSteps`) that yields read
// requests, so the same code runs on files and on memory.

import { EMPTY_BYTES } from '../lib/bytes.ts';
import { FRAME_HEADER_BYTES } from './frame.ts';

/** A request for a byte range. A response of fewer than `length` bytes means that the file ends there. */
interface ReadRequest {
  readonly position: number;
  readonly length: number;
}

/** A computation that yields read requests and returns a `T`. The caller passes each range's bytes to `next()`. */
export type ReadSteps<T> = Generator<ReadRequest, T, Uint8Array>;

/** Buffers one chunk of a file for a scan. A frame that crosses the chunk's end is read again from its start. */
export class FileWindow {
  readonly chunkBytes: number;
  #fileBytes: number;
  #chunkOffset = 0;
  #bytes: Uint8Array = EMPTY_BYTES;
  #view: DataView = toDataView(EMPTY_BYTES);
  #bytesRead = 0;

  constructor(fileBytes: number, chunkBytes: number) {
    this.#fileBytes = fileBytes;
    this.chunkBytes = chunkBytes;
  }

  /** The length of the file. A short read lowers it. */
  get fileBytes(): number {
    return this.#fileBytes;
  }

  /** The current chunk. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  get view(): DataView {
    return this.#view;
  }

  /** The offset of the chunk in the file. */
  get chunkOffset(): number {
    return this.#chunkOffset;
  }

  /** The number of bytes requested so far. `WorkBudget` uses it to limit the work of a scan. */
  get bytesRead(): number {
    return this.#bytesRead;
  }

  /** Makes the next `load` read the file again. */
  discardChunk(): void {
    this.#bytes = EMPTY_BYTES;
    this.#view = toDataView(EMPTY_BYTES);
  }

  contains(position: number, length: number): boolean {
    return position >= this.#chunkOffset && position + length <= this.#chunkOffset + this.#bytes.length;
  }

  /**
   * Ensures that the chunk contains `length` bytes from `position`. Returns false if the file is too short.
   *
   * It also reads `readAheadBytes` ahead. If `length` exceeds a chunk, it reads only one header ahead: the next frame
   * may be too long for the read-ahead as well, so its start would be read twice. Callers limit `length` to a frame and
   * a header, so a damaged size field cannot cause a huge request.
   */
  *load(position: number, length: number, readAheadBytes: number = this.chunkBytes): ReadSteps<boolean> {
    if (length === 0 || this.contains(position, length)) return true;
    if (position + length > this.#fileBytes) return false;
    const extraBytes = length > this.chunkBytes ? Math.min(readAheadBytes, FRAME_HEADER_BYTES) : readAheadBytes;
    const request = { position, length: Math.min(length + extraBytes, this.#fileBytes - position) };
    const bytes = yield request;
    this.#chunkOffset = position;
    this.#bytes = bytes.length > request.length ? bytes.subarray(0, request.length) : bytes;
    this.#view = toDataView(this.#bytes);
    this.#bytesRead += request.length;
    if (bytes.length < request.length) this.#fileBytes = position + bytes.length;
    return this.#bytes.length >= length;
  }

  /** Whether the file has only zeros from `from` to `to` (exclusive). False if the file is too short. */
  *isAllZeros(from: number, to: number): ReadSteps<boolean> {
    if (!(yield* this.load(from, to - from))) return false;
    for (let offset = from - this.#chunkOffset; offset < to - this.#chunkOffset; offset++)
      if (this.#bytes[offset] !== 0) return false;
    return true;
  }
}

function toDataView(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Runs a parser on a file that is in memory. */
export function runOnBytes<T>(parser: ReadSteps<T>, bytes: Uint8Array): T {
  let step = parser.next();
  while (step.done !== true)
    step = parser.next(bytes.subarray(step.value.position, step.value.position + step.value.length));
  return step.value;
}
