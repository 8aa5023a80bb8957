import { createHash, type Hash } from 'node:crypto';
import { SCAN_CHUNK_BYTES } from '../../lib/limits.ts';
import type { ReadSteps } from '../../logfmt/window.ts';

/** Computes the SHA-256 of the first `fileBytes` bytes of a file. */
export function* readSha256(fileBytes: number): ReadSteps<Uint8Array> {
  const hash = createSha256();
  for (let position = 0; position < fileBytes; position += SCAN_CHUNK_BYTES)
    hash.update(yield { position, length: Math.min(SCAN_CHUNK_BYTES, fileBytes - position) });
  return hash.digest();
}

export function createSha256(): Hash {
  return createHash('sha256');
}
