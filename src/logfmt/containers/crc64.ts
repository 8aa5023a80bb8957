/**
 * The number of entries in each lookup table. The table is split into upper and lower halves because JavaScript's
 * bitwise operators work on 32 bits.
 */
const TABLE_SIZE = 256;
const highTable = new Uint32Array(TABLE_SIZE);
const lowTable = new Uint32Array(TABLE_SIZE);
for (let byte = 0; byte < TABLE_SIZE; byte++) {
  let crc = BigInt(byte);
  for (let bit = 0; bit < 8; bit++) crc = crc & 1n ? (crc >> 1n) ^ 0xc96c5795d7870f42n : crc >> 1n;
  highTable[byte] = Number(crc >> 32n);
  lowTable[byte] = Number(crc & 0xffffffffn);
}

/** An incremental CRC-64 (ECMA-182, like Go's `crc64.ECMA`). */
export class Crc64 {
  #high = 0xffffffff;
  #low = 0xffffffff;

  update(bytes: Uint8Array): void {
    let upper = this.#high;
    let lower = this.#low;
    for (let i = 0; i < bytes.length; i++) {
      const at = (lower ^ (bytes[i] ?? 0)) & 0xff;
      lower = ((lower >>> 8) | (upper << 24)) ^ (lowTable[at] ?? 0);
      upper = (upper >>> 8) ^ (highTable[at] ?? 0);
    }
    this.#high = upper;
    this.#low = lower;
  }

  get value(): bigint {
    return (BigInt(~this.#high >>> 0) << 32n) | BigInt(~this.#low >>> 0);
  }
}
