import { describe, expect, it } from 'vitest';
import { fixturePath } from '../../logfmt/logs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { AT_DAMAGE, at, damagedLog, inspect, RESTORED } from './inspect-terminal.ts';
import { raft } from './runner.ts';

/** What the terminal was asked to put on the clipboard. */
function copiedIn({ raw }: { readonly raw: string }): string | undefined {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: It is a control sequence.
  const [, base64] = /\u001b\]52;c;([^\u0007]*)\u0007/.exec(raw) ?? [];
  return base64 && Buffer.from(base64, 'base64').toString();
}

describe('raft log inspect on a terminal of 80x24', () => {
  it('opens at the damage and its bytes, takes keys, and gives the terminal back', async () => {
    const terminal = inspect(damagedLog());
    await terminal.shows(/299 entries, 1 damaged range ╮$/m);
    await terminal.shows(AT_DAMAGE);
    await terminal.shows(/^│ [0-9a-f]{8} {2}.*put kex1 │$/m);
    expect(terminal.lines.at(-1)).toMatch(/\? help {2}q quit/);
    expect(terminal.text).toMatch(/^╰ row 150 of 300/m);

    for (const [keys, shown] of [
      ['g', /^╰ row 1 of 300/m],
      ['jj', at(3)],
      ['\u001b[A', at(2)],
      ['\u001b[B', at(3)],
      ['g', at(1)],
      ['\u001b[6~', at(12)],
      ['\u001b[5~', at(1)],
      [' ', at(12)],
      ['b', at(1)],
      ['\u001b[F', at(300)],
      ['\u001b[H', at(1)],
      ['G', at(300)],
      [':222\r', at(222)],
      ['T', at(201)],
      ['E', AT_DAMAGE],
      ['t', at(201)],
      ['/key27[0-9]\r', at(270)],
      ['n', at(271)],
      ['N', at(270)],
      ['m', /marked/],
      ['@0\r', at(1)],
      ["''", at(270)],
      ['?', /Esc goes back/],
      ['z', at(270)],
      ['&key1\\d9 \r', /10 of 299 entries, 1 damaged range ╮$/m],
      ['&\r', /^╭ \S+ ─+ 299 entries, 1 damaged range ╮$/m],
      ['f', /following/],
    ] as const) {
      terminal.type(keys);
      await terminal.shows(shown);
    }
    terminal.type('q');

    expect(await terminal.left()).toMatchObject({ ...RESTORED, code: 0 });
  });

  it('shows bytes, text and the key-value state of an entry; Ctrl-C leaves it too', async () => {
    const terminal = inspect(damagedLog());
    await terminal.shows(AT_DAMAGE);
    terminal.type(':7\r');
    await terminal.shows(/^│ put "key7" = "value"/m);
    terminal.type('y');
    await terminal.shows(/^Copied the value of key7 /m);
    expect(copiedIn(terminal)).toBe('value');
    expect(terminal.text).not.toContain('CRC');
    terminal.type('x');
    await terminal.shows(/CRC \d+\.\.\d+ [0-9a-f]{8} ok/);
    await terminal.shows(/^│ [0-9a-f]{8} {2}.*\.put key7 │$/m);
    terminal.type('\r');
    await terminal.shows((text) => text.includes('put "key7"') && !/index +term/.test(text));
    terminal.type('x');
    await terminal.shows(/^│ effect +created: "value"/m);
    terminal.type('s');
    await terminal.shows(/after index 7: 6 keys [\s\S]*\* key7 = value/);
    terminal.type('s');
    await terminal.shows((text) => /^│ effect +created: "value"/m.test(text) && !text.includes('after index'));
    terminal.type('\r');
    await terminal.shows(at(7));
    terminal.type('\u0003');

    expect(await terminal.left()).toMatchObject({ ...RESTORED, code: 130 });
  });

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
