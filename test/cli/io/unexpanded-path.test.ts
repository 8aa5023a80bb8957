import { mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, it, vi } from 'vitest';
import { warnIfUnexpanded } from '../../../src/cli/io/unexpanded-path.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

function listWarnings(path: string): readonly unknown[] {
  using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  expect([warnIfUnexpanded(path), warnIfUnexpanded(path)]).toEqual([path, path]);
  return write.mock.calls.map(([text]) => text);
}

it.each([
  '~/data',
  '~ann/data',
  '"/srv/data"',
  "'/srv/data'",
  '$HOME/raft',
  '/srv/$(POD_NAME)',
  '%APPDATA%/raft',
  '/srv/data # the big disk',
  '/srv/data\r',
  '/srv/data ',
])('warns once of %j, with its absolute path', (path) => {
  expect(listWarnings(path)).toEqual([expect.stringContaining(resolve(path))]);
});

it.each(['data', './~/data', '/srv/data~', "/srv/ann's data", '/srv/disk#2', '/srv/100%'])('accepts %j', (path) => {
  expect(listWarnings(path)).toEqual([]);
});

it('accepts a path that exists, and a plain name in it', () => {
  const path = join(temporaryDirectory(), '$HOME');
  mkdirSync(path);
  expect([...listWarnings(path), ...listWarnings(join(path, 'node1'))]).toEqual([]);
});
