import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';

/** Unpacks a `.tar.br` file of `test/fixtures` into `directory`. */
export function unpackFixture(name: string, directory: string): void {
  const archive = readFileSync(join(import.meta.dirname, '../fixtures', name));
  execFileSync('tar', ['-xf', '-', '-C', directory], { input: brotliDecompressSync(archive) });
}
