import { FRAME_FIELDS, FRAME_HEADER_BYTES } from '../../logfmt/frame.ts';
import type { SegmentFile } from './locate.ts';
import { readBytes } from './log-file.ts';

export interface FrameHeader {
  readonly crc: number;
  readonly term: bigint;
  readonly index: bigint;
  readonly size: number;
}

/** The header at the start of a frame; undefined if there are too few bytes. */
export function headerOf(bytes: Uint8Array): FrameHeader | undefined {
  if (bytes.length < FRAME_HEADER_BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  return {
    crc: view.getUint32(FRAME_FIELDS.crc, true),
    term: view.getBigUint64(FRAME_FIELDS.term, true),
    index: view.getBigUint64(FRAME_FIELDS.index, true),
    size: view.getUint32(FRAME_FIELDS.size, true),
  };
}

/** The header at an offset of a segment; undefined if the file is shorter or gone. */
export async function readHeaderAt({ path }: SegmentFile, offset: number): Promise<FrameHeader | undefined> {
  return headerOf(await readBytes(path, offset, FRAME_HEADER_BYTES));
}
