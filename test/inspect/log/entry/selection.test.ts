import { describe, expect, it } from 'vitest';
import { MemberHistory } from '../../../../src/inspect/log/entry/members.ts';
import { dumpLog } from '../../../../src/inspect/log/entry/output-rows.ts';
import { searchItems } from '../../../../src/inspect/log/entry/search-pattern.ts';
import { Selection, type SelectionRequest, Selector } from '../../../../src/inspect/log/entry/selection.ts';
import { locateLog } from '../../../../src/inspect/log/locate.ts';
import type { LogItem } from '../../../../src/inspect/log/log-file.ts';
import { decodeFrameUnchecked, encodeFrames } from '../../../../src/logfmt/frame.ts';
import { fixturePath } from '../../../logfmt/logs.ts';
import { entriesOf, NOOP, sessionOf, TIME_MS } from '../../entries.ts';
import { collect, segmentName, TempDir } from '../../temp-dir.ts';

const LOG = entriesOf([
  [1, NOOP],
  [1, 'put user/ann 31'],
  [1, '{"op":"cas","key":"user/bob","expect":null,"value":"27"}'],
  [2, NOOP],
  [2, { session: 7, sequence: 3, text: 'delete user/ann' }],
  [2, { voters: ['1', '2', '3'] }],
  [3, Uint8Array.of(0xff, 0xfe)],
  [3, 'get user/ann'],
]);

/** The indexes of the entries that a request chooses from the log. */
async function chosen(request: SelectionRequest, log = LOG): Promise<string> {
  await using dir = await TempDir.make();
  const location = await locateLog(await dir.write('log', encodeFrames(log)));
  const rows = await collect(dumpLog(location, { selection: await Selection.create(request) }));
  return rows.map((row) => ('index' in row ? row.index : row.problem)).join(' ');
}

it.each<[SelectionRequest, string]>([
  [{ grep: 'mode = "safe"' }, '1'],
  [{ grep: String.raw`^C:\\new` }, '1'],
  [{ where: 'op == "incr"' }, '2 5'],
  [{ where: 'kind == "incr"' }, '2'],
  [{ where: 'kind != "txn" && index == 5' }, ''],
  [{ where: 'op == "increment"' }, '2 5'],
  [{ where: 'op != "incr" && index < 4' }, '1 3'],
  [{ where: 'op == "expire"' }, '3'],
  [{ where: 'op == "delete"' }, '4 6'],
  [{ where: 'op == "deletePrefix"' }, '4'],
  [{ where: 'op == "incr"', kind: ['incr'] }, '2 5'],
  [{ where: 'kind == "config"' }, '7'],
])('finds what is stored, and what a row shows: %j', async (request, expected) => {
  const commands = [
    { op: 'put', key: 'C:\\new', value: 'mode = "safe"' },
    { op: 'increment', key: 'n' },
    { op: 'expireKeys', keys: ['n'], through: 2 },
    { op: 'deletePrefix', prefix: 'p' },
    { op: 'txn', changes: [{ op: 'increment', key: 'n' }] },
    { op: 'replace', key: 'n', index: null, value: null },
  ];
  const contents = commands.map((each, sequence) => ({
    session: 1,
    sequence: sequence + 1,
    text: JSON.stringify(each),
  }));
  expect(await chosen(request, entriesOf([...contents, { voters: ['1'] }].map((each) => [1, each])))).toBe(expected);
});

