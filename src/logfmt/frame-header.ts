// Reads the possibly damaged header of a frame (one entry on disk), and judges whether its fields are plausible.

import { requirePresent } from '../lib/assert.ts';
import { FRAME_COMMAND_BYTES_MAX, INDEX_MAX, TERM_JUMP_MAX } from '../lib/limits.ts';
import { decodeFrameHeader, FRAME_FIELD_OFFSETS, FRAME_HEADER_BYTES, type FrameHeader } from './frame.ts';
import type { FileWindow, ReadSteps } from './window.ts';

/** The unverified fields of what should be a frame header. */
export interface RawFrameHeader extends FrameHeader {
  /** How many bytes of the header exist in the file. Missing bytes are read as zeros. */
  readonly availableBytes: number;
}

/** What the previous entries imply about the next entry. */
export interface ExpectedEntry {
  /** The expected index; undefined if there is no previous entry. */
  readonly index: bigint | undefined;
  /** The lowest possible term; 0 if there is no previous entry. */
  readonly termMin: bigint;
}

const INDEX_MAX_BIGINT = BigInt(INDEX_MAX);
const TERM_MAX = BigInt(Number.MAX_SAFE_INTEGER);
const TERM_JUMP_MAX_BIGINT = BigInt(TERM_JUMP_MAX);

export function* readFrameHeader(window: FileWindow, fileOffset: number): ReadSteps<RawFrameHeader> {
  const availableBytes = Math.max(0, Math.min(FRAME_HEADER_BYTES, window.fileBytes - fileOffset));
  const padded = new Uint8Array(FRAME_HEADER_BYTES);
  if (yield* window.load(fileOffset, availableBytes)) {
    const bufferOffset = fileOffset - window.chunkOffset;
    padded.set(window.bytes.subarray(bufferOffset, bufferOffset + availableBytes));
  }
  return { availableBytes, ...requirePresent(decodeFrameHeader(padded), 'a padded header') };
}

/** Counts how many of TERM, INDEX and SIZE are plausible. A header with one damaged field scores 2. */
export function countPlausibleFields(header: RawFrameHeader, expected: ExpectedEntry): number {
  return (
    Number(isPlausibleTerm(header.term, expected.termMin)) +
    Number(isPlausibleIndex(header.index, expected.index)) +
    Number(isPlausibleSize(header.size))
  );
}

export function isPlausibleTerm(term: bigint, termMin: bigint): boolean {
  return term >= 1n && term >= termMin && term <= (termMin === 0n ? TERM_MAX : termMin + TERM_JUMP_MAX_BIGINT);
}

export function isPlausibleSize(size: number): boolean {
  return size >= 1 && size <= FRAME_COMMAND_BYTES_MAX;
}

/** Whether the first `prefixBytes` bytes of a partly written header are plausible. */
export function isPlausiblePartialHeader(
  header: RawFrameHeader,
  prefixBytes: number,
  expected: ExpectedEntry,
): boolean {
  const termBytes = Math.min(8, prefixBytes - FRAME_FIELD_OFFSETS.term);
  const indexBytes = Math.min(8, prefixBytes - FRAME_FIELD_OFFSETS.index);
  if (termBytes === 8 && !isPlausibleTerm(header.term, expected.termMin)) return false;
  if (indexBytes <= 0) return true;
  if (expected.index === undefined) return header.index <= INDEX_MAX_BIGINT;
  // The index is little-endian, so compare only the low bytes that were written.
  return BigInt.asUintN(8 * indexBytes, header.index) === BigInt.asUintN(8 * indexBytes, expected.index);
}

function isPlausibleIndex(index: bigint, expectedIndex: bigint | undefined): boolean {
  return expectedIndex === undefined ? index >= 1n && index <= INDEX_MAX_BIGINT : index === expectedIndex;
}
