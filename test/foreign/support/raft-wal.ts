import { crc32c } from '../../../src/logfmt/crc.ts';

interface Written {
  readonly index: number;
  readonly term: number;
  readonly text: string | Uint8Array;
  /** ChunkInfo of go-raftchunking. */
  readonly extensions?: Uint8Array;
}

/** Writes segments as raft-wal does. */
export class SegmentWriter {
  #bytes: Buffer = Buffer.alloc(32);
  #batchStart = 0;

  constructor(firstIndex: number, id: number) {
    this.#bytes.writeBigUInt64LE(0x58eb6b0dn, 0);
    for (const [i, value] of [firstIndex, id, 1].entries()) this.#bytes.writeBigUInt64LE(BigInt(value), 8 + 8 * i);
  }

  get length(): number {
    return this.#bytes.length;
  }

  /** Adds entries that are written together. */
  batch(...entries: readonly Written[]): this {
    for (const { index, term, text, extensions = [] } of entries) {
      const data = Buffer.from([
        ...[index, term, 0, text.length, ...Buffer.from(text)],
        ...[extensions.length, ...extensions],
      ]);
      this.#frame(1, data.length, data);
    }
    this.#frame(3, crc32c(this.#bytes.subarray(this.#batchStart)), Buffer.alloc(0));
    this.#batchStart = this.#bytes.length;
    return this;
  }

  /** The file, with some space for later entries. */
  file(spaceBytes = 64): Buffer {
    return Buffer.concat([this.#bytes, Buffer.alloc(spaceBytes)]);
  }

  #frame(type: number, value: number, data: Uint8Array): void {
    const frame = Buffer.alloc(8 + Math.ceil(data.length / 8) * 8);
    frame.writeUInt8(type, 0);
    frame.writeUInt32LE(value, 4);
    frame.set(data, 8);
    this.#bytes = Buffer.concat([this.#bytes, frame]);
  }
}

/** The name of a segment. */
export function segmentFile(firstIndex: number, id: number): string {
  return `${String(firstIndex).padStart(20, '0')}-${id.toString(16).padStart(16, '0')}.wal`;
}
