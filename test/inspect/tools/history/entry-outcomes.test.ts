import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import { locateLog } from '../../../../src/inspect/log/locate.ts';
import { ChangeWindow } from '../../../../src/inspect/log/replay/change-window.ts';
import type { ReplayedEntry } from '../../../../src/inspect/log/replay/log-replay.ts';
import { EntryOutcomes } from '../../../../src/inspect/tools/history/entry-outcomes.ts';
import { KeyHistoryLoader } from '../../../../src/inspect/tools/history/key-history-loader.ts';
import { RaftError } from '../../../../src/lib/errors.ts';
import { encodeCalls } from '../../../cli/tui/incident-log.ts';
import { TempDir } from '../../temp-dir.ts';

const put = (key: string) => ({ op: 'put', key, value: '1' });
const NO_CHANGE = { op: 'delete', key: 'missing' };

async function open(dir: TempDir, commands: readonly object[], sideBytesMax?: number) {
  const write = (all: readonly object[]) => dir.write('a.log', encodeCalls(all.map((each) => [undefined, each])));
  const source = createLogSource(await locateLog(await write(commands)));
  const onUpdate = vi.fn();
  const options = { areSecretsMasked: true, tracksOutcomes: true, sideBytesMax, onUpdate };
  const loader = new KeyHistoryLoader(source, options);
  onTestFinished(() => loader.close());
  const find = (index: bigint) =>
    vi.waitFor(() => {
      loader.requestOutcomes(index);
      expect(loader.findOutcome(index).type).not.toBe('unknown');
      return loader.findOutcome(index).type;
    }, 20_000);
  return { loader, find, write, onUpdate };
}

it('does not know the entries before the snapshot from which a replay starts', () => {
  const outcomes = new EntryOutcomes();
  for (const index of [5n, 6n, 5n])
    outcomes.add({ frame: { index }, effect: { changes: [] } } as unknown as ReplayedEntry);
  expect([4n, 5n, 6n, 7n].map((index) => outcomes.find(index))).toEqual([
    'unknown',
    'unchanged',
    'unchanged',
    'unknown',
  ]);
});

it('forgets the outcome of an entry that a new leader replaces', async () => {
  await using dir = await TempDir.make();
  const { loader, find, write } = await open(dir, [put('a')]);
  expect(await find(2n)).toBe('changed');
  await write([NO_CHANGE]);
  loader.invalidateFrom(2n);
  expect(await find(2n)).toBe('unchanged');
});

it('reads appended entries without making the selected entry wait again', async () => {
  await using dir = await TempDir.make();
  const { loader, find, write } = await open(dir, [put('a')]);
  const query = () => loader.query({ key: 'a', index: 2n });
  await vi.waitFor(() => expect(query()).toMatchObject({ isReading: false }));
  await write([put('a'), NO_CHANGE]);
  loader.requestOutcomes(3n);
  expect(query()).toMatchObject({ isReading: false });
  expect(await find(3n)).toBe('unchanged');
});

it('knows the outcomes for all keys, even if there are too many keys for their history', async () => {
  await using dir = await TempDir.make();
  const add = vi.spyOn(ChangeWindow.prototype, 'add').mockImplementationOnce(() => {
    throw new RaftError('too-large', 'Too many keys.');
  });
  onTestFinished(() => add.mockRestore());
  const { find } = await open(dir, [put('a'), put('b'), NO_CHANGE]);
  expect([await find(4n), await find(3n), await find(2n)]).toEqual(['unchanged', 'changed', 'changed']);
});

it('reports no update for outcomes that are known, because each redraw requests them again', async () => {
  await using dir = await TempDir.make();
  const { loader, onUpdate } = await open(dir, [put('a')]);
  await new Promise<void>((resolve) => {
    onUpdate.mockImplementation(() => {
      if (loader.findOutcome(2n).type !== 'unknown') resolve();
    });
    loader.requestOutcomes(2n);
  });
  await setImmediate();
  onUpdate.mockClear();
  const lastIndexAfterAppend = 3n;
  loader.requestOutcomes(2n, lastIndexAfterAppend);
  await setImmediate();
  expect(onUpdate).not.toHaveBeenCalled();
});

it.each(['expire', 'release'])('knows the keys that a lease loses by %s', async (op) => {
  await using dir = await TempDir.make();
  const { loader, find } = await open(dir, [
    { op: 'txn', conditions: [], changes: [put('a')], ttlMs: 1_000 },
    { op, lease: 2 },
  ]);
  await find(3n);
  expect(loader.findOutcome(3n).leaseKeys).toEqual(['a']);
});

it.each(['selected', 'listed'])('keeps the keys of leases only near the %s entry', async (how) => {
  await using dir = await TempDir.make();
  const commands = Array.from({ length: 10_000 }, (_, i) => [
    { op: 'txn', conditions: [], changes: [put('a')], ttlMs: 1_000 },
    { op: 'expire', lease: 2 * i + 2 },
  ]).flat();
  const { loader, find } = await open(dir, commands, 10_000);
  loader.requestOutcomes(3n);
  if (how === 'listed') await find(15_001n);
  loader.query({ key: 'a', index: 15_001n });
  expect(loader.findOutcome(15_001n).leaseKeys).toEqual(how === 'listed' ? ['a'] : undefined);
  await find(20_001n);
  expect([3n, 15_001n, 20_001n].map((index) => loader.findOutcome(index).leaseKeys)).toEqual([
    undefined,
    ['a'],
    undefined,
  ]);
});
