import { crc32 } from './crc.ts';
import { FRAME_FIELDS, FRAME_HEADER_BYTES } from './frame.ts';
import { type Header, isPlausibleSize } from './header.ts';
import type { Reading, Window } from './window.ts';

/** The reflected polynomial of CRC-32. */
const POLYNOMIAL = 0xedb88320;

/**
 * Checks whether a damaged frame is intact except for one bit, and returns its correct SIZE if so. It never misses such a frame.
 * It mistakes other damage for one with a chance of the frame's bits in 2^32, so the result is a reason for caution, and must
 * not be used to repair.
 */
export function* findSizeIfFlipped(
  window: Window,
  offset: number,
  header: Header,
): Reading<number | undefined> {
  // SIZE comes first. If it is wrong, the search below covers the wrong bytes, and a chance match would hide later frames.
  for (let bit = 0; bit < 32; bit++) {
    const size = (header.size ^ (1 << bit)) >>> 0;
    const resized = yield* copyFrame(window, offset, size);
    if (resized !== undefined && crc32(resized, FRAME_FIELDS.term) === header.crc) return size;
  }
  const frame = yield* copyFrame(window, offset, header.size);
  return frame !== undefined && isOneBitOff(frame, header.crc) ? header.size : undefined;
}

/** Copies the frame at `offset` as it would be with this SIZE. Undefined if the file cannot have such a frame. */
function* copyFrame(window: Window, offset: number, size: number): Reading<Uint8Array | undefined> {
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
function isOneBitOff(frame: Uint8Array, storedCrc: number): boolean {
  let register = crc32(frame, FRAME_FIELDS.term) ^ storedCrc;
  if (isSingleBit(register)) return true;
  for (let at = frame.length - 1; at >= FRAME_FIELDS.term; at--) {
    for (let bit = 0; bit < 8; bit++)
      register = register < 0 ? ((register ^ POLYNOMIAL) << 1) | 1 : register << 1;
    if (register >>> 8 === 0 && isSingleBit(register)) return true;
  }
  return false;
}

function isSingleBit(value: number): boolean {
  return value !== 0 && (value & (value - 1)) === 0;
}
