import { goTimeMs, type RaftLog } from '../raft-log.ts';

/**
 * Decodes an entry of raft-wal: index, term and type as varints, data and extensions with their lengths before them, and a
 * time in Go's binary form. Undefined if the bytes are anything else.
 */
export function logIn(bytes: Uint8Array): RaftLog | undefined {
  let at = 0;
  let isGood = true;
  const uint64 = () => {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const byte = bytes[at++] ?? 0;
      value |= BigInt(byte & 127) << shift;
      if (byte < 128) return value;
    }
    isGood = false;
    return value;
  };
  const part = () => {
    const length = Number(uint64());
    const start = at;
    at += length;
    return bytes.subarray(start, at);
  };
  const [index, term, type] = [uint64(), uint64(), Number(uint64())];
  const [data, extensions] = [part(), part()];
  if (!isGood || at > bytes.length || index === 0n) return undefined;
  return { index, term, type, data, extensions, timeMs: goTimeMs(bytes.subarray(at)) };
}
