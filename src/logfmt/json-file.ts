import { encodeUtf8, tryDecodeUtf8 } from '../lib/bytes.ts';
import { getErrorMessage } from '../lib/errors.ts';
import { isRecord, type JsonObject } from '../lib/json.ts';
import { SMALL_BODY_BYTES_MAX } from '../lib/limits.ts';
import { crc32 } from './crc.ts';
import { type Decoded, damaged } from './records.ts';

/** Indented JSON with a line feed, so that people can read the file. */
export function encodeJsonFile(content: JsonObject): Uint8Array {
  return encodeUtf8(`${JSON.stringify(content, null, 2)}\n`);
}

/** Reads a file that has to be a JSON object. */
export function decodeJsonFile(bytes: Uint8Array): Decoded<JsonObject> {
  if (bytes.length > SMALL_BODY_BYTES_MAX) return damaged(`it is ${bytes.length} bytes long`);
  const text = tryDecodeUtf8(bytes);
  if (text === undefined) return damaged('it is not UTF-8 text');
  try {
    const value: unknown = JSON.parse(text);
    return isRecord(value) ? { type: 'value', value } : damaged('it is not a JSON object');
  } catch (error) {
    return damaged(`it is not JSON: ${getErrorMessage(error)}`);
  }
}

/** CRC-32 of the compact JSON, as eight hexadecimal digits. The order of the keys matters. */
export function jsonChecksum(content: object): string {
  return crc32(encodeUtf8(JSON.stringify(content)))
    .toString(16)
    .padStart(8, '0');
}
