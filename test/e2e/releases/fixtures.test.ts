// Guards against stored data that no test opens.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { LAST_RELEASE } from '../../support/old-release.ts';
import { RELEASES_WITH_SNAPSHOTS } from './saved-files.ts';
import { DATA_SETS, RELEASE_LEVELS, RELEASES } from './stored-data.ts';

/** The files that were recorded for one test, with that test. */
const SINGLE_FILES = {
  '0.3.0-machines.tar.br': 'node/changed-code.integration.test.ts',
  '0.4.0-migration.tar.br': 'node/migration.integration.test.ts',
  '0.4.0-session-table.json': 'raft/sessions/session-table.test.ts',
  '0.7.0-interrupted.tar.br': 'e2e/commands/interrupted-replacement.test.ts',
  '0.13.0-interrupted.tar.br': 'e2e/commands/interrupted-replacement.test.ts',
};

it('the tests open every recorded file, and each release has all of its files', () => {
  const opened = [
    ...DATA_SETS.flatMap(({ name }) => [`${name}.json`, `${name}.tar.gz`]),
    ...RELEASES_WITH_SNAPSHOTS.flatMap((release) => [`${release}-saved.json`, `${release}-saved.tar.br`]),
    ...Object.keys(SINGLE_FILES),
    // format-1.test.ts and surface.ts read these.
    'f11d6a8.commands.json',
    'f11d6a8.sessions.json',
    'surface.json',
  ];
  expect(readdirSync(RELEASES).sort()).toEqual([...opened, 'README.md'].sort());
  for (const [file, test] of Object.entries(SINGLE_FILES))
    expect(readFileSync(join(RELEASES, '../..', test), 'utf8'), test).toContain(file);
});

it('the data of the last release is recorded', () => {
  expect(Object.keys(RELEASE_LEVELS).at(-1)).toBe(LAST_RELEASE);
});
