import { describe, expect, it } from 'vitest';
import { at, copiedIn, inspect, RESTORED } from '../../e2e/commands/inspect-terminal.ts';
import { raft } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

describe('raft log inspect on a terminal of 80x24', () => {
  it("names Consul's servers in the list and in the details, without a key being pressed", async () => {
    const terminal = inspect(fixturePath('consul-kv'));
    await terminal.shows(/> +1 +1 +1 voter: server-1 [\s\S]*^│ voter +\S+ +\S+ +server-1 /m);
  });

  it('copies an undelete command that works', async () => {
    const backup = fixturePath('etcd/backup.db');
    const terminal = inspect(fixturePath('etcd/kubernetes'), ['--backup', backup]);
    await terminal.shows(/61 entries, no damage ╮$/m);
    terminal.type(':28\r');
    await terminal.shows(/Y copy undelete/);
    terminal.type('Y');
    await terminal.shows(/Copied the undelete command/);
    const command = copiedIn(terminal) ?? '';
    const [, ...args] = [...command.matchAll(/'(.*?)'|\S+/g)].map(([word, quoted]) => quoted ?? word);
    expect(args).toContain(backup);
    expect((await raft(args, { cwd: temporaryDirectory() })).stdout).toContain('Wrote 1 object to web-1.yaml');
  });

  it('tells what happened to a key, and goes from change to change', async () => {
    // The undelete command has the path, and a long one would push the effect's neighbours off the screen.
    const terminal = inspect('kubernetes', [], { cwd: fixturePath('etcd') });
    await terminal.shows(/61 entries, no damage ╮$/m);
    for (const [keys, shown] of [
      [
        ':12\r',
        /^│ effect +created: Pod, nginx:1.25, Pending +│\n│ previous +none in this log +│\n│ next +index 13, <1 s later /m,
      ],
      [']', /^│ effect +phase: Pending -> Running +│\n│ previous +index 12, <1 s earlier[ │\n]+next +index 28/m],
      ['c', /^│ effect +DELETED +│\n│ previous +index 13, ~3.5 s earlier[ │\n]+next +none /m],
      ['c', /^No later change of this key in the log\.$/m],
      ['C', at(13)],
      ['[', at(12)],
      [':26\r', /^│ effect +not changed: its condition was false /m],
      [':1999-01-01\r', at(1)],
      [':5\rc', /^This row changes no key\.$/m],
    ] as const) {
      terminal.type(keys);
      await terminal.shows(shown);
    }
    terminal.type('q');

    expect(await terminal.left()).toMatchObject({ ...RESTORED, code: 0 });
  });
});
