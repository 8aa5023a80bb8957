import { type FileHandle, open } from 'node:fs/promises';
import { EMPTY_BYTES } from '../../lib/bytes.ts';
import { toRaftError } from '../../lib/errors.ts';
import { BATCH_CRC_CHUNK_BYTES, type BatchCrcChecker } from '../../logfmt/batch-crc.ts';
import { decodeFrameHeader, decodeFrameUnchecked, FRAME_HEADER_BYTES, type FrameHeader } from '../../logfmt/frame.ts';
import { type ScanOptions, type ScanResult, scanLog } from '../../logfmt/scan.ts';
import type { LogItem, SegmentItem } from '../model/log-format.ts';
import type { SegmentFile } from './locate.ts';
import { createUnreadableLogError } from './read-error.ts';

export type { LogItem, SegmentItem };

export type FileScanOptions = Omit<ScanOptions, 'fileBytes'>;

export interface ScanHooks {
  /** Verifies many checksums at once, which is faster. Concurrent scans must not share a checker. */
  readonly crcChecker?: BatchCrcChecker | undefined;
  /** Called after each chunk with the number of bytes read so far. */
  readonly onBytes?: ((doneBytes: number) => void) | undefined;
}

/** Every write to a file changes at least one of these. */
type SizeAndMtime = { readonly bytes: number; readonly modifiedAtMs: number };

/** Small to limit memory use, because each entry in a chunk becomes an object. */
const READ_ITEMS_CHUNK_BYTES = 128 * 1024;

/** A read-only log file. It takes no lock, so a node's unfinished write may appear as a torn tail or as zeros. */
export class LogFile {
  readonly path: string;
  readonly #handle: FileHandle;

  private constructor(path: string, handle: FileHandle) {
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

  async readSizeAndMtime(): Promise<SizeAndMtime> {
    const { size, mtimeMs } = await this.#handle.stat();
    return { bytes: size, modifiedAtMs: mtimeMs };
  }

  async hasChangedSince(before: SizeAndMtime): Promise<boolean> {
    const { bytes, modifiedAtMs } = await this.readSizeAndMtime();
    return bytes !== before.bytes || modifiedAtMs !== before.modifiedAtMs;
  }

  /** Scans the whole file for damage, without creating an item for each entry. */
  async scanForDamage(options: FileScanOptions, { crcChecker, onBytes }: ScanHooks = {}): Promise<ScanResult> {
    const { bytes: fileBytes } = await this.readSizeAndMtime();
    const chunkOptions = crcChecker === undefined ? {} : { chunkBytes: BATCH_CRC_CHUNK_BYTES };
    const scan = scanLog({ ...options, fileBytes, mayBeGrowing: true, batchChecker: crcChecker, ...chunkOptions });
    let buffer = EMPTY_BYTES;
    let step = scan.next();
    while (!step.done) {
      const { position, length } = step.value;
      const checkerBuffer = crcChecker?.getReadBuffer(length);
      if (checkerBuffer === undefined && buffer.length < length) buffer = Buffer.allocUnsafe(length);
      step = scan.next(await this.#readInto(checkerBuffer ?? buffer, position, length));
      onBytes?.(position);
    }
    onBytes?.(fileBytes);
    return step.value;
  }

  async *readItems(options: FileScanOptions): AsyncGenerator<readonly LogItem[], ScanResult> {
    const { bytes: fileBytes } = await this.readSizeAndMtime();
    let items: LogItem[] = [];
    const scan = scanLog(
      { chunkBytes: READ_ITEMS_CHUNK_BYTES, ...options, fileBytes, mayBeGrowing: true },
      {
        frame: (offset, _index, _term, _size, bytes, frameStart) => {
          items.push({ type: 'entry', frame: decodeFrameUnchecked(bytes, frameStart, offset) });
        },
        problem: (problem) => {
          items.push({ type: 'problem', problem });
        },
      },
    );
    let step = scan.next();
    while (!step.done) {
      // Each chunk gets a new buffer, because the items are views of it.
      step = scan.next(await this.read(step.value.position, step.value.length));
      if (items.length > 0) yield items;
      items = [];
    }
    return step.value;
  }

  /** Reads up to `length` bytes at `position`; fewer at the end of the file. */
  async read(position: number, length: number): Promise<Uint8Array> {
    return this.#readInto(Buffer.allocUnsafeSlow(length), position, length);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#handle.close();
  }

  async #readInto(buffer: Uint8Array, position: number, length: number): Promise<Uint8Array> {
    let filledBytes = 0;
    try {
      while (filledBytes < length) {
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
