import { crc32 } from '../../logfmt/crc.ts';

/** How many leading bytes of a value are retained if the caller does not want its key. */
const RETAINED_PREFIX_BYTES = 64;

/**
 * Returns a copy of a value, because log bytes are views of large buffers. A long value that is not wanted shrinks to
 * a fingerprint (prefix, length and CRC), which is enough for comparisons.
 */
export function copyOrFingerprint(value: Uint8Array, isWanted: boolean): Uint8Array {
  if (value.length <= RETAINED_PREFIX_BYTES || isWanted) return value.slice();
  const fingerprint = Buffer.allocUnsafe(RETAINED_PREFIX_BYTES + 8);
  fingerprint.set(value.subarray(0, RETAINED_PREFIX_BYTES));
  fingerprint.writeUInt32BE(value.length, RETAINED_PREFIX_BYTES);
  fingerprint.writeUInt32BE(crc32(value), RETAINED_PREFIX_BYTES + 4);
  return fingerprint;
}
