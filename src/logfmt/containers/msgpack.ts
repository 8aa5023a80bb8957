import { decodeUtf8 } from '../../lib/bytes.ts';

/** A decoded value. Texts and bytes are the same here: hashicorp/go-msgpack writes both in the old format. */
export type Value = null | boolean | number | bigint | Uint8Array | readonly Value[] | Fields;
export type Fields = ReadonlyMap<string, Value>;

const DEPTH_MAX = 32;

/** Decodes a value in MessagePack (https://github.com/msgpack/msgpack); undefined if the bytes do not begin with one. */
export function decodeMsgpack(bytes: Uint8Array): Value | undefined {
  return firstMsgpack(bytes)?.value;
}

/** The value at the start of some bytes, with its length; undefined if they do not begin with a whole one. */
export function firstMsgpack(
  bytes: Uint8Array,
): { readonly value: Value; readonly length: number } | undefined {
  const reader = new Reader(bytes);
  const value = reader.value(0);
  return reader.isGood ? { value, length: reader.at } : undefined;
}

/** The length of the value at the start of some bytes. If it goes beyond them, this is the length that is known so far. */
export function msgpackBytes(bytes: Uint8Array): number {
  const reader = new Reader(bytes);
  reader.value(0);
  return reader.isGood ? reader.at : Math.max(reader.wanted, reader.at);
}

export function isFields(value: Value | undefined): value is Fields {
  return value instanceof Map;
}

class Reader {
  at = 0;
  isGood = true;
  /** The end of a value that goes beyond the bytes. */
  wanted = 0;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  value(depth: number): Value {
    const type = this.#uint(1);
    if (!this.isGood || depth > DEPTH_MAX) return this.#fail();
    if (type < 0x80) return type;
    if (type < 0x90) return this.#map(type & 0x0f, depth);
    if (type < 0xa0) return this.#list(type & 0x0f, depth);
    if (type < 0xc0) return this.#raw(type & 0x1f);
    if (type >= 0xe0) return type - 0x100;
    switch (type) {
      case 0xc0:
        return null;
      case 0xc2:
      case 0xc3:
        return type === 0xc3;
      case 0xc4:
      case 0xd9:
        return this.#raw(this.#uint(1));
      case 0xc5:
      case 0xda:
        return this.#raw(this.#uint(2));
      case 0xc6:
      case 0xdb:
        return this.#raw(this.#uint(4));
      case 0xc7:
        return this.#raw(this.#uint(1) + 1);
      case 0xc8:
        return this.#raw(this.#uint(2) + 1);
      case 0xc9:
        return this.#raw(this.#uint(4) + 1);
      case 0xca:
        return this.#number(4, (at) => this.#view.getFloat32(at));
      case 0xcb:
        return this.#number(8, (at) => this.#view.getFloat64(at));
      case 0xcc:
        return this.#uint(1);
      case 0xcd:
        return this.#uint(2);
      case 0xce:
        return this.#uint(4);
      case 0xcf:
        return this.#number(8, (at) => smallest(this.#view.getBigUint64(at)));
      case 0xd0:
        return this.#number(1, (at) => this.#view.getInt8(at));
      case 0xd1:
        return this.#number(2, (at) => this.#view.getInt16(at));
      case 0xd2:
        return this.#number(4, (at) => this.#view.getInt32(at));
      case 0xd3:
        return this.#number(8, (at) => smallest(this.#view.getBigInt64(at)));
      case 0xd4:
      case 0xd5:
      case 0xd6:
      case 0xd7:
      case 0xd8:
        // An extension: its type and 1 to 16 bytes.
        return this.#raw(1 + 2 ** (type - 0xd4));
      case 0xdc:
        return this.#list(this.#uint(2), depth);
      case 0xdd:
        return this.#list(this.#uint(4), depth);
      case 0xde:
        return this.#map(this.#uint(2), depth);
      case 0xdf:
        return this.#map(this.#uint(4), depth);
      default:
        return this.#fail();
    }
  }

  #map(length: number, depth: number): Value {
    const fields = new Map<string, Value>();
    for (let i = 0; i < length && this.isGood; i++) {
      const key = this.value(depth + 1);
      fields.set(key instanceof Uint8Array ? decodeUtf8(key) : String(key), this.value(depth + 1));
    }
    return fields;
  }

  #list(length: number, depth: number): Value {
    const items: Value[] = [];
    for (let i = 0; i < length && this.isGood; i++) items.push(this.value(depth + 1));
    return items;
  }

  #raw(length: number): Value {
    const start = this.#advance(length);
    return this.#bytes.subarray(start, start + length);
  }

  #uint(length: 1 | 2 | 4): number {
    const start = this.#advance(length);
    let value = 0;
    for (let at = start; at < start + length; at++) value = value * 256 + (this.#bytes[at] ?? 0);
    return value;
  }

  #number(length: number, read: (at: number) => number | bigint): Value {
    const start = this.#advance(length);
    return this.isGood ? read(start) : null;
  }

  /** Skips some bytes and returns where they begin. */
  #advance(length: number): number {
    const start = this.at;
    if (length > this.#bytes.length - start) {
      this.isGood = false;
      this.wanted = Math.max(this.wanted, start + length);
    } else this.at += length;
    return this.isGood ? start : this.#bytes.length;
  }

  #fail(): Value {
    this.isGood = false;
    return null;
  }
}

function smallest(value: bigint): number | bigint {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}
