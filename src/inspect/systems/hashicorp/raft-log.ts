import type { Position } from '../../../logfmt/frame.ts';

/** What every store of hashicorp/raft keeps of an entry (raft.Log). */
export interface RaftLog extends Position {
  readonly type: number;
  readonly data: Uint8Array;
  readonly extensions: Uint8Array;
  /** When the leader appended it; undefined if the program is too old to say so. */
  readonly timeMs: number | undefined;
}

/** From the year 1, where Go begins to count, to 1970. */
const UNIX_SECONDS = 62_135_596_800n;

/** The lengths of Go's binary form by its version: the newer one has the seconds of the time zone, too. */
const GO_TIME_BYTES: Readonly<Record<number, number>> = { 1: 15, 2: 16 };

/**
 * A time in Go's binary form, big-endian: version (a byte), seconds since the year 1 (int64), nanoseconds (int32), and the
 * time zone. Undefined for the zero value and for anything else.
 */
export function goTimeMs(bytes: Uint8Array): number | undefined {
  if (GO_TIME_BYTES[bytes[0] ?? 0] !== bytes.length) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const seconds = view.getBigInt64(1);
  return seconds === 0n ? undefined : unixMs(seconds - UNIX_SECONDS, view.getUint32(9));
}

/** A timestamp of MessagePack, with 4, 8 or 12 bytes. Undefined for Go's zero value and for anything else. */
export function timestampMs(bytes: Uint8Array): number | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length === 4) return unixMs(BigInt(view.getUint32(0)), 0);
  if (bytes.length === 12) return unixMs(view.getBigInt64(4), view.getUint32(0));
  if (bytes.length !== 8) return undefined;
  const packed = view.getBigUint64(0);
  return unixMs(packed & 0x3_ffff_ffffn, Number(packed >> 34n));
}

function unixMs(seconds: bigint, nanoseconds: number): number | undefined {
  return seconds === -UNIX_SECONDS ? undefined : Number(seconds) * 1_000 + Math.floor(nanoseconds / 1e6);
}
