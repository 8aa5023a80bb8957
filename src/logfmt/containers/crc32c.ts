import crc32cModule from 'crc-32/crc32c.js';

/** Computes the CRC-32C (Castagnoli) of `bytes`, continuing from the checksum of the preceding data. */
export function crc32c(bytes: Uint8Array, previousCrc = 0): number {
  return crc32cModule.buf(bytes, previousCrc) >>> 0;
}
