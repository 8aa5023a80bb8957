// Verifies the checksums of consecutive frames (the on-disk records of log entries) in bulk, with WebAssembly.

import { crc32 } from './crc.ts';
import { FOLD_MODULE } from './fold-module.ts';
import { FRAME_HEADER_BYTES, type Position } from './frame.ts';

export interface FrameBatch {
  /** The offset in the given bytes at which the last frame ends. */
  readonly endOffset: number;
  readonly entryCount: number;
  /** The index and term of the last frame. */
  readonly lastPosition: Position;
  /** Whether all checksums are valid. `BatchCrcChecker` explains the small chance of missing damage. */
  readonly isValid: boolean;
}

interface FrameBatchRequest {
  readonly bytes: Uint8Array;
  /** The offset of the first frame in `bytes`. */
  readonly startOffset: number;
  /** The index and term of the entry before the first frame. */
  readonly previousPosition: Position;
}

/** The best read size: large enough to amortize the fixed costs, and small enough for the CPU's last-level cache. */
export const BATCH_CRC_CHUNK_BYTES = 2 * 1024 * 1024;

/** How many bytes past the last frame the WebAssembly module accesses. */
const TRAILING_PADDING_BYTES = 128;

/** The exports of the WebAssembly module, whose source is `fold.wat`. */
interface WasmExports {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly remainderBytes: { readonly value: number };
  /** The address of the area for input frames. */
  readonly framesAt: { readonly value: number };
  /** The caller sets `index` and `term` to the entry before the first frame. `check` sets them to its last frame. */
  readonly index: { value: bigint };
  readonly term: { value: bigint };
  /** Checks frames from address `start` that begin before `startLimit` and end by `endLimit`. Returns their end. */
  readonly check: (start: number, startLimit: number, endLimit: number) => number;
}

/** The WebAssembly global, which is undefined in a process started with `--jitless`. */
declare const WebAssembly:
  | {
      readonly Module: new (bytes: Uint8Array) => object;
      readonly Instance: new (module: object) => { readonly exports: WasmExports };
    }
  | undefined;

/**
 * Verifies the checksums of many frames at once, several times as fast as one by one.
 *
 * CRC-32 is the remainder of a polynomial division over GF(2). If the first four bytes of a message are inverted and
 * its inverted checksum is appended, the result is a codeword: its remainder is 0. A sum (XOR) of codewords, shifted
 * to any positions, also has the remainder 0. A frame starts with its checksum. Moving each checksum after its frame,
 * into the first four bytes of the next frame, turns a batch of frames into such a sum, so the batch is valid if its
 * remainder is 0. One damaged frame always changes the remainder. Damage to several frames is missed with a
 * probability of 2^-32.
 *
 * Only the last 4018 bytes need a real division. With y = x^8 (a shift by one byte), 1 + y^1837 + y^2091 + y^4018 is
 * a multiple of the CRC-32 polynomial. So an earlier byte can be dropped, without changing the remainder, by XORing
 * it into the bytes 1927, 2181 and 4018 positions later. This folding handles 16 bytes at a time (the idea of the
 * Chorba CRC algorithm; Russell, 2024). The working set is a few thousand bytes, which stay in the L1 cache.
 */
export class BatchCrcChecker {
  readonly #exports: WasmExports;
  /** The linear memory of the module. `#frameArea` and `#remainder` are views of it. */
  readonly #memory: ArrayBuffer;
  readonly #frameArea: Uint8Array;
  readonly #remainder: Uint8Array;
  /** The `crc32` of an all-zero remainder, which is what a valid batch leaves. */
  readonly #zeroRemainderCrc: number;

  private constructor(exports: WasmExports) {
    this.#exports = exports;
    this.#memory = exports.memory.buffer;
    this.#frameArea = new Uint8Array(this.#memory, exports.framesAt.value);
    this.#remainder = new Uint8Array(this.#memory, 0, exports.remainderBytes.value);
    this.#zeroRemainderCrc = crc32(new Uint8Array(this.#remainder.length));
  }

  /** Returns undefined if this process or CPU cannot run the module. Callers then verify each checksum separately. */
  static create(): BatchCrcChecker | undefined {
    if (typeof WebAssembly === 'undefined') return undefined;
    try {
      const module = new WebAssembly.Module(Buffer.from(FOLD_MODULE, 'base64'));
      return new BatchCrcChecker(new WebAssembly.Instance(module).exports);
    } catch {
      // The CPU has no 128-bit SIMD, or there is not enough memory.
      return undefined;
    }
  }

  /**
   * Returns a buffer in the module's memory, which saves a copy, or undefined if `length` does not fit. Every call
   * returns the same memory, so only one scan may use it, and each read overwrites the last.
   */
  getReadBuffer(length: number): Uint8Array | undefined {
    return length + TRAILING_PADDING_BYTES <= this.#frameArea.length ? this.#frameArea.subarray(0, length) : undefined;
  }

  /** Stops before a frame that is out of order. Returns undefined if it checked no frame. Leaves `bytes` unchanged. */
  check({ bytes, startOffset, previousPosition }: FrameBatchRequest): FrameBatch | undefined {
    const length = Math.min(bytes.length - startOffset, this.#frameArea.length - TRAILING_PADDING_BYTES);
    const startLimit = length - FRAME_HEADER_BYTES + 1;
    if (startLimit <= 0) return undefined;
    const startAddress = this.#ensureInWasmMemory(bytes, startOffset, length);
    const { index, term, check } = this.#exports;
    index.value = previousPosition.index;
    term.value = previousPosition.term;
    const endAddress = check(startAddress, startAddress + startLimit, startAddress + length);
    if (endAddress === startAddress) return undefined;
    const last = { index: BigInt.asUintN(64, index.value), term: BigInt.asUintN(64, term.value) };
    return {
      endOffset: startOffset + endAddress - startAddress,
      entryCount: Number(last.index - previousPosition.index),
      lastPosition: last,
      isValid: crc32(this.#remainder) === this.#zeroRemainderCrc,
    };
  }

  /** Copies the bytes into the module's memory unless they are already there, and returns their address. */
  #ensureInWasmMemory(bytes: Uint8Array, startOffset: number, length: number): number {
    if (bytes.buffer === this.#memory) return bytes.byteOffset + startOffset;
    this.#frameArea.set(bytes.subarray(startOffset, startOffset + length));
    return this.#frameArea.byteOffset;
  }
}
