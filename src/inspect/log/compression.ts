// The compressed formats that the log tools read as a stream.

// biome-ignore-all lint/suspicious/noControlCharactersInRegex: the patterns match the magic bytes of file formats

import type { Readable, Transform } from 'node:stream';
import { finished } from 'node:stream/promises';
import {
  constants,
  createGunzip,
  createZstdDecompress,
  type Zlib,
  zstdCompressSync,
  zstdDecompressSync,
} from 'node:zlib';
import { RaftError } from '../../lib/errors.ts';
import { SCAN_CHUNK_BYTES } from '../../lib/limits.ts';

export interface Compression {
  /** Matches the first `MAGIC_BYTES` of a file, decoded as Latin-1. */
  readonly pattern: RegExp;
  /** The shell command that decompresses standard input or a path. */
  readonly command: string;
  /** With `mayBeCut`, input that ends too early gives the content up to there, instead of an error. */
  createDecompressor(mayBeCut?: boolean): Transform & Zlib;
}

/** The file may be intact, but this process cannot decompress it. */
export class DecompressorError extends RaftError {
  constructor(message: string, suggestion: string) {
    super('unsupported', message, { suggestions: [suggestion] });
  }
}

export const MAGIC_BYTES = 4;

/** Node's error code for data after the end of a compressed stream. */
export const TRAILING_GARBAGE_CODE = 'ERR_TRAILING_JUNK_AFTER_STREAM_END';

export const GZIP: Compression = {
  pattern: /^\x1f\x8b\x08/,
  command: 'gzip -dc',
  createDecompressor: (mayBeCut) =>
    createGunzip({ chunkSize: SCAN_CHUNK_BYTES, ...(mayBeCut && { finishFlush: constants.Z_SYNC_FLUSH }) }),
};

const ZSTD: Compression = {
  // pzstd begins its files with a skippable frame.
  pattern: /^(\x28\xb5\x2f\xfd|\x50\x2a\x4d\x18)/,
  command: 'zstd -dc',
  createDecompressor: (mayBeCut) => {
    requireCompleteZstd();
    return createZstdDecompress({
      chunkSize: SCAN_CHUNK_BYTES,
      rejectGarbageAfterEnd: true,
      ...(mayBeCut && { finishFlush: constants.ZSTD_e_flush }),
    });
  },
};

/** Node 26.1 stops after the first frame, and overlooks a missing end. A part of a log would then pass for all of it. */
function requireCompleteZstd(): void {
  const frame = zstdCompressSync('content');
  try {
    zstdDecompressSync(Buffer.concat([frame, frame.subarray(0, -1)]));
  } catch {
    return;
  }
  throw new DecompressorError(
    `Node ${process.versions.node} cannot tell whether a zstd file is complete.`,
    'Upgrade to Node 26.10 or newer, or unpack the file first with zstd -d.',
  );
}

export function findCompression(head: Uint8Array): Compression | undefined {
  const magic = Buffer.from(head.subarray(0, MAGIC_BYTES)).toString('latin1');
  return [GZIP, ZSTD].find(({ pattern }) => pattern.test(magic));
}

/**
 * Streams the content of `file`, and closes it. Node silently stops at a zero byte after a gzip member, and its option
 * against that also refuses a second member. So this checks that only padding was left unread, as gzip does.
 */
export async function* readContent(compression: Compression, file: Readable, mayBeCut = false): AsyncGenerator<Buffer> {
  using _ = { [Symbol.dispose]: () => void file.destroy() };
  const content = compression.createDecompressor(mayBeCut);
  let [fileBytes, unpaddedBytes] = [0, 0];
  file.once('error', (error) => content.destroy(error));
  file.on('data', (chunk: Buffer) => {
    const lastOffset = chunk.findLastIndex((byte) => byte !== 0);
    if (lastOffset >= 0) unpaddedBytes = fileBytes + lastOffset + 1;
    fileBytes += chunk.length;
  });
  yield* file.pipe(content);
  await finished(file.unpipe(content).resume());
  if (unpaddedBytes > content.bytesWritten)
    throw Object.assign(new Error('Trailing garbage after the compressed data'), { code: TRAILING_GARBAGE_CODE });
}
