import { crc32 } from '../../logfmt/crc.ts';

/** Longer values of keys that nobody asks for are not kept. */
const SHORT_VALUE_BYTES = 64;

/** A copy of a value, because the bytes of a log are views of large pieces. If it is not wanted, enough to compare it with others. */
export function keptValue(value: Uint8Array, isWanted: boolean): Uint8Array {
  if (value.length <= SHORT_VALUE_BYTES || isWanted) return value.slice();
  const digest = Buffer.allocUnsafe(SHORT_VALUE_BYTES + 8);
  digest.set(value.subarray(0, SHORT_VALUE_BYTES));
  digest.writeUInt32BE(value.length, SHORT_VALUE_BYTES);
  digest.writeUInt32BE(crc32(value), SHORT_VALUE_BYTES + 4);
  return digest;
}
