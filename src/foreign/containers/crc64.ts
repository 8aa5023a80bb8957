/** The 64-bit lookup table is split into two halves, because JavaScript's bitwise operators work on 32 bits. */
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
    let high = this.#high;
    let low = this.#low;
    for (let i = 0; i < bytes.length; i++) {
      const tableIndex = (low ^ (bytes[i] ?? 0)) & 0xff;
      low = ((low >>> 8) | (high << 24)) ^ (lowTable[tableIndex] ?? 0);
      high = (high >>> 8) ^ (highTable[tableIndex] ?? 0);
    }
    this.#high = high;
    this.#low = low;
  }

  get value(): bigint {
    return (BigInt(~this.#high >>> 0) << 32n) | BigInt(~this.#low >>> 0);
  }
}
