import { describe, expect, it } from 'vitest';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import { type LogLocation, locateLog } from '../../../../src/inspect/log/locate.ts';
import type { KeyChange } from '../../../../src/inspect/log/replay/log-replay.ts';
import { isInRange, readKeyHistory } from '../../../../src/inspect/tools/history/blame.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { type Content, entriesOf, NOOP, TIME_MS } from '../../entries.ts';
import { collect, TempDir } from '../../temp-dir.ts';

const SWAP = { session: 5, sequence: 1, text: '{"op":"cas","key":"a","expect":"1","value":"2"}' };

const CONTENTS: readonly Content[] = [
  NOOP,
  'put a 1',
  'put b 1',
  { ...SWAP, timeMs: TIME_MS + 1_000 },
  // It fails, because the value is 2.
  '{"op":"cas","key":"a","expect":"1","value":"3"}',
  'put a 1',
  // The client sent it again, and it is not applied again.
  SWAP,
  'delete b',
  'get a',
  'delete a',
  'delete a',
];

async function logIn(dir: TempDir): Promise<LogLocation> {
  const entries = entriesOf(CONTENTS.map((content) => [1, content]));
  return await locateLog(await dir.write('x.log', encodeFrames(entries)));
}

async function changesOf(location: LogLocation, key: string): Promise<readonly KeyChange[]> {
  return await collect((await readKeyHistory(createLogSource(location), key)).changes);
}

describe('the changes of a key', () => {
  it('are those that the machine made, with the values before and after', async () => {
    await using dir = await TempDir.make();
    expect(await changesOf(await logIn(dir), 'a')).toEqual([
      { index: '2', term: '1', time: null, op: 'put', caller: null, before: null, after: '1' },
      {
        index: '4',
        term: '1',
        time: '2026-01-31T12:00:01.000Z',
        op: 'cas',
        caller: null,
        before: '1',
        after: '2',
      },
      { index: '6', term: '1', time: null, op: 'put', caller: null, before: '2', after: '1' },
      { index: '10', term: '1', time: null, op: 'delete', caller: null, before: '1', after: null },
    ]);
  });

  it('together are all changes of the log', async () => {
    await using dir = await TempDir.make();
    const location = await logIn(dir);
    const replay = await createLogSource(location).replay({ goal: 'changes' });
    const recorder = replay.createRecorder({});
    const all: KeyChange[] = [];
    for (const entry of (await collect(replay.batches)).flat())
      recorder.record(entry, {
        add: ({ item, key }) => all.push(recorder.toKeyChange(item, key)),
        findLatest: () => undefined,
      });
    const apart = [...(await changesOf(location, 'a')), ...(await changesOf(location, 'b'))];
    expect(apart.toSorted((one, other) => Number(one.index) - Number(other.index))).toEqual(all);
  });
});

it.each([
  ['exact', false],
  ['about', false],
  ['after', true],
])('a change with an earlier time that is "%s" may be in the range of --since: %s', (timeIs, expected) => {
  const change = { index: '5', time: new Date(TIME_MS).toISOString(), timeIs } as KeyChange;
  expect(isInRange(change, { since: new Date(TIME_MS + 1) })).toBe(expected);
});
