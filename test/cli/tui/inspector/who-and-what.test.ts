import { describe, expect, it, onTestFinished } from 'vitest';
import { EXCERPT_BYTES_MAX } from '../../../../src/lib/limits.ts';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { type Call, createTransaction, encodeCalls } from '../incident-log.ts';
import { Inspected } from '../inspected.ts';

const put = (key: string, value = '1') => ({ op: 'put', key, value });
const lock = (owner: string) => ({ op: 'lock', lock: 'job', owner, ttlMs: 1_000, slots: 1, wait: false });

async function open(calls: readonly Call[], keys = '') {
  const dir = await TempDir.make();
  const screen = await Inspected.open(await dir.write('a.log', encodeCalls(calls)), { columns: 80, rows: 24 });
  onTestFinished(async () => {
    screen.close();
    await dir[Symbol.asyncDispose]();
  });
  await screen.press(keys);
  return { screen, write: (later: readonly Call[]) => dir.write('a.log', encodeCalls([...calls, ...later])) };
}

/** Returns each listed row from its time on. */
function listRows({ frame }: Inspected): string[] {
  return [...frame.matchAll(/^│ .* \d\d:\d\d:\d\d(.*?) +. │$/gm)].map(([, text = '']) => text.trim());
}

async function filter(screen: Inspected, text: string): Promise<void> {
  await screen.press('&');
  for (const character of text) await screen.press(character);
  await screen.press('<enter>');
}

describe('callers', () => {
  const CALLS: Call[] = [
    ['ann', put('flags/a')],
    ['deploy-bot', put('b')],
    ['a-very-long-name-of-a-client', { op: 'deletePrefix', prefix: 'flags/' }],
  ];

  it('are listed at 80 columns, and keep their column under a filter', async () => {
    const { screen } = await open(CALLS);
    expect(listRows(screen).slice(1)).toEqual([
      'ann           put "flags/a" = "1"',
      'deploy-bot    put "b" = "1"',
      'a-very-long…  delete prefix "flags/"',
    ]);
    await filter(screen, 'ann');
    expect(listRows(screen)).toEqual(['ann           put "flags/a" = "1"']);
  });

  it('leave the detail pane as soon as another entry is selected, before that one has been read', async () => {
    const { screen } = await open(CALLS, 'g<down>');
    expect(screen.frame).toContain(', by ann');
    screen.state = { ...screen.state, cursor: screen.state.cursor + 1 };
    expect(screen.frame).not.toContain(', by ');
  });

  it('have no column in a log without them', async () => {
    expect((await open([[undefined, put('a')]])).screen.frame).not.toContain('caller');
  });

  it('are found by a search, and named in the title of the detail', async () => {
    const { screen } = await open(CALLS, '/deploy<enter>');
    await screen.search();
    expect(screen.frame).toContain('Entry 3, term 1, by deploy-bot');
  });

  it.each([
    ['deploy-bot', 1],
    ['!deploy-bot', 3],
    ['caller == "deploy-bot"', 1],
    ['caller!="ann" && index > 1', 2],
    ['!key.startsWith("flags/")', 2],
    ['size(caller) > 3', 2],
    ['op in ["put"]', 2],
    ['key == "flags/a"', 2],
    ['key.*flags', 1],
  ])('&%s lists %i entries', async (text, count) => {
    const { screen } = await open(CALLS);
    screen.state = { ...screen.state, ignoresCase: true };
    await filter(screen, text);
    expect([screen.state.message, screen.rowCount]).toEqual([undefined, count]);
  });

  it.each([
    ['calller == "ann"', 'The condition is invalid at character 1: unknown variable: calller.'],
    ['"ann" == callers', 'The condition is invalid at character 10: unknown variable: callers.'],
    ['caller = "ann"', expect.stringContaining('The condition is invalid')],
    ['value.matches("^(a+)+$")', 'The regular expression takes too long. Use a simpler one.'],
  ])('&%s is refused', async (text, message) => {
    const { screen } = await open([['ann', put('a', `${'a'.repeat(60)}!`)]]);
    await filter(screen, text);
    expect([screen.state.message, screen.rowCount]).toEqual([message, 2]);
  });
});

describe('outcomes', () => {
  const anonymous = (...commands: object[]) => commands.map((command): Call => [undefined, command]);
  const TRANSACTION = createTransaction('n', '2', '1');

  it('marks the rows that changed nothing, without a selection of them', async () => {
    const large = { op: 'cas', key: 'n', expect: '0', value: 'x'.repeat(EXCERPT_BYTES_MAX) };
    const others = [{ op: 'delete', key: 'x' }, { op: 'get', key: 'n' }, lock('a'), lock('b'), large];
    const { screen } = await open(anonymous(put('n'), TRANSACTION, TRANSACTION, ...others));
    expect(listRows(screen).map((row) => row.slice(0, 24))).toEqual([
      'feature level 5',
      'put "n" = "1"',
      'put "n" = "2" if "n" is ',
      'no change: put "n" = "2"',
      'no change: delete "x"',
      'get "n"',
      'lock "job" by a (TTL 1 s',
      'not acquired: lock "job"',
      'no change: {"op":"cas","',
    ]);
  });

  it('names the keys of a lease that ended', async () => {
    const leased = { op: 'txn', conditions: [], changes: [put('a'), put('b')], ttlMs: 1_000 };
    const ends = [2, 2].map((lease) => ({ op: 'expire', lease }));
    const { screen } = await open(anonymous(leased, ...ends, put('c'), { op: 'delete', key: 'c' }));
    expect(listRows(screen).slice(2)).toEqual([
      'expire lease 2: "a", "b"',
      'expire lease 2',
      'put "c" = "1"',
      'delete "c"',
    ]);
  });

  it('does not give a repeated index the outcome of its first entry', async () => {
    await using dir = await TempDir.make();
    const logs = [put('n'), TRANSACTION].map((command) => encodeCalls(anonymous(command)));
    const screen = await Inspected.open(await dir.write('a.log', Buffer.concat(logs)), { columns: 80, rows: 24 });
    onTestFinished(() => screen.close());
    expect(listRows(screen).at(-1)).toMatch(/^~ put "n" = "2"/);
  });

  it('lists appended rows at once as unknown, and marks them later', async () => {
    const { screen, write } = await open(anonymous(put('n'), TRANSACTION));
    await write(anonymous(TRANSACTION));
    await screen.update({ doneBytes: 1, totalBytes: 2 });
    expect(listRows(screen).at(-1)).toMatch(/^~ put "n" = "2"/);
    expect(screen.frame).toContain('~ effect not known');
    expect(screen.lines.flat().filter(({ style }) => style === 'added')).toHaveLength(2);

    await screen.update();
    expect(listRows(screen).at(-1)).toMatch(/^no change: put "n" = "2"/);
    expect(screen.frame).not.toContain('~');
  });
});
