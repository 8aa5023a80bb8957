import { assert } from '../lib/assert.ts';
import { allocateUnsafe, getUint32, getUint64, setUint32, setUint64 } from '../lib/bytes.ts';
import { FRAME_COMMAND_BYTES_MAX } from '../lib/limits.ts';
import { logIndex, term } from '../raft/model/brands.ts';
import type { Entry } from '../raft/model/entry.ts';
import { crc32 } from './crc.ts';

/**
 * The size of a frame header. A frame is the on-disk record of one log entry, little-endian, in the format of
 * peterbourgon/raft:
 *
 * | bytes  | field   |                                          |
 * |--------|---------|------------------------------------------|
 * | 0..4   | CRC     | CRC-32 (IEEE) of the rest of the frame   |
 * | 4..12  | TERM    | uint64, at least 1                       |
 * | 12..20 | INDEX   | uint64, at least 1                       |
 * | 20..24 | SIZE    | uint32, length of COMMAND                |
 * | 24..   | COMMAND | SIZE bytes, at least 1                   |
 */
export const FRAME_HEADER_BYTES = 24;

export const FRAME_FIELD_OFFSETS = { crc: 0, term: 4, index: 12, size: 20, command: 24 } as const;

/** The largest valid frame. A header that declares more is damaged. */
export const FRAME_BYTES_MAX: number = FRAME_HEADER_BYTES + FRAME_COMMAND_BYTES_MAX;

/** The smallest valid frame: a header and a one-byte command. */
export const FRAME_BYTES_MIN: number = FRAME_HEADER_BYTES + 1;

const UINT64_MAX = 2n ** 64n - 1n;

export interface Position {
  readonly index: bigint;
  readonly term: bigint;
}

/** A decoded frame whose term and index are bigints, so that any uint64 is exact. */
export interface RawFrame {
  /** Bytes from the start of the file. */
  readonly offset: number;
  readonly term: bigint;
  readonly index: bigint;
  readonly command: Uint8Array;
}

/** The fields of a frame header, not verified by its checksum. */
export interface FrameHeader extends Position {
  readonly crc: number;
  /** The length of the command in bytes. */
  readonly size: number;
}

export type DecodedFrame =
  /** A valid frame and its length including the header. The command is a view of the input. */
  | { readonly type: 'frame'; readonly frame: RawFrame; readonly frameBytes: number }
  /** The input ends inside the frame. At least `missingBytes` more are needed. */
  | { readonly type: 'incomplete'; readonly missingBytes: number }
  | { readonly type: 'damaged'; readonly detail: string };

export interface DecodedEntries {
  readonly entries: readonly Entry[];
  /** The total length of the decoded frames. */
  readonly decodedBytes: number;
  /** Why decoding stopped: at the end of the input, inside a frame, or at a damaged frame. */
  readonly stopReason: 'complete' | 'incomplete' | 'damaged';
}

export function getFrameBytes(entry: Pick<Entry, 'command'>): number {
  return FRAME_HEADER_BYTES + entry.command.length;
}

export function encodeFrame(entry: Entry): Uint8Array {
  return encodeFrames([entry]);
}

export function encodeFrames(
  entries: readonly Entry[],
  allocate = (length: number): Uint8Array => new Uint8Array(length),
): Uint8Array {
  let length = 0;
  for (const entry of entries) length += getFrameBytes(entry);
  const bytes = allocate(length);
  let bufferOffset = 0;
  for (const entry of entries) {
    assert(Number.isSafeInteger(entry.term) && entry.term >= 1, 'Not the term of an entry:', entry.term);
    assert(Number.isSafeInteger(entry.index) && entry.index >= 1, 'Not the index of an entry:', entry.index);
    setUint64(bytes, bufferOffset + FRAME_FIELD_OFFSETS.term, entry.term);
    setUint64(bytes, bufferOffset + FRAME_FIELD_OFFSETS.index, entry.index);
    bufferOffset = finishFrame(bytes, bufferOffset, entry.command);
  }
  return bytes;
}

/** Like `encodeFrame`, but the term and the index can be any uint64. */
export function encodeRawFrame(frame: Omit<RawFrame, 'offset'>): Uint8Array {
  assert(frame.term >= 1n && frame.term <= UINT64_MAX, `The term must be a positive uint64, not ${frame.term}`);
  assert(frame.index >= 1n && frame.index <= UINT64_MAX, `The index must be a positive uint64, not ${frame.index}`);
  const bytes = new Uint8Array(getFrameBytes(frame));
  const view = new DataView(bytes.buffer);
  view.setBigUint64(FRAME_FIELD_OFFSETS.term, frame.term, true);
  view.setBigUint64(FRAME_FIELD_OFFSETS.index, frame.index, true);
  finishFrame(bytes, 0, frame.command);
  return bytes;
}

/** Never throws on damaged input, and never allocates memory based on SIZE, which may be damaged. */
export function decodeFrame(bytes: Uint8Array, bufferOffset = 0, fileOffset: number = bufferOffset): DecodedFrame {
  const lengthOrError = checkFrame(bytes, bufferOffset);
  return typeof lengthOrError === 'number'
    ? { type: 'frame', frame: decodeFrameUnchecked(bytes, bufferOffset, fileOffset), frameBytes: lengthOrError }
    : lengthOrError;
}

