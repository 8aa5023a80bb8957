import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { extractSync } from 'tar';

/** Unpacks a `.tar.br` file into `directory`. A relative name is one in `test/fixtures`. */
export function unpackFixture(name: string, directory: string): void {
  const archive = readFileSync(resolve(import.meta.dirname, '../fixtures', name));
  extractSync({ input: brotliDecompressSync(archive), cwd: directory, strict: true });
}
