import { crc32 } from './crc.ts';
import { FRAME_FIELDS, FRAME_HEADER_BYTES } from './frame.ts';
import { type Header, isPlausibleSize } from './header.ts';
import type { Reading, Window } from './window.ts';

/** Disks write sectors of this size, or a multiple of it, atomically. */
const SECTOR_BYTES = 512;

/** If a frame has fewer bytes than this in a sector, zeros there prove nothing: a command may end in a few zeros. */
const TOUCHED_BYTES_MIN = 16;

/** The bytes of a frame before INDEX. They are never all zeros, because TERM is at least 1. */
const NEVER_ZERO_BYTES = FRAME_FIELDS.index;

export interface SectorSearch {
  /** The start of the damaged frame. */
  readonly from: number;
  /** The next valid frame, or the end of the damaged one. */
  readonly to: number;
  /** Only sectors that end before this offset count. */
  readonly before: number;
  /** The end of the last byte that is not zero. */
  readonly dataEnd: number;
}

/**
 * Whether a range has an aligned sector of zeros, which means that a write to a preallocated file never reached the
 * disk. In the first sector only the part from the damaged frame on counts, because older frames before it stay.
 */
export function* holdsLostSector(window: Window, search: SectorSearch, header: Header): Reading<boolean> {
  const { from, to, before } = search;
  const firstAligned = Math.ceil(from / SECTOR_BYTES) * SECTOR_BYTES;
  if (firstAligned > from && firstAligned <= before) {
    if (yield* lostRestOfSector(window, from, firstAligned, header)) return true;
  }
  for (let sector = firstAligned; sector < to; sector += SECTOR_BYTES) {
    const end = Math.min(sector + SECTOR_BYTES, window.fileBytes);
    if (end > before) return false;
    const isTouched = Math.min(to, end) - sector >= TOUCHED_BYTES_MIN;
    // Data after the sector means that a frame began in it, and no frame begins with zeros.
    const heldNextFrame = end < search.dataEnd && end - to >= NEVER_ZERO_BYTES;
    if ((isTouched || heldNextFrame) && (yield* isZeros(window, sector, end))) return true;
  }
  return false;
}

/** Checks the part of a sector after the start of the damaged frame. */
function* lostRestOfSector(window: Window, from: number, to: number, header: Header): Reading<boolean> {
  if (!(yield* isZeros(window, from, to))) return false;
  if (to - from >= NEVER_ZERO_BYTES || header.term === 0n) return true;
  return yield* lostChecksumOnly(window, from, to - from, header);
}

/**
 * If a sector ends inside the CRC field, only some bytes of the checksum are lost, and the other ones match. A single
 * flipped bit would look the same, so at least two bits must differ.
 */
function* lostChecksumOnly(
  window: Window,
  from: number,
  zeroBytes: number,
  header: Header,
): Reading<boolean> {
  const length = FRAME_HEADER_BYTES + header.size;
  if (!isPlausibleSize(header.size) || !(yield* window.load(from, length))) return false;
  const at = from - window.base;
  const difference = (crc32(window.bytes, at + FRAME_FIELDS.term, at + length) ^ header.crc) >>> 0;
  const lostBits = 8 * Math.min(FRAME_FIELDS.term, zeroBytes);
  const isElsewhere = lostBits < 32 && difference >>> lostBits !== 0;
  const isSingleBit = (difference & (difference - 1)) === 0;
  return !isElsewhere && !isSingleBit;
}

function* isZeros(window: Window, from: number, to: number): Reading<boolean> {
  if (!(yield* window.load(from, to - from))) return false;
  const { bytes, base } = window;
  for (let at = from - base; at < to - base; at++) if (bytes[at] !== 0) return false;
  return true;
}
