import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { readKvListing } from '../../src/client/kv-list.ts';
import { encodeUtf8, toBytes } from '../../src/lib/bytes.ts';
import { LIST_BYTES_MAX } from '../../src/lib/limits.ts';
import { type HistoryLimits, KvHistory } from '../../src/machines/kv/kv-history.ts';
import { KvMachine } from '../../src/machines/kv/kv-machine.ts';
import { logIndex } from '../../src/raft/model/brands.ts';

const formatKey = (number: number) => `k/${String(number).padStart(4, '0')}`;

/** A store of 2,500 keys, which calls `onQuery` before it answers a query. */
function createStore(onQuery: (count: number) => void, limits?: Partial<HistoryLimits>) {
  const machine = new KvMachine(new KvHistory(limits));
  let [index, queryCount] = [0, 0];
  const apply = (command: string) => machine.apply(logIndex(++index), encodeUtf8(command));
  for (let i = 0; i < 2_500; i++) apply(`put ${formatKey(2 * i)} 0`);
  const query = async (request: Uint8Array | string) => {
    onQuery(queryCount++);
    return machine.query(toBytes(request));
  };
  const listItems = () =>
    [...machine.items.values()]
      .map(({ key, value, index }) => ({ key, value, index }))
      .sort((a, b) => (a.key < b.key ? -1 : 1));
  return { apply, query, listItems, getQueryCount: () => queryCount };
}

async function readItems(...args: Parameters<typeof readKvListing>) {
  const { pages, index } = await readKvListing(...args);
  const items = [];
  for await (const page of pages) items.push(...page);
  return { items, index };
}

it('a list is the state at its last page, whatever is written between the pages', async () => {
  const writes = fc.array(fc.array(fc.tuple(fc.nat(5_100), fc.boolean()), { maxLength: 40 }));
  const limits = fc.constantFrom(undefined, 1_001, 2_499);
  const property = fc.property(writes, limits, async (rounds, limit) => {
    const store = createStore(
      (count) => {
        for (const [number, isPut] of rounds[count] ?? [])
          store.apply(isPut ? `put ${formatKey(number)} 1` : `delete ${formatKey(number)}`);
      },
      { pageChangesMax: 3 },
    );
    expect((await readItems(store, { prefix: 'k/', limit })).items).toEqual(store.listItems().slice(0, limit));
  });
  await fc.assert(property, { numRuns: 15 });
});

it('corrections that exceed a page arrive in several, before the limit is judged', async () => {
  const store = createStore((count) => {
    if (count !== 1) return;
    for (let i = 0; i < 9; i++) store.apply(`put ${formatKey(2 * i + 1)} ${'x'.repeat(400_000)}`);
  });
  const { items, index } = await readItems(store, { prefix: '', limit: 1_002 });

  expect([items, index, store.getQueryCount()]).toEqual([store.listItems().slice(0, 1_002), 2_509, 4]);
});

it('corrections stay in key order across a page that has only corrections', async () => {
  const store = createStore((count) => {
    if (count === 1) for (let i = 0; i < 9; i++) store.apply(`put ${formatKey(2 * i + 1)} ${'x'.repeat(400_000)}`);
    if (count === 4) store.apply(`put ${formatKey(3_001)} 1`);
  });

  expect((await readItems(store, { prefix: '' })).items).toEqual(store.listItems());
});

it.each([
  [1_001, 2],
  [2_000, 3],
])('%d keys take %d queries while the first ones are being deleted', async (limit, queryCount) => {
  const store = createStore((count) => store.apply(`delete ${formatKey(2 * count)}`));
  const { items } = await readItems(store, { prefix: '', limit });

  expect([items, store.getQueryCount()]).toEqual([store.listItems().slice(0, limit), queryCount]);
});

it('a limit of 0 lists nothing, without a query', async () => {
  const store = createStore(() => {});
  expect([(await readItems(store, { prefix: '', limit: 0 })).items, store.getQueryCount()]).toEqual([[], 0]);
});

it('one page takes one query', async () => {
  const store = createStore(() => {});
  for (const request of [{ prefix: 'k/00' }, { prefix: '', limit: 1_000 }])
    expect((await readItems(store, request)).index).toBe(2_500);
  expect(store.getQueryCount()).toBe(2);
});

