import { decodeUtf8, EMPTY_BYTES } from '../../lib/bytes.ts';

const WIRE_VARINT = 0;
const WIRE_64_BIT = 1;
const WIRE_BYTES = 2;
const WIRE_32_BIT = 5;

/**
 * Reads fields of a Protocol Buffers message (https://protobuf.dev/programming-guides/encoding/). It never throws: after
 * invalid bytes, `isGood` is false, and every value is 0 or empty.
 */
export class FieldReader {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #at: number;
  #wire = 0;
  isGood = true;
  /** The bytes end within a value. */
  isCut = false;

  constructor(bytes: Uint8Array, at = 0, end: number = bytes.length) {
    this.#bytes = bytes;
    this.#at = at;
    this.#end = end;
  }

  /** The offset of the next byte. */
  get at(): number {
    return this.#at;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#end;
  }

  /** The number of the next field; 0 at the end, or if the bytes are invalid. Read or skip its value before the next call. */
  next(): number {
    if (!this.isGood || this.#at === this.#end) return 0;
    const tag = this.#varint();
    this.#wire = tag & 7;
    const field = Math.floor(tag / 8);
    if (field === 0) this.isGood = false;
    return this.isGood ? field : 0;
  }

  /** Whether the value of the current field is an integer. */
  get isNumber(): boolean {
    return this.#wire === WIRE_VARINT;
  }

  /** An integer, exact up to 2^53. */
  number(): number {
    if (this.#wire !== WIRE_VARINT) this.isGood = false;
    return this.#varint();
  }

  uint64(): bigint {
    const start = this.#at;
    const rounded = this.number();
    if (rounded <= Number.MAX_SAFE_INTEGER) return BigInt(rounded);
    // Two halves that are exact take less time than many small steps.
    const middle = start + 5;
    return BigInt.asUintN(
      64,
      BigInt(this.#septets(middle, this.#at)) * 2n ** 35n + BigInt(this.#septets(start, middle)),
    );
  }

  /** The length of bytes that follow, and may go beyond the end. */
  length(): number {
    if (this.#wire !== WIRE_BYTES) this.isGood = false;
    return this.#varint();
  }

  /** A view, not a copy. */
  bytes(): Uint8Array {
    const start = this.#passBytes();
    return this.isGood ? this.#bytes.subarray(start, this.#at) : EMPTY_BYTES;
  }

  /** A reader of the message that follows: much faster than one of a view. */
  message(): FieldReader {
    const start = this.#passBytes();
    return new FieldReader(this.#bytes, start, this.#at);
  }

  /** Any value; undefined for the kinds of numbers that these logs do not use. */
  value(): bigint | Uint8Array | undefined {
    if (this.#wire === WIRE_VARINT) return this.uint64();
    if (this.#wire === WIRE_BYTES) return this.bytes();
    this.skip();
    return undefined;
  }

  skip(): void {
    if (this.#wire === WIRE_VARINT) this.#varint();
    else if (this.#wire === WIRE_BYTES) this.#passBytes();
    else if (this.#wire === WIRE_64_BIT) this.#at += 8;
    else if (this.#wire === WIRE_32_BIT) this.#at += 4;
    else this.isGood = false;
    if (this.#at > this.#end) this.isGood = false;
  }

  /** The lower 7 bits of each byte, the first one last. */
  #septets(from: number, to: number): number {
    let value = 0;
    for (let at = to - 1; at >= from; at--) value = value * 128 + ((this.#bytes[at] ?? 0) & 127);
    return value;
  }

  /** Goes behind the bytes that follow, and returns where they begin. */
  #passBytes(): number {
    const length = this.length();
    const start = this.#at;
    if (!this.isGood || length > this.#end - start) {
      this.isCut ||= this.isGood;
      this.isGood = false;
      return start;
    }
    this.#at = start + length;
    return start;
  }

  #varint(): number {
    let value = 0;
    let scale = 1;
    for (let length = 1; length <= 10 && this.#at < this.#end; length++) {
      const byte = this.#bytes[this.#at] ?? 0;
      this.#at++;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
      scale *= 128;
    }
    this.isCut ||= this.isGood && this.#at === this.#end;
    this.isGood = false;
    return 0;
  }
}

type Value = bigint | Uint8Array;

/** A decoded message. Fields that are missing are 0 or empty, as the format demands. */
export class Message {
  readonly #fields: ReadonlyMap<number, readonly Value[]>;

  private constructor(fields: ReadonlyMap<number, readonly Value[]>) {
    this.#fields = fields;
  }

  /** Undefined if the bytes are not a message. */
  static decode(bytes: Uint8Array): Message | undefined {
    const fields = new Map<number, Value[]>();
    const reader = new FieldReader(bytes);
    for (let field = reader.next(); field !== 0; field = reader.next()) {
      const values = fields.get(field) ?? [];
      fields.set(field, values);
      const value = reader.value();
      if (value !== undefined) values.push(value);
    }
    return reader.isGood ? new Message(fields) : undefined;
  }

  get fieldNumbers(): readonly number[] {
    return [...this.#fields.keys()];
  }

  has(field: number): boolean {
    return this.#fields.has(field);
  }

  /** All values of a field: numbers, and bytes that can be a text or a message. */
  values(field: number): readonly Value[] {
    return this.#fields.get(field) ?? [];
  }

  uint64(field: number): bigint {
    const value = this.#fields.get(field)?.at(-1);
    return typeof value === 'bigint' ? value : 0n;
  }

  bytes(field: number): Uint8Array {
    const value = this.#fields.get(field)?.at(-1);
    return value instanceof Uint8Array ? value : EMPTY_BYTES;
  }

  /** Invalid UTF-8 becomes U+FFFD. */
  text(field: number): string {
    return decodeUtf8(this.bytes(field));
  }

  /** Undefined if the field is missing or not a message. */
  message(field: number): Message | undefined {
    return this.has(field) ? Message.decode(this.bytes(field)) : undefined;
  }

  /** Those that are not messages are left out. */
  messages(field: number): readonly Message[] {
    return this.#all(field).flatMap((bytes) => Message.decode(bytes) ?? []);
  }

  texts(field: number): readonly string[] {
    return this.#all(field).map(decodeUtf8);
  }

  #all(field: number): readonly Uint8Array[] {
    return (this.#fields.get(field) ?? []).filter((value) => value instanceof Uint8Array);
  }
}
