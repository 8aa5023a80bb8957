import { type FileHandle, open } from 'node:fs/promises';
import { EMPTY_BYTES } from '../../lib/bytes.ts';
import { toRaftError } from '../../lib/errors.ts';
import { decodeFrameHeader, FRAME_HEADER_BYTES, type FrameHeader } from '../../logfmt/frame.ts';
import type { LogItem, SegmentItem } from '../model/log-format.ts';
import type { SegmentFile } from './locate.ts';
import { createUnreadableLogError } from './read-error.ts';

export type { LogItem, SegmentItem };

/** Every write to a file changes at least one of these. */
type SizeAndMtime = { readonly bytes: number; readonly modifiedAtMs: number };

/** A read-only log file. It takes no lock, so a node's unfinished write may appear as a torn tail or as zeros. */
export class LogFile {
  readonly path: string;
  readonly #handle: FileHandle | undefined;

  private constructor(path: string, handle?: FileHandle) {
    this.path = path;
    this.#handle = handle;
  }

  /** Opens a file read-only. Errors: `no-such-file`, `not-permitted`, `disk-failed`. */
  static async open(path: string): Promise<LogFile> {
    try {
      return new LogFile(path, await open(path, 'r'));
    } catch (error) {
      throw createUnreadableLogError(path, error);
    }
  }

  /** A placeholder reads as an empty file. */
  static async openSegment({ path, isPlaceholder }: SegmentFile): Promise<LogFile> {
    return isPlaceholder ? new LogFile(path) : await LogFile.open(path);
  }

  async readSizeAndMtime(): Promise<SizeAndMtime> {
    const { size = 0, mtimeMs = 0 } = (await this.#handle?.stat()) ?? {};
    return { bytes: size, modifiedAtMs: mtimeMs };
  }

  async hasChangedSince(before: SizeAndMtime): Promise<boolean> {
    const { bytes, modifiedAtMs } = await this.readSizeAndMtime();
    return bytes !== before.bytes || modifiedAtMs !== before.modifiedAtMs;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#handle?.close();
  }

  /** Reads up to `length` bytes at `position`; fewer at the end of the file. */
  async read(
    position: number,
    length: number,
    buffer: Uint8Array = Buffer.allocUnsafeSlow(length),
  ): Promise<Uint8Array> {
    let filledBytes = 0;
    try {
      while (this.#handle && filledBytes < length) {
        const missingBytes = length - filledBytes;
        const { bytesRead } = await this.#handle.read(buffer, filledBytes, missingBytes, position + filledBytes);
        if (bytesRead === 0) break;
        filledBytes += bytesRead;
      }
    } catch (error) {
      throw createUnreadableLogError(this.path, error);
    }
    return buffer.subarray(0, filledBytes);
  }
}

/** Reads up to `length` bytes; none if the file does not exist. Errors: `not-permitted`, `disk-failed`. */
export async function readBytes(path: string, position: number, length: number): Promise<Uint8Array> {
  try {
    await using file = await LogFile.open(path);
    return await file.read(position, length);
  } catch (error) {
    if (toRaftError(error).code === 'no-such-file') return EMPTY_BYTES;
    throw error;
  }
}

/** Reads the frame header at an offset of a segment. Returns undefined if the file is too short or missing. */
export async function readFrameHeaderAt({ path }: SegmentFile, offset: number): Promise<FrameHeader | undefined> {
  return decodeFrameHeader(await readBytes(path, offset, FRAME_HEADER_BYTES));
}
