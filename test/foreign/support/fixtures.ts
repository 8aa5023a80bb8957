import { join } from 'node:path';
import { unpackFixture as unpack } from '../../support/unpack-fixture.ts';

const DIRECTORY = join(import.meta.dirname, '../fixtures');

/** The path of a fixture of another system. */
export function fixturePath(name: string): string {
  return join(DIRECTORY, name);
}

/** Unpacks a `.tar.br` file of `test/foreign/fixtures` into `directory`. */
export function unpackFixture(name: string, directory: string): void {
  unpack(fixturePath(name), directory);
}
