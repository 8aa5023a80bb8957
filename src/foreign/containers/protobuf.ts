// Decodes Protocol Buffers (https://protobuf.dev/programming-guides/encoding/) without a schema. `FieldReader` is a
// fast cursor over the fields, and `ProtoMessage` gives access by field number. Each system names its numbers in a
// `messages.ts`.

import { decodeUtf8, EMPTY_BYTES } from '../../lib/bytes.ts';

const WIRE_VARINT = 0;
const WIRE_64_BIT = 1;
const WIRE_BYTES = 2;
const WIRE_32_BIT = 5;

/** Reads a message field by field. Never throws: after invalid input, `isValid` is false and values are 0 or empty. */
export class FieldReader {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #offset: number;
  #wireType = 0;
  isValid = true;
  /** Whether the input ended in the middle of a value. */
  isTruncated = false;

  constructor(bytes: Uint8Array, offset = 0, end: number = bytes.length) {
    this.#bytes = bytes;
    this.#offset = offset;
    this.#end = end;
  }

  get offset(): number {
    return this.#offset;
  }

  get isAtEnd(): boolean {
    return this.#offset === this.#end;
  }

  /** Returns 0 at the end or on invalid input. Read or skip the field's value before the next call. */
  readFieldNumber(): number {
    if (!this.isValid || this.#offset === this.#end) return 0;
    const tag = this.#readVarint();
    this.#wireType = tag & 7;
    const field = Math.floor(tag / 8);
    if (field === 0) this.isValid = false;
    return this.isValid ? field : 0;
  }

  get isVarint(): boolean {
    return this.#wireType === WIRE_VARINT;
  }

  /** Reads a varint as a number. Values above 2^53 lose precision. */
  readNumber(): number {
    if (this.#wireType !== WIRE_VARINT) this.isValid = false;
    return this.#readVarint();
  }

  readUint64(): bigint {
    const start = this.#offset;
    const approximateValue = this.readNumber();
    if (approximateValue <= Number.MAX_SAFE_INTEGER) return BigInt(approximateValue);
    // Decode the low 35 bits (5 bytes) and the rest as two exact numbers. That is faster than BigInt math per byte.
    const middle = start + 5;
    return BigInt.asUintN(
      64,
      BigInt(this.#decodeVarintRange(middle, this.#offset)) * 2n ** 35n +
        BigInt(this.#decodeVarintRange(start, middle)),
    );
  }

  /** Reads the length prefix of a length-delimited field. The length may exceed the remaining input. */
  readLength(): number {
    if (this.#wireType !== WIRE_BYTES) this.isValid = false;
    return this.#readVarint();
  }

  /** Reads a length-delimited field. The result is a view, not a copy. */
  readBytes(): Uint8Array {
    const start = this.#skipBytes();
    return this.isValid ? this.#bytes.subarray(start, this.#offset) : EMPTY_BYTES;
  }

  /** Returns a reader for a nested message. This is much faster than constructing one from `readBytes()`. */
  readMessage(): FieldReader {
    const start = this.#skipBytes();
    return new FieldReader(this.#bytes, start, this.#offset);
  }

  /** Reads a varint or bytes. Skips a fixed-width number and returns undefined, because no supported log uses one. */
  readValue(): bigint | Uint8Array | undefined {
    if (this.#wireType === WIRE_VARINT) return this.readUint64();
    if (this.#wireType === WIRE_BYTES) return this.readBytes();
    this.skip();
    return undefined;
  }

  skip(): void {
    if (this.#wireType === WIRE_VARINT) this.#readVarint();
    else if (this.#wireType === WIRE_BYTES) this.#skipBytes();
    else if (this.#wireType === WIRE_64_BIT) this.#offset += 8;
    else if (this.#wireType === WIRE_32_BIT) this.#offset += 4;
    else this.isValid = false;
    if (this.#offset > this.#end) this.isValid = false;
  }

  /** Combines the low 7 bits of each byte in the range, least significant byte first. */
  #decodeVarintRange(start: number, end: number): number {
    let value = 0;
    for (let offset = end - 1; offset >= start; offset--) value = value * 128 + ((this.#bytes[offset] ?? 0) & 127);
    return value;
  }

  /** Skips a length-delimited value and returns the offset at which its content starts. */
  #skipBytes(): number {
    const length = this.readLength();
    const start = this.#offset;
    if (!this.isValid || length > this.#end - start) {
      this.isTruncated ||= this.isValid;
      this.isValid = false;
      return start;
    }
    this.#offset = start + length;
    return start;
  }

  #readVarint(): number {
    let value = 0;
    let scale = 1;
    for (let length = 1; length <= 10 && this.#offset < this.#end; length++) {
      const byte = this.#bytes[this.#offset] ?? 0;
      this.#offset++;
      value += (byte & 127) * scale;
      if (byte < 128) return value;
      scale *= 128;
    }
    this.isTruncated ||= this.isValid && this.#offset === this.#end;
    this.isValid = false;
    return 0;
  }
}

type FieldValue = bigint | Uint8Array;

/** A decoded message, accessed by field number. Missing fields read as 0 or empty, as the format specifies. */
export class ProtoMessage {
  readonly #fields: ReadonlyMap<number, readonly FieldValue[]>;

  private constructor(fields: ReadonlyMap<number, readonly FieldValue[]>) {
    this.#fields = fields;
  }

  static decode(bytes: Uint8Array): ProtoMessage | undefined {
    const fields = new Map<number, FieldValue[]>();
    const reader = new FieldReader(bytes);
    for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
      const values = fields.getOrInsert(field, []);
      const value = reader.readValue();
      if (value !== undefined) values.push(value);
    }
    return reader.isValid ? new ProtoMessage(fields) : undefined;
  }

  get fieldNumbers(): readonly number[] {
    return [...this.#fields.keys()];
  }

  has(field: number): boolean {
    return this.#fields.has(field);
  }

  /** Returns all values of a field: integers, or bytes that may hold a string or a nested message. */
  getValues(field: number): readonly FieldValue[] {
    return this.#fields.get(field) ?? [];
  }

  getUint64(field: number): bigint {
    const value = this.#fields.get(field)?.at(-1);
    return typeof value === 'bigint' ? value : 0n;
  }

  getBytes(field: number): Uint8Array {
    const value = this.#fields.get(field)?.at(-1);
    return value instanceof Uint8Array ? value : EMPTY_BYTES;
  }

  /** Returns a string field. Invalid UTF-8 becomes U+FFFD. */
  getString(field: number): string {
    return decodeUtf8(this.getBytes(field));
  }

  /** Returns a nested message, or undefined if the field is missing or cannot be decoded. */
  getMessage(field: number): ProtoMessage | undefined {
    return this.has(field) ? ProtoMessage.decode(this.getBytes(field)) : undefined;
  }

  /** Returns a repeated message field, without the values that cannot be decoded. */
  getMessages(field: number): readonly ProtoMessage[] {
    return this.#getRepeatedBytes(field).flatMap((bytes) => ProtoMessage.decode(bytes) ?? []);
  }

  getStrings(field: number): readonly string[] {
    return this.#getRepeatedBytes(field).map(decodeUtf8);
  }

  #getRepeatedBytes(field: number): readonly Uint8Array[] {
    return (this.#fields.get(field) ?? []).filter((value) => value instanceof Uint8Array);
  }
}
