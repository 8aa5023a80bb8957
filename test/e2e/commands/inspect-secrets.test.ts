import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { fixturePath } from '../../logfmt/logs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { inspect } from './inspect-terminal.ts';
import { raft } from './runner.ts';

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
    const copy = join(temporaryDirectory(), 'raft.db');
    copyFileSync(LOG, copy);
    const terminal = inspect(LOG, [copy, ...flags], { columns: 250, rows: 120 });
    await terminal.shows(new RegExp(` 19 .*${MASKED_OR_NOT.source}`));
    expect(terminal.raw.includes(SECRET)).toBe(isShown);
  });
});
