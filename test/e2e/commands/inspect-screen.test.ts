import { describe, expect, it } from 'vitest';
import { AT_DAMAGE, at, copiedIn, damagedLog, inspect, RESTORED } from './inspect-terminal.ts';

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
});