describe('a selection', () => {
  it.each<[string, SelectionRequest, string]>([
    ['everything', {}, '1 2 3 4 5 6 7 8'],
    ['a range', { from: 3n, to: 5n }, '3 4 5'],
    ['a term', { term: 2n }, '4 5 6'],
    ['a kind', { kind: ['noop'] }, '1 4'],
    ['several kinds', { kind: ['session', 'configuration'] }, '5 6'],
    ['the kinds that the table shows', { kind: ['put', 'delete', 'config'] }, '2 5 6'],
    ['a text', { grep: 'ann$' }, '5 8'],
    ['the members in a text', { grep: 'voters .*3' }, '6'],
    ['the words for a command', { grep: '^cas "user/bob" = "27" if it does not exist$' }, '3'],
    ['the words for what is in a session', { grep: '^delete "user' }, '5'],
    ['what a no-op is called', { grep: '^(noop|no-op)$' }, '1 4'],
    ['the words for a configuration', { grep: '^3 voters: 1,2,3$' }, '6'],
    ['the bytes of what is no text', { grep: '^0xfffe$' }, '7'],
    ['a word in a text, not a kind of entry', { grep: 'session|command' }, ''],
    ['a text in a time range', { grep: '^3 voters: 1,2,3$', since: new Date(0) }, '6'],
    ['no words of a row, also in a time range', { grep: '^3 voters: 1, 2, 3$', since: new Date(0) }, ''],
    ['the words of a row, if asked', { grep: '^3 voters: 1, 2, 3$', members: new MemberHistory() }, '6'],
    ['all of it together', { from: 2n, term: 1n, grep: 'user' }, '2 3'],
    ['an operation', { where: 'op == "put" || op == "delete"' }, '2 5'],
    ['a key', { where: 'key.startsWith("user/") && key != "user/ann"' }, '3'],
    ['a value', { where: 'value == "31"' }, '2'],
    ['a size', { where: 'size == 2' }, '7'],
    ['an index and a term', { where: 'index >= 4 && term < 3' }, '4 5 6'],
    ['an offset', { where: 'offset == 0' }, '1'],
    ['a session', { where: `session == "${sessionOf(7)}" && sequence == 3` }, '5'],
    ['a time', { where: 'time >= "2026-01-31"' }, '1 4 5'],
    ['no time', { where: 'time == ""' }, '2 3 6 7 8'],
    ['a kind by condition', { where: 'kind in ["noop", "configuration"]' }, '1 4 6'],
    ['a text by condition', { where: 'text.matches("^get")' }, '8'],
    ['nothing', { where: 'false' }, ''],
  ])('chooses %s', async (_what, request, indexes) => {
    expect(await chosen(request)).toBe(indexes);
  });

  it('refuses an empty range and what is no regular expression', async () => {
    await expect(Selection.create({ from: 9n, to: 3n })).rejects.toMatchObject({ code: 'usage' });
    await expect(Selection.create({ grep: '(' })).rejects.toMatchObject({
      code: 'usage',
      message: expect.stringContaining('--grep needs a regular expression'),
    });
  });

  it('gives an entry without a time that of the one before it, even from another segment', async () => {
    await using dir = await TempDir.make();
    const minute = (at: number) => new Date(TIME_MS + at * 60_000);
    const noop = (at: number) => ({ ...NOOP, timeMs: minute(at).getTime() });
    const contents = ['put a 1', noop(10), 'put a 2', noop(20), 'put a 3', noop(5), 'put a 4'];
    const entries = entriesOf(contents.map((content) => [1, content]));
    await dir.write(segmentName(1), encodeFrames(entries.slice(0, 4)));
    await dir.write(segmentName(5), encodeFrames(entries.slice(4)));
    const location = await locateLog(dir.path);
    const indexes = async (request: SelectionRequest) => {
      const rows = await collect(dumpLog(location, { selection: await Selection.create(request) }));
      return rows.map((row) => 'index' in row && row.index).join(' ');
    };
    expect(await indexes({ since: minute(10) })).toBe('2 3 4 5');
    expect(await indexes({ until: minute(10) })).toBe('2 3 6 7');
    expect(await indexes({ since: minute(6), until: minute(15) })).toBe('2 3');
    expect(await indexes({ from: 5n, since: minute(20) })).toBe('5');
    await expect(indexes({ since: minute(2), until: minute(1) })).rejects.toMatchObject({ code: 'usage' });
  });

  it('begins with the segment in which its range begins', async () => {
    await using dir = await TempDir.make();
    await dir.write(segmentName(1), encodeFrames(LOG.slice(0, 3)));
    await dir.write(segmentName(4), encodeFrames(LOG.slice(3, 6)));
    await dir.write(segmentName(7), encodeFrames(LOG.slice(6)));
    const location = await locateLog(dir.path);
    const names = async (request: SelectionRequest) =>
      (await Selection.create(request)).skipEarlierSegments(location).segments.map(({ firstIndex }) => firstIndex);
    expect(await names({})).toEqual([1n, 4n, 7n]);
    expect(await names({ from: 3n })).toEqual([1n, 4n, 7n]);
    expect(await names({ from: 4n })).toEqual([4n, 7n]);
    expect(await names({ from: 100n })).toEqual([7n]);
  });
});

