import crc32cModule from 'crc-32/crc32c.js';

/** CRC-32C (Castagnoli) of some bytes, continued from the checksum of the bytes before them. */
export function crc32c(bytes: Uint8Array, before = 0): number {
  return crc32cModule.buf(bytes, before) >>> 0;
}
