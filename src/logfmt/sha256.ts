import { createHash } from 'node:crypto';
import { SCAN_CHUNK_BYTES } from '../lib/limits.ts';
import type { ReadSteps } from './window.ts';

/** Computes the SHA-256 of the first `fileBytes` bytes of a file. */
export function* readSha256(fileBytes: number): ReadSteps<Uint8Array> {
  const hash = createHash('sha256');
  for (let position = 0; position < fileBytes; position += SCAN_CHUNK_BYTES)
    hash.update(yield { position, length: Math.min(SCAN_CHUNK_BYTES, fileBytes - position) });
  return hash.digest();
}

export class Sha256 {
  readonly #hash = createHash('sha256');

  update(bytes: Uint8Array): void {
    this.#hash.update(bytes);
  }

  /** Returns the digest in hex. No data can be added afterwards. */
  finish(): string {
    return this.#hash.digest('hex');
  }
}