it.each([
  [1, 2_500],
  [Number.POSITIVE_INFINITY, 'compacted'],
])('if the history is outrun until query %d, a list gives %s', async (lastCount, outcome) => {
  const store = createStore(
    (count) => {
      for (let i = 0; i < 5 && count <= lastCount; i++) store.apply('put k/0000 1');
    },
    { changesMax: 4 },
  );
  const listing = readItems(store, { prefix: '' });

  expect(
    await listing.then(
      ({ items }) => items.length,
      ({ code }) => code,
    ),
  ).toBe(outcome);
});

const LARGE_VALUE = 'x'.repeat(400_000);

it('a list fails if it never catches up, and the way that it names works', async () => {
  const store = createStore(() => {
    for (let i = 0; i < 4; i++) store.apply(`put a${i} ${LARGE_VALUE}`);
    if (store.getQueryCount() > 25) throw new Error('The list does not end.');
  });

  await expect(readItems(store, { prefix: '' })).rejects.toMatchObject({
    code: 'compacted',
    suggestions: [expect.stringContaining('{ atomic: false }')],
  });
  expect((await readItems(store, { prefix: '', atomic: false })).items).toHaveLength(2_504);
});

it('a list outlasts bursts that each take more than ten pages', async () => {
  const store = createStore((count) => {
    if (count === 1 || count === 15) for (let i = 0; i < 38; i++) store.apply(`put a${i} ${LARGE_VALUE}`);
  });

  expect((await readItems(store, { prefix: '' })).items).toHaveLength(2_538);
  expect(store.getQueryCount()).toBeGreaterThan(25);
});

/** A store that gets `countAppends(n)` new last keys before query `n`. */
function createGrowingStore(countAppends: (count: number) => number) {
  let appended = 0;
  const store = createStore((count) => {
    if (count > 200) throw new Error('The list does not end.');
    for (let i = countAppends(count); i > 0; i--) store.apply(`put k/z${String(appended++).padStart(6, '0')} 1`);
  });
  return store;
}

it('a list fails if appends keep ahead of it, unless it has a limit or is not atomic', async () => {
  const createFastStore = () => createGrowingStore((count) => (count < 36 ? 1_000 : 0));

  await expect(readItems(createFastStore(), { prefix: 'k/' })).rejects.toMatchObject({ code: 'compacted' });
  expect((await readItems(createFastStore(), { prefix: 'k/', limit: 35_000 })).items).toHaveLength(35_000);
  expect((await readItems(createFastStore(), { prefix: 'k/', atomic: false })).items).toHaveLength(38_500);
});

it.each([
  ['are a little slower than it', () => 930],
  ['come in bursts', (count: number) => (count % 12 === 1 && count < 30 ? 13_000 : 0)],
])('a list outlasts appends that %s', async (_, countAppends) => {
  const store = createGrowingStore(countAppends);

  expect((await readItems(store, { prefix: 'k/' })).items).toHaveLength(store.listItems().length);
  expect(store.getQueryCount()).toBeGreaterThan(33);
});

it('a list outlasts appends while it reads large values', async () => {
  const store = createGrowingStore((count) => (count > 0 && count < 70 ? 100 : 0));
  for (let i = 0; i < 60; i++) store.apply(`put k/a${i} ${'x'.repeat(0.6 * LIST_BYTES_MAX)}`);

  expect((await readItems(store, { prefix: 'k/' })).items.length).toBeGreaterThan(8_000);
});

it('a page from a node that is behind is read again', async () => {
  const [ahead, behind] = [createStore(() => {}), createStore(() => {})];
  ahead.apply('put k/4000 1');
  let count = 0;
  const query = (request: Uint8Array | string) => (count++ % 2 === 0 ? ahead : behind).query(request);

  expect((await readItems({ query }, { prefix: '', consistency: 'stale' })).items).toEqual(ahead.listItems());
});

it('a value above the size of a page gets a page of its own', async () => {
  const store = createStore(() => {});
  store.apply(`put a ${'x'.repeat(LIST_BYTES_MAX)}`);
  expect((await readItems(store, { prefix: '' })).items).toHaveLength(2_501);
});

it('a page without an index is refused, with the release to upgrade through', async () => {
  const query = async () => encodeUtf8('{"ok":true,"items":[],"more":false}');
  await expect(readItems({ query }, { prefix: '' })).rejects.toMatchObject({
    code: 'unsupported',
    suggestions: [expect.stringContaining('0.15.0')],
  });
});

it('the answer of another machine is refused', async () => {
  const query = async () => encodeUtf8('{"ok":true}');
  await expect(readItems({ query }, { prefix: '' })).rejects.toThrow('does not run the key-value store');
});
