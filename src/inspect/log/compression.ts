// The compressed formats that the log tools read as a stream.

// biome-ignore-all lint/suspicious/noControlCharactersInRegex: the patterns match the magic bytes of file formats

import type { Transform } from 'node:stream';
import { constants, createGunzip, createZstdDecompress, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { RaftError } from '../../lib/errors.ts';
import { SCAN_CHUNK_BYTES } from '../../lib/limits.ts';

export interface Compression {
  /** Matches the first `MAGIC_BYTES` of a file, decoded as Latin-1. */
  readonly pattern: RegExp;
  /** The shell command that decompresses standard input or a path. */
  readonly command: string;
  /** With `mayBeCut`, input that ends too early gives the content up to there, instead of an error. */
  createDecompressor(mayBeCut?: boolean): Transform;
}

/** The file may be intact, but this process cannot decompress it. */
export class DecompressorError extends RaftError {
  constructor(message: string, suggestion: string) {
    super('unsupported', message, { suggestions: [suggestion] });
  }
}

export const MAGIC_BYTES = 4;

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
