/** Tables for the upper and the lower 32 bits, because JavaScript's integers end there. */
const TABLE_BYTES = 256;
const high = new Uint32Array(TABLE_BYTES);
const low = new Uint32Array(TABLE_BYTES);
for (let byte = 0; byte < TABLE_BYTES; byte++) {
  let crc = BigInt(byte);
  for (let bit = 0; bit < 8; bit++) crc = crc & 1n ? (crc >> 1n) ^ 0xc96c5795d7870f42n : crc >> 1n;
  high[byte] = Number(crc >> 32n);
  low[byte] = Number(crc & 0xffffffffn);
}

/** CRC-64 (ECMA-182, as Go's `crc64.ECMA`) of bytes that come in pieces. */
export class Crc64 {
  #high = 0xffffffff;
  #low = 0xffffffff;

  add(bytes: Uint8Array): void {
    let upper = this.#high;
    let lower = this.#low;
    for (let i = 0; i < bytes.length; i++) {
      const at = (lower ^ (bytes[i] ?? 0)) & 0xff;
      lower = ((lower >>> 8) | (upper << 24)) ^ (low[at] ?? 0);
      upper = (upper >>> 8) ^ (high[at] ?? 0);
    }
    this.#high = upper;
    this.#low = lower;
  }

  get value(): bigint {
    return (BigInt(~this.#high >>> 0) << 32n) | BigInt(~this.#low >>> 0);
  }
}