const bytes = encodeFrames(LOG);
const entry = (index: bigint): LogItem => ({
  type: 'entry',
  frame: { ...decodeFrameUnchecked(bytes, 0, 0), index },
});
const problem: LogItem = {
  type: 'problem',
  problem: { kind: 'torn-tail', offset: 0, length: 0, detail: '', fatal: false },
};

/** What a selector shows of items that come one after the other, up to the one that is over. */
async function shown(request: SelectionRequest, items: readonly LogItem[], isFollowing = false) {
  const selector = new Selector(
    await Selection.create(request),
    await locateLog(fixturePath('seed-log/cluster-node1.log')),
    {
      isFollowing,
    },
  );
  const seen: string[] = [];
  for (const item of items) {
    const { isShown, shouldStop } = selector.evaluate(item);
    if (isShown) seen.push(item.type === 'entry' ? String(item.frame.index) : 'damage');
    if (shouldStop) return `${seen.join(' ')}.`;
  }
  return seen.join(' ');
}

describe('a range of indexes', () => {
  const items = [entry(1n), entry(2n), problem, entry(2n ** 64n - 1n), entry(3n)];

  it('shows damage with the entry before it, and ends at the first entry beyond', async () => {
    expect(await shown({}, items)).toBe('1 2 damage 18446744073709551615 3');
    expect(await shown({ from: 2n, to: 2n }, items)).toBe('2 damage.');
    expect(await shown({ to: 1n }, items)).toBe('1.');
    expect(await shown({ from: 3n }, items)).toBe('18446744073709551615 3');
  });

  it('shows damage also where no entry is chosen', async () => {
    expect(await shown({ where: 'false' }, items)).toBe('damage');
  });

  it('of a log that is followed ends with its last entry, and does not wait for the next one', async () => {
    expect(await shown({ from: 2n, to: 3n }, [entry(1n), entry(2n), entry(3n)], true)).toBe('2 3.');
  });

  it('of a log that is followed ends also where its last entry is missing and a later one comes', async () => {
    expect(await shown({ from: 2n, to: 3n }, [entry(1n), entry(2n), entry(4n)], true)).toBe('2.');
    expect(await shown({ from: 2n, to: 3n }, [entry(7n)], true)).toBe('.');
  });

  it('of a log that is followed ends also where its last entry is not chosen', async () => {
    expect(await shown({ to: 2n, kind: ['session'] }, [entry(1n), entry(2n)], true)).toBe('.');
    expect(await shown({ to: 2n, grep: 'absent' }, [entry(1n), entry(2n)], true)).toBe('.');
  });
});

it('a search that is too slow for the main thread finds the same, unless it is aborted', async () => {
  const pattern = /^(a+)+$|b/u;
  const items = [['x', `${'a'.repeat(26)}!b`], ['aa'], ['x']];
  const endless = searchItems(pattern, [['aa'], [`${'a'.repeat(99)}!`]], { signal: AbortSignal.timeout(1) });

  expect(await searchItems(pattern, items)).toEqual([true, true, false]);
  expect(await endless).toEqual([false, false]);
});
