import { createHash } from 'node:crypto';
import { SCAN_CHUNK_BYTES } from '../lib/limits.ts';
import type { Reading } from './window.ts';

/** The SHA-256 of the first bytes of a file. */
export function* readSha256(fileBytes: number): Reading<Uint8Array> {
  const hash = createHash('sha256');
  for (let position = 0; position < fileBytes; position += SCAN_CHUNK_BYTES)
    hash.update(yield { position, length: Math.min(SCAN_CHUNK_BYTES, fileBytes - position) });
  return hash.digest();
}

/** The SHA-256 of bytes that come in pieces. */
export class Sha256 {
  readonly #hash = createHash('sha256');

  add(bytes: Uint8Array): void {
    this.#hash.update(bytes);
  }

  /** In hexadecimal digits. Nothing can be added after this. */
  end(): string {
    return this.#hash.digest('hex');
  }
}
