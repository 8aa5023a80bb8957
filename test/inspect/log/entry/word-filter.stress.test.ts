import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { listSearchableTexts } from '../../../../src/inspect/log/entry/entry-summary.ts';
import { MemberHistory } from '../../../../src/inspect/log/entry/members.ts';
import { inspectLog } from '../../../../src/inspect/log/entry/output-rows.ts';
import { Selection, type SelectionRequest } from '../../../../src/inspect/log/entry/selection.ts';
import { createWordFilter } from '../../../../src/inspect/log/entry/word-filter.ts';
import { LogIndexer } from '../../../../src/inspect/log/index/log-indexer.ts';
import { locateLog } from '../../../../src/inspect/log/locate.ts';
import { FilteredLog } from '../../../../src/inspect/tools/browse/filtered-log.ts';
import { TimeLimitedPattern } from '../../../../src/inspect/tools/browse/pattern.ts';
import { findMatchingRows, findNearestMatch } from '../../../../src/inspect/tools/browse/search.ts';
import { encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { decodePayload, ENTRY_MARK, encodePayload } from '../../../../src/raft/model/entry.ts';
import { type Content, entriesOf, NOOP, TIME_MS } from '../../entries.ts';
import { collect, segmentName, TempDir } from '../../temp-dir.ts';

const text = fc
  .array(fc.constantFrom(...'ab Ab AB ext é É 日 / - " \\ \n \t \u0001 {"x":\n1} \\u0041 PUT'.split(' ')), {
    minLength: 1,
    maxLength: 4,
  })
  .map((parts) => parts.join(''));

/** Every form that a summary can take. */
const kvCommand = fc.tuple(text, text).chain(([key, value]) => {
  const lock = key.length % 2 === 0 ? key : 'raft/stop/7/1';
  const conditions = [
    { key, value },
    { key, index: 4 },
    { key, exists: true },
    { key, exists: false },
    { lock, token: 5 },
  ];
  return fc.constantFrom<object>(
    { op: 'put', key, value },
    ...['get', 'delete'].map((op) => ({ op, key })),
    ...[null, value].map((expect) => ({ op: 'cas', key, value, expect })),
    ...[null, 3].flatMap((index) => [null, value].map((each) => ({ op: 'replace', key, index, value: each }))),
    ...[undefined, 1].map((limit) => ({ op: 'list', limit })),
    ...conditions.map((condition) => ({ op: 'txn', changes: [], conditions: [condition, condition] })),
    ...[{ ttlMs: 2_500 }, { lease: 9 }].map((life) => ({ op: 'txn', changes: [{ op: 'put', key, value }], ...life })),
    { op: 'grant', ttlMs: 2_500 },
    ...[undefined, 2].map((slots) => ({ op: 'lock', lock, owner: value, ttlMs: 2_500, slots })),
    ...['release', 'expire'].map((op) => ({ op, lease: 9, lock })),
  );
});

const command = fc.oneof(
  { weight: 4, arbitrary: kvCommand.map((each) => JSON.stringify(each)) },
  kvCommand.map((each) => JSON.stringify(each).replaceAll('a', '\\u0061')),
  kvCommand.map((each) => JSON.stringify(each).replaceAll('/', '\\/').replace('2500', '25e2')),
  fc.tuple(text, text).map(([key, value]) => `put ${key} ${value}`),
  text.map((key) => `get ${key}`),
  text,
);

const content = fc.oneof(
  { weight: 4, arbitrary: command },
  { weight: 4, arbitrary: command.map((each) => ({ session: 1, sequence: 1, text: each })) },
  command.map((each) => encodePayload({ kind: 'command', timeMs: TIME_MS, command: encodeUtf8(each) }, 'caller')),
  fc.uint8Array({ minLength: 1, maxLength: 6 }),
  fc.constantFrom<Content>(
    NOOP,
    { voters: ['7', '8'], oldVoters: ['8'] },
    encodePayload({ kind: 'level', timeMs: TIME_MS, level: 2 }),
    Uint8Array.of(...ENTRY_MARK, 3, 1),
  ),
);

it('a search for a word finds the same rows as one that decodes every entry', async () => {
  const entries = entriesOf((await fc.sample(content, { seed: 1, numRuns: 1_000 })).map((each) => [1, each]));
  await using dir = await TempDir.make();
  await dir.write(segmentName(1), encodeFrames(entries));
  const indexer = new LogIndexer(await locateLog(dir.path));
  await indexer.update();
  indexer.rows.members.names.set('7', 'seventh');
  const find = (source: string, isNegated: boolean) =>
    findMatchingRows(indexer.rows, new TimeLimitedPattern(source), { from: 0, to: entries.length }, { isNegated });
  const texts = entries.map((entry) => listSearchableTexts(decodePayload(entry.command)).join(' '));
  const words = [...new Set(texts.join(' ').match(/[\p{L}\p{N}/-]+/gu))];
  const patterns = [...new Set(words.flatMap((word) => [word, word.toUpperCase(), word.slice(1)]))];

  for (const pattern of patterns) {
    const mayMatch = createWordFilter(pattern);
    const missed = texts.filter(
      (each, i) => each.includes(pattern) && mayMatch?.(entries[i]?.command ?? ENTRY_MARK) === false,
    );
    expect(missed, pattern).toEqual([]);
  }
  // A group means the same, but is not a plain word.
  for (const pattern of ['seventh', ...(await fc.sample(fc.constantFrom(...patterns), { seed: 1, numRuns: 30 }))])
    for (const isNegated of [false, true])
      expect(await find(pattern, isNegated), pattern).toEqual(await find(`(${pattern})`, isNegated));
});

it("the viewer's search, its filter and --grep select the same entries", async () => {
  const change = fc.record({ voters: fc.subarray(['6', '7'], { minLength: 1 }), learners: fc.subarray(['8', '9']) });
  const contents: Content[] = await fc.sample(fc.oneof(content, content, change), { seed: 1, numRuns: 200 });
  contents.push(`put long ${'x'.repeat(300_000)}needle`);
  await using dir = await TempDir.make();
  await dir.write(segmentName(1), encodeFrames(entriesOf(contents.map((each) => [1, each]))));
  const location = await locateLog(dir.path);
  const [indexer, members] = [new LogIndexer(location), new MemberHistory()];
  await indexer.update();
  for (const { names } of [members, indexer.rows.members]) names.set('7', 'seventh').set('9', 'ninth');
  const select = async (request: SelectionRequest) => {
    const rows = await collect(inspectLog(location, { selection: await Selection.create(request) }));
    return rows.flatMap((row) => (row.type === 'entry' ? Number(row.index) - 1 : []));
  };
  const word = fc.constantFrom(...'seventh,remove ninth,learner,voters,needle,x,put,Ab,É,\\",\\-,\\d,noop'.split(','));
  const patterns = fc
    .tuple(fc.constantFrom('', '^', '(?i)'), word, fc.constantFrom('', '$'))
    .map((each) => each.join(''));

  const property = fc.property(patterns, async (pattern) => {
    const selected = await select({ grep: pattern, members });
    const filtered = new FilteredLog(indexer.rows, pattern, 100);
    filtered.applyScan(await filtered.scan(Infinity));
    expect(Array.from({ length: filtered.rowCount }, (_, row) => filtered.toUnfilteredRow(row))).toEqual(selected);
    const request = { pattern, direction: 'backward', fromRow: 0 } as const;
    expect(await findNearestMatch(indexer.rows, request, new AbortController())).toBe(selected.at(-1));
    expect(selected).toEqual(expect.arrayContaining(await select({ grep: pattern })));
  });
  await fc.assert(property, { seed: Number(process.env.SEED ?? 1), numRuns: 60, examples: [['needle'], ['ninth']] });
  expect(await select({ grep: 'NINTH', 'ignore-case': true, members })).not.toEqual([]);
  expect(await select({ grep: 'ninth' })).toEqual([]);
});

it('rules out the commands that lack the word', () => {
  const entries = entriesOf([
    [1, 'put a Needle'],
    [1, { session: 1, sequence: 1, text: '{"op":"cas","key":"a","expect":null,"value":"b\\n"}' }],
    [1, Uint8Array.of(0xff, 0)],
    [1, 'put a needle'],
  ]);
  expect(entries.map(({ command }) => createWordFilter('needle')?.(command))).toEqual([false, false, false, true]);
  expect(createWordFilter('(needle)')).toBeUndefined();
});
