// What every log store of hashicorp/raft (raft-boltdb, raft-wal) holds: entries, and the term and vote.

import type { LogMetadata } from '../../inspect/model/metadata.ts';
import { decodeUtf8 } from '../../lib/bytes.ts';
import type { Position } from '../../logfmt/frame.ts';

/** An entry as hashicorp/raft stores it (`raft.Log`). */
export interface HashicorpEntry extends Position {
  /** hashicorp/raft's `LogType`, such as 0 for a command and 5 for a configuration. */
  readonly type: number;
  readonly data: Uint8Array;
  readonly extensions: Uint8Array;
  /** When the leader appended the entry; undefined if its version of hashicorp/raft did not record the time. */
  readonly timeMs: number | undefined;
}

/** The seconds from Go's epoch, the year 1, to 1970. */
const UNIX_EPOCH_SECONDS = 62_135_596_800n;

/** The length of Go's binary time by format version. Version 2 adds the seconds of the time zone offset. */
const GO_TIME_BYTES_BY_VERSION: Readonly<Record<number, number>> = { 1: 15, 2: 16 };

/** The content of hashicorp/raft's stable store: a server's term and vote, under the library's key names. */
export type StableStoreValues = ReadonlyMap<string, Uint8Array>;

/**
 * Decodes Go's big-endian binary time: version (one byte), seconds since the year 1 (int64), nanoseconds (int32) and
 * time zone. Returns undefined for the zero time and for invalid bytes.
 */
export function decodeGoTimeMs(bytes: Uint8Array): number | undefined {
  if (GO_TIME_BYTES_BY_VERSION[bytes[0] ?? 0] !== bytes.length) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const seconds = view.getBigInt64(1);
  return seconds === 0n ? undefined : toUnixMs(seconds - UNIX_EPOCH_SECONDS, view.getUint32(9));
}

/** Decodes a MessagePack timestamp of 4, 8 or 12 bytes. Returns undefined for Go's zero time and for invalid bytes. */
export function decodeMsgpackTimeMs(bytes: Uint8Array): number | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  if (bytes.length === 4) return toUnixMs(BigInt(view.getUint32(0)), 0);
  if (bytes.length === 12) return toUnixMs(view.getBigInt64(4), view.getUint32(0));
  if (bytes.length !== 8) return undefined;
  const packed = view.getBigUint64(0);
  return toUnixMs(packed & 0x3_ffff_ffffn, Number(packed >> 34n));
}

function toUnixMs(seconds: bigint, nanoseconds: number): number | undefined {
  return seconds === -UNIX_EPOCH_SECONDS ? undefined : Number(seconds) * 1_000 + Math.floor(nanoseconds / 1e6);
}

/** Returns the term, the vote in that term, and the mark that Vault sets when it is removed from its cluster. */
export function decodeStableStore(
  values: StableStoreValues,
  decodeNumber: (bytes: Uint8Array) => bigint | undefined,
): LogMetadata {
  const getNumber = (name: string) => decodeNumber(values.get(name) ?? new Uint8Array()) ?? 0n;
  const term = getNumber('CurrentTerm');
  const vote = values.get('LastVoteCand');
  const hasVoted = vote !== undefined && getNumber('LastVoteTerm') === term;
  return { term, votedFor: hasVoted ? decodeUtf8(vote) : undefined, removed: getNumber('removed') === 1n };
}
