import { decodeGoTimeMs, type HashicorpEntry } from '../raft-log.ts';

/** Decodes a raft-wal entry, which ends with a time in Go's binary form. Returns undefined if it is malformed. */
export function decodeRaftWalEntry(bytes: Uint8Array): HashicorpEntry | undefined {
  let offset = 0;
  let isValid = true;
  const readVarint = () => {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = bytes[offset++] ?? 0;
      value |= BigInt(byte & 127) << shift;
      if (byte < 128) return value;
    }
    isValid = false;
    return value;
  };
  const readBytes = () => {
    const length = Number(readVarint());
    const start = offset;
    offset += length;
    return bytes.subarray(start, offset);
  };
  const [index, term, type] = [readVarint(), readVarint(), Number(readVarint())];
  const [data, extensions] = [readBytes(), readBytes()];
  if (!isValid || offset > bytes.length || index === 0n) return undefined;
  return { index, term, type, data, extensions, timeMs: decodeGoTimeMs(bytes.subarray(offset)) };
}
