import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { extract } from 'tar';

/** Unpacks a `.tar.br` file of `test/fixtures` into `directory`. */
export function unpackFixture(name: string, directory: string): void {
  const archive = readFileSync(join(import.meta.dirname, '../fixtures', name));
  extract({ cwd: directory, sync: true, strict: true }).end(brotliDecompressSync(archive));
}
