import { expect, it } from 'vitest';
import { locateLog } from '../../../../src/inspect/log/locate.ts';
import { planUndo } from '../../../../src/inspect/tools/history/plan-undo.ts';
import { concatBytes } from '../../../../src/lib/bytes.ts';
import { COMMAND_BYTES_MAX } from '../../../../src/lib/limits.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { encodePayload } from '../../../../src/raft/model/entry.ts';
import { LEVEL_MAX } from '../../../../src/raft/model/level.ts';
import { entriesOf, TIME_MS } from '../../entries.ts';
import { TempDir } from '../../temp-dir.ts';

const [OWN, OTHER] = [1, 2];
const put = (key: string, value: string, more = {}) => ({ op: 'put', key, value, ...more });
const txn = (...changes: object[]) => ({ op: 'txn', changes, startMs: TIME_MS });
const remove = (key: string) => ({ op: 'delete', key });

/** The commands begin at index 2. */
async function plan(range: readonly [number, number], ...commands: (readonly [session: number, command: object])[]) {
  await using dir = await TempDir.make();
  const entries = entriesOf([
    [1, encodePayload({ kind: 'level', level: LEVEL_MAX, timeMs: TIME_MS })],
    ...commands.map(
      ([session, command], at) => [1, { session, sequence: at + 1, text: JSON.stringify(command) }] as const,
    ),
  ]);
  const path = await dir.write('node.log', concatBytes([encodeFrames(entries)]));
  return await planUndo(await locateLog(path), range, { nowMs: TIME_MS + 5_000 });
}

it('puts back old values with their deadlines, and deletes the keys that were new', async () => {
  const { changes, conditions } = await plan(
    [3, 3],
    [OTHER, txn(put('a', 'old'), put('b', 'old', { ttlMs: 9_000 }), put('c', 'old'), put('untouched', 'old'))],
    [OWN, txn(put('a', 'new', { ttlMs: 9_000 }), put('b', 'new'), remove('c'), put('d', 'new'))],
  );

  const deadline = { expiresAtMs: TIME_MS + 9_000, ttlMs: 9_000 };
  expect(changes).toEqual([put('a', 'old'), put('b', 'old', deadline), put('c', 'old'), remove('d')]);
  expect([conditions.get('a'), conditions.get('c')]).toEqual([
    { key: 'a', index: 3 },
    { key: 'c', exists: false },
  ]);
});

it("leaves alone what others wrote between the command's entries, and what its client wrote after them", async () => {
  const { changes } = await plan(
    [2, 4],
    [OWN, put('a', 'new')],
    [OTHER, txn(put('b', 'meanwhile'), put('other', '1'))],
    [OWN, put('b', 'new')],
    [OWN, put('later', '1')],
  );

  expect(changes).toEqual([remove('a'), put('b', 'meanwhile')]);
});

it('skips the keys that have changed since', async () => {
  const { changes, skipped } = await plan(
    [3, Infinity],
    [OTHER, txn(put('gone', 'old'), put('expired', 'old'))],
    [OWN, txn(put('other', '1'), remove('gone'), put('touched', '1'), put('expired', '1'))],
    [OTHER, txn(put('other', '2'), put('gone', 'again'), { op: 'touch', key: 'touched', ttlMs: 9_000 })],
    [OTHER, txn(remove('gone'), put('expired', '2', { ttlMs: 1 }))],
    [OTHER, { op: 'expireKeys', keys: ['expired'], through: 5 }],
  );

  expect([changes, skipped.changed.sort()]).toEqual([[], ['expired', 'gone', 'other', 'touched']]);
});

it('follows the undo of a later command, and passes over what is already undone', async () => {
  const { changes, conditions, skipped } = await plan(
    [3, 3],
    [OTHER, txn(put('a', 'old'), put('b', 'old'))],
    [OWN, txn(put('a', 'new'), put('b', 'new'))],
    [OTHER, put('a', 'newer')],
    [OTHER, txn(put('a', 'new'), put('b', 'old'))],
  );

  expect([changes, conditions.get('a'), skipped.changed]).toEqual([[put('a', 'old')], { key: 'a', index: 5 }, []]);
});

it('skips a value that leaves no room for its condition', async () => {
  const large = put('a', 'x'.repeat(COMMAND_BYTES_MAX - 40));
  const { changes, skipped } = await plan([3, 3], [OTHER, large], [OWN, txn(put('a', '1'), put('b', '1'))]);

  expect([changes, skipped.large]).toEqual([[remove('b')], ['a']]);
});

it('brings back no key whose deadline has passed, but one that expired through the command', async () => {
  const short = { ttlMs: 1_000 };
  const { changes, conditions, skipped } = await plan(
    [3, 3],
    [OTHER, txn(put('replaced', 'old', short), put('deleted', 'old', short), put('permanent', 'old'))],
    [OWN, txn(put('replaced', 'new'), remove('deleted'), put('permanent', 'new', short))],
    [OTHER, { op: 'expireKeys', keys: ['permanent'], through: 3 }],
  );

  expect([changes, skipped.expired]).toEqual([[remove('replaced'), put('permanent', 'old')], ['deleted']]);
  expect(conditions.get('permanent')).toEqual({ key: 'permanent', exists: false });
});

it('brings back no key of a lease, whose owner may be gone', async () => {
  const { changes, skipped } = await plan(
    [4, 4],
    [OTHER, { op: 'grant', ttlMs: 60_000 }],
    [OTHER, { op: 'txn', changes: [put('a', 'alive')], lease: 2 }],
    [OWN, remove('a')],
  );

  expect([changes, skipped.leased]).toEqual([[], ['a']]);
});

it.each([
  [[1, 1], 'changed no key'],
  [[2, 3], 'ends at index 2'],
  [[3, Infinity], 'ends at index 2'],
] as const)('refuses the entries %j', async (range, message) => {
  await expect(plan(range, [OWN, put('a', '1')])).rejects.toThrow(message);
});
