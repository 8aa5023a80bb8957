import { crc32 } from './crc.ts';
import { FRAME_FIELDS, FRAME_HEADER_BYTES } from './frame.ts';
import { isPlausibleSize, type RawFrameHeader } from './header.ts';
import type { FileWindow, Reading } from './window.ts';

/** The reflected polynomial of CRC-32. */
const CRC32_POLYNOMIAL = 0xedb88320;

/**
 * Returns the correct SIZE of a damaged frame that is intact except for one flipped bit, otherwise undefined. There
 * are no false negatives. The false positive rate is the frame's length in bits divided by 2^32, so treat a match as
 * a reason for caution and never use it to repair.
 */
export function* findSizeIfBitFlipped(
  window: FileWindow,
  offset: number,
  header: RawFrameHeader,
): Reading<number | undefined> {
  // Try flips in SIZE first. With a wrong SIZE, the check below would cover the wrong bytes, and an accidental match
  // would hide later frames.
  for (let bit = 0; bit < 32; bit++) {
    const size = (header.size ^ (1 << bit)) >>> 0;
    const resized = yield* copyFrameWithSize(window, offset, size);
    if (resized !== undefined && crc32(resized, FRAME_FIELDS.term) === header.crc) return size;
  }
  const frame = yield* copyFrameWithSize(window, offset, header.size);
  return frame !== undefined && isExplainedByBitFlip(frame, header.crc) ? header.size : undefined;
}

/**
 * Copies the frame at `offset` with its SIZE field replaced by `size`. Returns undefined if that size is invalid or
 * exceeds the file.
 */
function* copyFrameWithSize(
  window: FileWindow,
  offset: number,
  size: number,
): Reading<Uint8Array | undefined> {
  const length = FRAME_HEADER_BYTES + size;
  if (!isPlausibleSize(size) || offset + length > window.fileBytes) return undefined;
  if (!(yield* window.load(offset, length))) return undefined;
  const at = offset - window.base;
  const frame = new Uint8Array(window.bytes.subarray(at, at + length));
  new DataView(frame.buffer).setUint32(FRAME_FIELDS.size, size, true);
  return frame;
}

/**
 * Whether one flipped bit explains a wrong checksum. A CRC is linear: the difference between the stored and the computed
 * checksum is the CRC of the error alone. So running the register backwards from that difference leaves a single bit at
 * the byte where the error entered.
 */
function isExplainedByBitFlip(frame: Uint8Array, storedCrc: number): boolean {
  let register = crc32(frame, FRAME_FIELDS.term) ^ storedCrc;
  if (hasOneBitSet(register)) return true;
  for (let at = frame.length - 1; at >= FRAME_FIELDS.term; at--) {
    for (let bit = 0; bit < 8; bit++)
      register = register < 0 ? ((register ^ CRC32_POLYNOMIAL) << 1) | 1 : register << 1;
    if (register >>> 8 === 0 && hasOneBitSet(register)) return true;
  }
  return false;
}

function hasOneBitSet(value: number): boolean {
  return value !== 0 && (value & (value - 1)) === 0;
}
