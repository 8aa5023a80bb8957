import { allocateUnsafe, concatBytes, EMPTY_BYTES, getUint32, setUint32 } from '../../lib/bytes.ts';

/**
 * One message on a stream between nodes. Its layout, little-endian, with sizes in bytes: length of the rest (4), kind
 * (1), request id (4), length of `fields` (4), `fields`, `data`.
 */
export interface StreamFrame {
  /** The type of the message: an index into `FRAME_KINDS` in `stream-wire.ts`. */
  readonly kind: number;
  /** Matches a response to its request. */
  readonly requestId: number;
  /** The message's fields: binary for AppendEntries and its plain success response, otherwise JSON or text. */
  readonly fields: Uint8Array;
  /** The bulk payload: log entries or a snapshot chunk. */
  readonly data: Uint8Array;
}

const LENGTH_BYTES = 4;
const KIND_OFFSET = 4;
const ID_OFFSET = 5;
const FIELDS_LENGTH_OFFSET = 9;
const FIELDS_OFFSET = 13;

export function encodeStreamFrame({ kind, requestId, fields, data }: StreamFrame): Uint8Array {
  const bytes = allocateUnsafe(FIELDS_OFFSET + fields.length + data.length);
  setUint32(bytes, 0, bytes.length - LENGTH_BYTES);
  bytes[KIND_OFFSET] = kind;
  setUint32(bytes, ID_OFFSET, requestId);
  setUint32(bytes, FIELDS_LENGTH_OFFSET, fields.length);
  bytes.set(fields, FIELDS_OFFSET);
  bytes.set(data, FIELDS_OFFSET + fields.length);
  return bytes;
}

export class StreamFrameReader {
  #frameBytesMax: number;
  readonly #chunks: Uint8Array[] = [];
  #bufferedBytes = 0;
  /** How many bytes must be buffered before the next length or frame can be read. */
  #neededBytes = LENGTH_BYTES;

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax;
  }

  setFrameLimit(bytesMax: number): void {
    this.#frameBytesMax = bytesMax;
  }

  /** Calls `onFrame` for each complete frame. Returns false if `onFrame` does, or a frame is malformed or too long. */
  push(chunk: Uint8Array, onFrame: (frame: StreamFrame) => boolean): boolean {
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.length;
    // Wait for the complete frame, so that a long one is copied once and not for every chunk.
    if (this.#bufferedBytes < this.#neededBytes) return true;
    const bytes = this.#chunks.length === 1 ? chunk : concatBytes(this.#chunks);
    let offset = 0;
    for (;;) {
      const remainingBytes = bytes.length - offset;
      this.#neededBytes = remainingBytes < LENGTH_BYTES ? LENGTH_BYTES : LENGTH_BYTES + getUint32(bytes, offset);
      if (this.#neededBytes > this.#frameBytesMax) return false;
      if (remainingBytes < this.#neededBytes) break;
      const frame = decodeStreamFrame(bytes, offset, offset + this.#neededBytes);
      if (frame === undefined || !onFrame(frame)) return false;
      offset += this.#neededBytes;
    }
    const rest = bytes.subarray(offset);
    this.#chunks.splice(0, this.#chunks.length, ...(rest.length === 0 ? [] : [rest]));
    this.#bufferedBytes = rest.length;
    return true;
  }
}

function decodeStreamFrame(bytes: Uint8Array, frameStart: number, frameEnd: number): StreamFrame | undefined {
  const fieldsStart = frameStart + FIELDS_OFFSET;
  if (fieldsStart > frameEnd) return undefined;
  const fieldsEnd = fieldsStart + getUint32(bytes, frameStart + FIELDS_LENGTH_OFFSET);
  if (fieldsEnd > frameEnd) return undefined;
  return {
    kind: bytes[frameStart + KIND_OFFSET] ?? 0,
    requestId: getUint32(bytes, frameStart + ID_OFFSET),
    fields: bytes.subarray(fieldsStart, fieldsEnd),
    data: fieldsEnd === frameEnd ? EMPTY_BYTES : bytes.subarray(fieldsEnd, frameEnd),
  };
}
