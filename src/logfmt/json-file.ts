// Helpers for the small, checksummed JSON files in a data directory.

import { encodeUtf8, tryDecodeUtf8 } from '../lib/bytes.ts';
import { isRecord, type JsonObject, tryParseJson } from '../lib/json.ts';
import { SMALL_BODY_BYTES_MAX } from '../lib/limits.ts';
import { crc32 } from './crc.ts';
import { createDamagedResult, type Decoded } from './records.ts';

/** Encodes an object as indented JSON with a trailing newline, so that people can read the file. */
export function encodeJsonFile(content: JsonObject): Uint8Array {
  return encodeUtf8(`${JSON.stringify(content, null, 2)}\n`);
}

export function decodeJsonFile(bytes: Uint8Array): Decoded<JsonObject> {
  if (bytes.length > SMALL_BODY_BYTES_MAX) return createDamagedResult(`it is ${bytes.length} bytes long`);
  const text = tryDecodeUtf8(bytes);
  if (text === undefined) return createDamagedResult('it is not UTF-8 text');
  // The parser's own message would quote the damaged bytes, including newlines and control characters.
  const value = tryParseJson(text);
  if (value === undefined) return createDamagedResult('it is not JSON');
  return isRecord(value) ? { type: 'value', value } : createDamagedResult('it is not a JSON object');
}

export function encodeCheckedJson(content: object): Uint8Array {
  return encodeJsonFile({ ...content, checksum: computeJsonChecksum(content) });
}

/** Decodes what `encodeCheckedJson` wrote. The checksum vouches for the type. */
export function decodeCheckedJson<T>(bytes: Uint8Array): Decoded<T> {
  const decoded = decodeJsonFile(bytes);
  if (decoded.type !== 'value') return decoded;
  const { checksum, ...content } = decoded.value;
  if (checksum !== computeJsonChecksum(content)) return createDamagedResult('its checksum is wrong');
  return { type: 'value', value: content as T };
}

/** Computes the CRC-32 of the compact JSON, as eight hex digits. The result depends on key order. */
export function computeJsonChecksum(content: object): string {
  return crc32(encodeUtf8(JSON.stringify(content)))
    .toString(16)
    .padStart(8, '0');
}
