import { decodeUtf8, EMPTY_BYTES } from '../../lib/bytes.ts';

/** A decoded MessagePack value. Strings decode to bytes too: hashicorp/go-msgpack writes both as the old raw type. */
export type MsgpackValue = null | boolean | number | bigint | Uint8Array | readonly MsgpackValue[] | MsgpackMap;
export type MsgpackMap = ReadonlyMap<string, MsgpackValue>;

const DEPTH_MAX = 32;

/** Decodes the value at the start of `bytes` (https://github.com/msgpack/msgpack); undefined if it is invalid. */
export function decodeMsgpack(bytes: Uint8Array): MsgpackValue | undefined {
  return decodeMsgpackWithLength(bytes)?.value;
}

/** Like `decodeMsgpack`, but also returns the encoded length. */
export function decodeMsgpackWithLength(
  bytes: Uint8Array,
): { readonly value: MsgpackValue; readonly length: number } | undefined {
  const reader = new MsgpackReader(bytes);
  const value = reader.readValue(0);
  return reader.isValid ? { value, length: reader.offset } : undefined;
}

/** Returns the encoded length of the value at the start of `bytes`, or a lower bound if the value is truncated. */
export function measureMsgpack(bytes: Uint8Array): number {
  const reader = new MsgpackReader(bytes, { isMeasuring: true });
  reader.readValue(0);
  return reader.isValid ? reader.offset : Math.max(reader.neededBytes, reader.offset);
}

export function isMsgpackMap(value: MsgpackValue | undefined): value is MsgpackMap {
  return value instanceof Map;
}

class MsgpackReader {
  offset = 0;
  isValid = true;
  /** If the input is truncated, how long it would have to be for the failed read to succeed. */
  neededBytes = 0;
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  /** If set, maps and strings come back empty, which saves most of the time. */
  readonly #isMeasuring: boolean;

  constructor(bytes: Uint8Array, { isMeasuring = false } = {}) {
    this.#isMeasuring = isMeasuring;
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  readValue(depth: number): MsgpackValue {
    const type = this.#readUint(1);
    if (!this.isValid || depth > DEPTH_MAX) return this.#fail();
    // In order: positive fixint, fixmap, fixarray, fixstr and negative fixint.
    if (type < 0x80) return type;
    if (type < 0x90) return this.#readMap(type & 0x0f, depth);
    if (type < 0xa0) return this.#readArray(type & 0x0f, depth);
    if (type < 0xc0) return this.#readBytes(type & 0x1f);
    if (type >= 0xe0) return type - 0x100;
    switch (type) {
      case 0xc0:
        return null;
      case 0xc2:
      case 0xc3:
        return type === 0xc3;
      case 0xc4:
      case 0xd9:
        return this.#readBytes(this.#readUint(1));
      case 0xc5:
      case 0xda:
        return this.#readBytes(this.#readUint(2));
      case 0xc6:
      case 0xdb:
        return this.#readBytes(this.#readUint(4));
      // ext 8, 16 and 32: the bytes include the extension's type byte, hence the + 1.
      case 0xc7:
        return this.#readBytes(this.#readUint(1) + 1);
      case 0xc8:
        return this.#readBytes(this.#readUint(2) + 1);
      case 0xc9:
        return this.#readBytes(this.#readUint(4) + 1);
      case 0xca:
        return this.#readNumber(4, (offset) => this.#view.getFloat32(offset));
      case 0xcb:
        return this.#readNumber(8, (offset) => this.#view.getFloat64(offset));
      case 0xcc:
        return this.#readUint(1);
      case 0xcd:
        return this.#readUint(2);
      case 0xce:
        return this.#readUint(4);
      case 0xcf:
        return this.#readNumber(8, (offset) => toNumberIfSafe(this.#view.getBigUint64(offset)));
      case 0xd0:
        return this.#readNumber(1, (offset) => this.#view.getInt8(offset));
      case 0xd1:
        return this.#readNumber(2, (offset) => this.#view.getInt16(offset));
      case 0xd2:
        return this.#readNumber(4, (offset) => this.#view.getInt32(offset));
      case 0xd3:
        return this.#readNumber(8, (offset) => toNumberIfSafe(this.#view.getBigInt64(offset)));
      case 0xd4:
      case 0xd5:
      case 0xd6:
      case 0xd7:
      case 0xd8:
        // A fixext value: one type byte and 1 to 16 data bytes.
        return this.#readBytes(1 + 2 ** (type - 0xd4));
      case 0xdc:
        return this.#readArray(this.#readUint(2), depth);
      case 0xdd:
        return this.#readArray(this.#readUint(4), depth);
      case 0xde:
        return this.#readMap(this.#readUint(2), depth);
      case 0xdf:
        return this.#readMap(this.#readUint(4), depth);
      default:
        return this.#fail();
    }
  }

  #readMap(length: number, depth: number): MsgpackValue {
    const fields = new Map<string, MsgpackValue>();
    for (let i = 0; i < length && this.isValid; i++) {
      const key = this.readValue(depth + 1);
      const value = this.readValue(depth + 1);
      if (!this.#isMeasuring) fields.set(formatMapKey(key), value);
    }
    return fields;
  }

  #readArray(length: number, depth: number): MsgpackValue {
    const items: MsgpackValue[] = [];
    for (let i = 0; i < length && this.isValid; i++) items.push(this.readValue(depth + 1));
    return items;
  }

  #readBytes(length: number): MsgpackValue {
    const start = this.#advance(length);
    return this.#isMeasuring ? EMPTY_BYTES : this.#bytes.subarray(start, start + length);
  }

  #readUint(length: 1 | 2 | 4): number {
    const start = this.#advance(length);
    let value = 0;
    for (let offset = start; offset < start + length; offset++) value = value * 256 + (this.#bytes[offset] ?? 0);
    return value;
  }

  #readNumber(length: number, read: (offset: number) => number | bigint): MsgpackValue {
    const start = this.#advance(length);
    return this.isValid ? read(start) : null;
  }

  /** Consumes `length` bytes and returns their offset. Returns the end offset if the input is invalid or too short. */
  #advance(length: number): number {
    const start = this.offset;
    if (length > this.#bytes.length - start) {
      this.isValid = false;
      this.neededBytes = Math.max(this.neededBytes, start + length);
    } else this.offset += length;
    return this.isValid ? start : this.#bytes.length;
  }

  #fail(): MsgpackValue {
    this.isValid = false;
    return null;
  }
}

/** Go writes a struct that is the key of a map as a map. Such a key becomes JSON, so that keys stay distinct. */
function formatMapKey(key: MsgpackValue): string {
  if (key instanceof Uint8Array) return decodeUtf8(key);
  if (!isMsgpackMap(key)) return String(key);
  return JSON.stringify(
    Object.fromEntries([...key].map(([name, value]) => [name, isMsgpackMap(value) ? '' : formatMapKey(value)])),
  );
}

function toNumberIfSafe(value: bigint): number | bigint {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}
