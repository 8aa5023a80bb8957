import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { extractSync } from 'tar';

/** Unpacks a `.tar.br` file of `test/fixtures` into `directory`. */
export function unpackFixture(name: string, directory: string): void {
  const archive = readFileSync(join(import.meta.dirname, '../fixtures', name));
  extractSync({ input: brotliDecompressSync(archive), cwd: directory, strict: true });
}
