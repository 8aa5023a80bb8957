import { FRAME_FIELD_OFFSETS, FRAME_HEADER_BYTES } from '../../logfmt/frame.ts';
import type { SegmentFile } from './locate.ts';
import { readBytes } from './log-file.ts';

/** The header of a frame: the checksummed record that stores one entry in a log file. */
export interface FrameHeader {
  readonly crc: number;
  readonly term: bigint;
  readonly index: bigint;
  /** The size of the command that follows the header, in bytes. */
  readonly size: number;
}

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

/** Reads the frame header at an offset of a segment. Returns undefined if the file is too short or missing. */
export async function readFrameHeader({ path }: SegmentFile, offset: number): Promise<FrameHeader | undefined> {
  return decodeFrameHeader(await readBytes(path, offset, FRAME_HEADER_BYTES));
}
