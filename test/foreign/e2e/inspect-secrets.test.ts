import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { inspect } from '../../e2e/commands/inspect-terminal.ts';
import { raft } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

const LOG = fixturePath('raft-boltdb/consul-acl.db');
const ENTRY = ['--from=19', '--to=19'];
const SECRET = '4a597a8e-';
const MASKED_OR_NOT = /"ID":"(\(masked\)|4a597a8e-)/;

describe.each([
  { flags: [], isShown: false },
  { flags: ['--secrets'], isShown: true },
])('raft log inspect $flags shows a secret: $isShown', ({ flags, isShown }) => {
  it('with --follow in a pipe', async () => {
    const { stdout } = await raft(['log', 'inspect', LOG, '--follow', ...ENTRY, ...flags]);
    expect(stdout).toMatch(MASKED_OR_NOT);
    expect(stdout.includes(SECRET)).toBe(isShown);
  });

  it('in the viewer', async () => {
    const terminal = inspect(LOG, [...ENTRY, ...flags], { columns: 200 });
    await terminal.shows(MASKED_OR_NOT);
    expect(terminal.raw.includes(SECRET)).toBe(isShown);
  });

  it('side by side', async () => {
    // A column is as wide as the part of its path that differs, which must leave room for the entry.
    const directory = temporaryDirectory();
    const [left, right] = [join(directory, 'a.db'), join(directory, 'b.db')];
    for (const copy of [left, right]) copyFileSync(LOG, copy);
    const terminal = inspect(left, [right, ...flags], { columns: 250, rows: 120 });
    await terminal.shows(new RegExp(` 19 .*${MASKED_OR_NOT.source}`));
    expect(terminal.raw.includes(SECRET)).toBe(isShown);
  });
});
