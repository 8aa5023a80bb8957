import { crc32 } from './crc.ts';
import { FRAME_FIELDS, FRAME_HEADER_BYTES } from './frame.ts';
import { isPlausibleSize, type RawFrameHeader } from './header.ts';
import type { FileWindow, Reading } from './window.ts';

/** Disks write sectors of this size, or a multiple of it, atomically. */
const SECTOR_BYTES = 512;

/**
 * The minimum overlap between a frame and a sector for zeros to prove a lost write. A command may end in a few zeros
 * of its own.
 */
const SECTOR_OVERLAP_BYTES_MIN = 16;

/** The length of a frame's CRC and TERM fields. Together they are never all zeros, because TERM is at least 1. */
const NONZERO_PREFIX_BYTES = FRAME_FIELDS.index;

/** The file offsets that bound a search for a lost sector. */
export interface SectorSearch {
  /** The start of the damaged frame. */
  readonly from: number;
  /** The start of the next valid frame, or the end of the damaged frame. */
  readonly to: number;
  /** Only sectors that end before this offset count. */
  readonly before: number;
  /** The offset just past the last nonzero byte of the file. */
  readonly dataEnd: number;
}

/**
 * Whether a range contains an aligned sector of zeros, which means that a write to a preallocated file never reached
 * the disk. In the first sector, only the bytes from the damaged frame on count, because the older frames before it
 * survive.
 */
export function* hasLostSector(
  window: FileWindow,
  search: SectorSearch,
  header: RawFrameHeader,
): Reading<boolean> {
  const { from, to, before } = search;
  const firstAligned = Math.ceil(from / SECTOR_BYTES) * SECTOR_BYTES;
  if (firstAligned > from && firstAligned <= before) {
    if (yield* isRestOfSectorLost(window, from, firstAligned, header)) return true;
  }
  for (let sector = firstAligned; sector < to; sector += SECTOR_BYTES) {
    const end = Math.min(sector + SECTOR_BYTES, window.fileBytes);
    if (end > before) return false;
    const overlapsFrame = Math.min(to, end) - sector >= SECTOR_OVERLAP_BYTES_MIN;
    // If data follows the sector, another frame started inside it, and no frame starts with zeros.
    const containedNextFrame = end < search.dataEnd && end - to >= NONZERO_PREFIX_BYTES;
    if ((overlapsFrame || containedNextFrame) && (yield* isAllZeros(window, sector, end))) return true;
  }
  return false;
}

/** Whether the write from the start of the damaged frame to the end of its first sector was lost. */
function* isRestOfSectorLost(
  window: FileWindow,
  from: number,
  to: number,
  header: RawFrameHeader,
): Reading<boolean> {
  if (!(yield* isAllZeros(window, from, to))) return false;
  if (to - from >= NONZERO_PREFIX_BYTES || header.term === 0n) return true;
  return yield* isOnlyChecksumLost(window, from, to - from, header);
}

/**
 * Whether a lost sector that ends inside the CRC field explains the mismatch: the surviving checksum bytes must
 * match. A single flipped bit would look the same, so at least two bits must differ.
 */
function* isOnlyChecksumLost(
  window: FileWindow,
  from: number,
  zeroBytes: number,
  header: RawFrameHeader,
): Reading<boolean> {
  const length = FRAME_HEADER_BYTES + header.size;
  if (!isPlausibleSize(header.size) || !(yield* window.load(from, length))) return false;
  const at = from - window.base;
  const difference = (crc32(window.bytes, at + FRAME_FIELDS.term, at + length) ^ header.crc) >>> 0;
  const lostBits = 8 * Math.min(FRAME_FIELDS.term, zeroBytes);
  const differsOutsideLostBytes = lostBits < 32 && difference >>> lostBits !== 0;
  const isSingleBit = (difference & (difference - 1)) === 0;
  return !differsOutsideLostBytes && !isSingleBit;
}

function* isAllZeros(window: FileWindow, from: number, to: number): Reading<boolean> {
  if (!(yield* window.load(from, to - from))) return false;
  const { bytes, base } = window;
  for (let at = from - base; at < to - base; at++) if (bytes[at] !== 0) return false;
  return true;
}
