import { concatBytes, setUint32 } from '../../../src/lib/bytes.ts';
import { crc32c } from '../../../src/logfmt/crc.ts';

const TYPES = { metadata: 1, entry: 2, state: 3, crc: 4, snapshot: 5 } as const;

/** A member in the database of the fixture `kubernetes`. */
export const KUBERNETES_MEMBER_ID = 0xbc1f94b7f713fbd3n;

/** Writes files of etcd's log: wal/encoder.go and wal.go. */
export class WalWriter {
  #crc = 0;
  #records: Uint8Array[] = [];

  /** Begins a file. The next one continues its checksums. */
  begin(memberId = 0x1234n): this {
    this.#records = [];
    this.#write('crc');
    return this.#write('metadata', message(memberId, 0x5678n));
  }

  /** An entry with a put, whose value has this many bytes. */
  put(index: number, term: number, valueBytes = 10): this {
    const value = new Uint8Array(valueBytes).fill(0x76);
    const request = field(4, concatBytes([field(1, Buffer.from(`k${index}`)), field(2, value)]));
    return this.entry(index, term, request);
  }

  entry(index: number, term: number, command: Uint8Array): this {
    return this.#write('entry', concatBytes([message(0n, BigInt(term), BigInt(index)), field(4, command)]));
  }

  addMember(index: number, term: number, id: bigint): this {
    return this.#write('entry', concatBytes([message(1n, BigInt(term), BigInt(index)), field(4, message(1n, 0n, id))]));
  }

  removeMember(index: number, term: number, id: bigint): this {
    return this.#write('entry', concatBytes([message(1n, BigInt(term), BigInt(index)), field(4, message(1n, 1n, id))]));
  }

  state(term: number, commit: number): this {
    return this.#write('state', message(BigInt(term), 0n, BigInt(commit)));
  }

  snapshot(index: number, term: number): this {
    return this.#write('snapshot', message(BigInt(index), BigInt(term)));
  }

  /** The offset of the next record. */
  get bytes(): number {
    return this.#records.reduce((sum, { length }) => sum + length, 0);
  }

  /** The file, with room for more records. */
  file(roomBytes = 4096): Uint8Array {
    return concatBytes([...this.#records, new Uint8Array(roomBytes)]);
  }

  #write(type: keyof typeof TYPES, data?: Uint8Array): this {
    if (data !== undefined) this.#crc = crc32c(data, this.#crc);
    const head = message(BigInt(TYPES[type]), BigInt(this.#crc));
    const record = data === undefined ? head : concatBytes([head, field(3, data)]);
    const padding = (8 - (record.length % 8)) % 8;
    const bytes = new Uint8Array(8 + record.length + padding);
    setUint32(bytes, 0, record.length);
    if (padding > 0) bytes[7] = 0x80 + padding;
    bytes.set(record, 8);
    this.#records.push(bytes);
    return this;
  }
}

/** A message of numbers: the fields 1, 2 and so on. */
export function message(...values: readonly bigint[]): Uint8Array {
  return concatBytes(values.flatMap((value, i) => [varint(BigInt((i + 1) * 8)), varint(value)]));
}

/** A field of bytes. */
export function field(number: number, bytes: Uint8Array): Uint8Array {
  return concatBytes([varint(BigInt(number * 8 + 2)), varint(BigInt(bytes.length)), bytes]);
}

function varint(value: bigint): Uint8Array {
  const bytes: number[] = [];
  let rest = value;
  while (rest > 127n) {
    bytes.push(Number(rest & 127n) | 128);
    rest >>= 7n;
  }
  return Uint8Array.from([...bytes, Number(rest)]);
}
