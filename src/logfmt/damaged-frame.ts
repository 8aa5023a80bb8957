// Examines a frame whose checksum is wrong.

import { crc32 } from './crc.ts';
import { FRAME_FIELD_OFFSETS, FRAME_HEADER_BYTES } from './frame.ts';
import { isPlausibleSize, type RawFrameHeader } from './frame-header.ts';
import type { FileWindow, ReadSteps } from './window.ts';

export type FrameField = keyof typeof FRAME_FIELD_OFFSETS;

export interface FlippedBit {
  /** Bytes from the start of the file. */
  readonly offset: number;
  /** 0 is the least significant. */
  readonly bit: number;
  readonly field: FrameField;
}

export interface DamagedFrame {
  /** The length of the command: SIZE, unless that has the flipped bit. */
  readonly size: number;
  /** The checksum of the stored bytes, with a command of that length. */
  readonly computedCrc: number;
  /**
   * The one bit that would explain the checksum. There are no false negatives. The false positive rate is the frame's
   * length in bits divided by 2^32, so treat a match as a reason for caution and never use it to repair.
   */
  readonly flippedBit?: FlippedBit;
}

/** The reflected polynomial of CRC-32. */
const CRC32_POLYNOMIAL = 0xedb88320;

/** Returns undefined unless the bytes from `offset` to `endMax` can hold the complete frame. */
export function* examineFrame(
  window: FileWindow,
  offset: number,
  header: RawFrameHeader,
  endMax: number,
): ReadSteps<DamagedFrame | undefined> {
  function* copyFrame(size: number): ReadSteps<Uint8Array | undefined> {
    const length = FRAME_HEADER_BYTES + size;
    if (!isPlausibleSize(size) || offset + length > endMax || !(yield* window.load(offset, length))) return undefined;
    return new Uint8Array(window.bytes.subarray(offset - window.chunkOffset, offset - window.chunkOffset + length));
  }
  const describe = (frame: Uint8Array, position: number | undefined): DamagedFrame => ({
    size: frame.length - FRAME_HEADER_BYTES,
    computedCrc: crc32(frame, FRAME_FIELD_OFFSETS.term),
    ...(position !== undefined && {
      flippedBit: { offset: offset + (position >> 3), bit: position & 7, field: getFrameField(position >> 3) },
    }),
  });
  // Try flips in SIZE first. With a wrong SIZE, the check below would cover the wrong bytes, and an accidental match
  // would hide later frames.
  for (let bit = 0; bit < 32; bit++) {
    const size = (header.size ^ (1 << bit)) >>> 0;
    const frame = yield* copyFrame(size);
    if (frame === undefined) continue;
    const view = new DataView(frame.buffer);
    view.setUint32(FRAME_FIELD_OFFSETS.size, size, true);
    if (crc32(frame, FRAME_FIELD_OFFSETS.term) !== header.crc) continue;
    view.setUint32(FRAME_FIELD_OFFSETS.size, header.size, true);
    return describe(frame, 8 * FRAME_FIELD_OFFSETS.size + bit);
  }
  const frame = yield* copyFrame(header.size);
  return frame && describe(frame, findFlippedBit(frame, header.crc));
}

export function getFrameField(frameOffset: number): FrameField {
  return (
    (['command', 'size', 'index', 'term'] as const).find((field) => frameOffset >= FRAME_FIELD_OFFSETS[field]) ?? 'crc'
  );
}

export function describeFlippedBit({ field }: FlippedBit): string {
  return `One flipped bit in ${field.toUpperCase()} would explain it`;
}

/**
 * Returns the position in the frame, in bits. A CRC is linear: the XOR of the stored and the computed checksum is the
 * CRC of the error alone. So the loop undoes the CRC computation on that XOR, byte by byte, and a single-bit error
 * shows up as a single bit at the byte where it occurred.
 */
function findFlippedBit(frame: Uint8Array, storedCrc: number): number | undefined {
  let register = crc32(frame, FRAME_FIELD_OFFSETS.term) ^ storedCrc;
  if (hasOneBitSet(register)) return 31 - Math.clz32(register);
  for (let frameOffset = frame.length - 1; frameOffset >= FRAME_FIELD_OFFSETS.term; frameOffset--) {
    for (let bit = 0; bit < 8; bit++)
      register = register < 0 ? ((register ^ CRC32_POLYNOMIAL) << 1) | 1 : register << 1;
    if (register >>> 8 === 0 && hasOneBitSet(register)) return 8 * frameOffset + 31 - Math.clz32(register);
  }
  return undefined;
}

function hasOneBitSet(value: number): boolean {
  return value !== 0 && (value & (value - 1)) === 0;
}
