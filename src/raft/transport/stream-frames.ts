import { allocateUnsafe, concatBytes, EMPTY_BYTES, getUint32, setUint32 } from '../../lib/bytes.ts';

/**
 * What nodes send each other over a stream. A frame is little-endian: length of the rest (4), kind (1), id of the
 * request (4), length of the text (4), text, data.
 */
export interface StreamFrame {
  readonly kind: number;
  /** A response has the id of its request. */
  readonly id: number;
  /** In JSON, except for the numbers of AppendEntries. */
  readonly text: Uint8Array;
  readonly data: Uint8Array;
}

const LENGTH_BYTES = 4;
const KIND_AT = 4;
const ID_AT = 5;
const TEXT_LENGTH_AT = 9;
const TEXT_AT = 13;

export function encodeStreamFrame({ kind, id, text, data }: StreamFrame): Uint8Array {
  const bytes = allocateUnsafe(TEXT_AT + text.length + data.length);
  setUint32(bytes, 0, bytes.length - LENGTH_BYTES);
  bytes[KIND_AT] = kind;
  setUint32(bytes, ID_AT, id);
  setUint32(bytes, TEXT_LENGTH_AT, text.length);
  bytes.set(text, TEXT_AT);
  bytes.set(data, TEXT_AT + text.length);
  return bytes;
}

/** Cuts the bytes of a stream into frames. */
export class StreamFrameReader {
  #bytesMax: number;
  readonly #chunks: Uint8Array[] = [];
  #bytes = 0;
  /** This many bytes are needed before anything can be read. */
  #neededBytes = LENGTH_BYTES;

  /** `bytesMax` is the limit for one frame. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  allow(bytesMax: number): void {
    this.#bytesMax = bytesMax;
  }

  /**
   * Adds bytes, and calls `take` for each complete frame, until it returns false. Returns false then, and if the bytes are
   * not frames, or too long.
   */
  push(chunk: Uint8Array, take: (frame: StreamFrame) => boolean): boolean {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    // Copy a long frame once, and not for each of its chunks.
    if (this.#bytes < this.#neededBytes) return true;
    const bytes = this.#chunks.length === 1 ? chunk : concatBytes(this.#chunks);
    let at = 0;
    for (;;) {
      const left = bytes.length - at;
      this.#neededBytes = left < LENGTH_BYTES ? LENGTH_BYTES : LENGTH_BYTES + getUint32(bytes, at);
      if (this.#neededBytes > this.#bytesMax) return false;
      if (left < this.#neededBytes) break;
      const frame = frameAt(bytes, at, at + this.#neededBytes);
      if (frame === undefined || !take(frame)) return false;
      at += this.#neededBytes;
    }
    const rest = bytes.subarray(at);
    this.#chunks.splice(0, this.#chunks.length, ...(rest.length === 0 ? [] : [rest]));
    this.#bytes = rest.length;
    return true;
  }
}

function frameAt(bytes: Uint8Array, at: number, end: number): StreamFrame | undefined {
  const start = at + TEXT_AT;
  if (start > end) return undefined;
  const textEnd = start + getUint32(bytes, at + TEXT_LENGTH_AT);
  if (textEnd > end) return undefined;
  return {
    kind: bytes[at + KIND_AT] ?? 0,
    id: getUint32(bytes, at + ID_AT),
    text: bytes.subarray(start, textEnd),
    data: textEnd === end ? EMPTY_BYTES : bytes.subarray(textEnd, end),
  };
}