/** Returns undefined if `bytes` is shorter than a header. */
export function decodeFrameHeader(bytes: Uint8Array): FrameHeader | undefined {
  if (bytes.length < FRAME_HEADER_BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return {
    crc: view.getUint32(FRAME_FIELD_OFFSETS.crc, true),
    term: view.getBigUint64(FRAME_FIELD_OFFSETS.term, true),
    index: view.getBigUint64(FRAME_FIELD_OFFSETS.index, true),
    size: view.getUint32(FRAME_FIELD_OFFSETS.size, true),
  };
}

/** Validates a frame. Returns its length, or the reason why it is not valid. */
function checkFrame(bytes: Uint8Array, bufferOffset: number): number | Exclude<DecodedFrame, { type: 'frame' }> {
  const availableBytes = bytes.length - bufferOffset;
  if (availableBytes < FRAME_HEADER_BYTES)
    return { type: 'incomplete', missingBytes: FRAME_HEADER_BYTES - availableBytes };
  const size = getUint32(bytes, bufferOffset + FRAME_FIELD_OFFSETS.size);
  if (size === 0) return { type: 'damaged', detail: 'SIZE is 0: an entry needs a command' };
  if (size > FRAME_COMMAND_BYTES_MAX) {
    return { type: 'damaged', detail: `SIZE is ${size}, over the limit of ${FRAME_COMMAND_BYTES_MAX} bytes` };
  }
  const length = FRAME_HEADER_BYTES + size;
  if (availableBytes < length) return { type: 'incomplete', missingBytes: length - availableBytes };
  if (
    crc32(bytes, bufferOffset + FRAME_FIELD_OFFSETS.term, bufferOffset + length) !==
    getUint32(bytes, bufferOffset + FRAME_FIELD_OFFSETS.crc)
  )
    return { type: 'damaged', detail: 'the checksum does not match' };
  if (
    getUint64(bytes, bufferOffset + FRAME_FIELD_OFFSETS.term) === 0 ||
    getUint64(bytes, bufferOffset + FRAME_FIELD_OFFSETS.index) === 0
  )
    return { type: 'damaged', detail: 'TERM or INDEX is 0' };
  return length;
}

/** Decodes a frame that is known to be valid. The command is a view of `bytes`, not a copy. */
export function decodeFrameUnchecked(bytes: Uint8Array, bufferOffset: number, fileOffset: number): RawFrame {
  const view = new DataView(bytes.buffer, bytes.byteOffset + bufferOffset);
  const commandStart = bufferOffset + FRAME_FIELD_OFFSETS.command;
  return {
    offset: fileOffset,
    term: view.getBigUint64(FRAME_FIELD_OFFSETS.term, true),
    index: view.getBigUint64(FRAME_FIELD_OFFSETS.index, true),
    command: bytes.subarray(commandStart, commandStart + view.getUint32(FRAME_FIELD_OFFSETS.size, true)),
  };
}

/**
 * Decodes consecutive frames. Stops at the first one that is incomplete or damaged, or whose term or index exceeds a
 * node's limit of 2^53-1. Does not check the order of terms and indexes. Commands are views of `bytes`.
 */
export function decodeEntries(bytes: Uint8Array): DecodedEntries {
  const entries: Entry[] = [];
  let bufferOffset = 0;
  while (bufferOffset < bytes.length) {
    const lengthOrError = checkFrame(bytes, bufferOffset);
    if (typeof lengthOrError !== 'number')
      return { entries, decodedBytes: bufferOffset, stopReason: lengthOrError.type };
    const index = getUint64(bytes, bufferOffset + FRAME_FIELD_OFFSETS.index);
    const entryTerm = getUint64(bytes, bufferOffset + FRAME_FIELD_OFFSETS.term);
    if (index > Number.MAX_SAFE_INTEGER || entryTerm > Number.MAX_SAFE_INTEGER)
      return { entries, decodedBytes: bufferOffset, stopReason: 'damaged' };
    const command = bytes.subarray(bufferOffset + FRAME_FIELD_OFFSETS.command, bufferOffset + lengthOrError);
    entries.push({ index: logIndex(index), term: term(entryTerm), command });
    bufferOffset += lengthOrError;
  }
  return { entries, decodedBytes: bufferOffset, stopReason: 'complete' };
}

/** Writes SIZE, COMMAND and CRC into a frame whose TERM and INDEX are already set. Returns the frame's end offset. */
function finishFrame(bytes: Uint8Array, bufferOffset: number, command: Uint8Array): number {
  assert(command.length >= 1, 'An entry needs a command of at least one byte');
  assert(command.length <= FRAME_COMMAND_BYTES_MAX, 'The command of a frame is too long:', command.length);
  const end = bufferOffset + FRAME_HEADER_BYTES + command.length;
  setUint32(bytes, bufferOffset + FRAME_FIELD_OFFSETS.size, command.length);
  bytes.set(command, bufferOffset + FRAME_FIELD_OFFSETS.command);
  setUint32(bytes, bufferOffset + FRAME_FIELD_OFFSETS.crc, crc32(bytes, bufferOffset + FRAME_FIELD_OFFSETS.term, end));
  return end;
}

let frameCache: { readonly entries: readonly Entry[]; readonly frames: Uint8Array } | undefined;

/**
 * Like `encodeFrames`, but reuses the last result for the same entry objects: a leader sends the same frames to its
 * disk and to each peer, and a follower writes the frames that it received. Do not modify the result.
 */
export function encodeFramesCached(entries: readonly Entry[]): Uint8Array {
  const isCached =
    frameCache?.entries.length === entries.length && frameCache.entries.every((entry, i) => entry === entries[i]);
  return isCached && frameCache !== undefined
    ? frameCache.frames
    : cacheFrames([...entries], encodeFrames(entries, allocateUnsafe));
}

/** Caches and returns `frames`, which must be the encoding of `entries`, for the next `encodeFramesCached`. */
export function cacheFrames(entries: readonly Entry[], frames: Uint8Array): Uint8Array {
  frameCache = { entries, frames };
  return frames;
}
