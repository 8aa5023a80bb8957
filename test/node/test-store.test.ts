import { expect, it, onTestFinished, vi } from 'vitest';
import { followPrefix, RaftError, testStore, whileElected, withLock } from '../../src/index.ts';
import { eventually } from '../support/eventually.ts';

function openStore() {
  const store = testStore();
  onTestFinished(() => store.close());
  return store;
}

it('expires keys when its time reaches them, in the order of their deadlines', async () => {
  const store = openStore();
  await store.put('s/late', '1', { ttlMs: 9_000 });
  const { index } = await store.put('s/early', '1', { ttlMs: 5_000 });
  const batches = store.watchBatches({ prefix: 's/' })[Symbol.asyncIterator]();
  store.advance(4_999);
  expect(await store.getItem('s/early')).toEqual({ value: '1', index, expiresAtMs: store.now + 1 });
  store.advance(4_001);

  expect(await store.list()).toEqual(new Map());
  for (const key of ['s/early', 's/late'])
    expect((await batches.next()).value).toMatchObject([{ type: 'delete', key }]);
  expect(() => store.advance(-1)).toThrow('0 or more');
});

it('shows no key that was written with a past deadline', async () => {
  const store = openStore();
  await store.put('token', '7', { expiresAtMs: store.now });
  expect([await store.get('token'), await store.increment('token')]).toEqual([undefined, 1]);
});

it('limits a rate, and starts again with the next window', async () => {
  const store = openStore();
  const hit = () => store.increment('rate/ann', 1, { max: 2, ttlMs: 60_000 });
  expect(await Promise.all([hit(), hit(), hit()])).toEqual([1, 2, undefined]);
  store.advance(60_000);
  expect([await hit(), await store.increment('rate/ann'), await store.deletePrefix('rate/')]).toEqual([1, 2, 1]);
});

it('names what a failed write needed, and refuses a mistaken call', async () => {
  const store = openStore();
  const change = { op: 'increment', key: 'n', max: 0 } as const;
  expect(await store.transaction({ changes: [change] })).toEqual({
    applied: false,
    failed: [],
    failedChanges: [change],
  });
  await expect(store.put('a', '1', { keepTtl: true })).rejects.toThrow('requires that "a" exists, to keep its TTL');
  await expect(store.put('a', '1', { ttlMs: 5_000, expiresAtMs: store.now })).rejects.toMatchObject({ code: 'usage' });
  await expect(store.increment('n', { by: 2 } as never)).rejects.toThrow('increment(key, amount, { min, max, ttlMs })');
  await expect(store.deletePrefix('')).rejects.toMatchObject({ code: 'usage' });
});

it('runs locks, elections and a job that is due by its time', async () => {
  const store = openStore();
  const run = () => withLock(store, 'job', () => 'ran', { atMostEveryMs: 3_600_000 });
  expect(await Promise.all([run(), run()])).toEqual(['ran', undefined]);
  store.advance(3_500_000);
  expect(await run()).toBeUndefined();
  store.advance(100_000);
  expect(await run()).toBe('ran');

  const stop = new AbortController();
  await whileElected(store, 'boss', () => stop.abort(), { signal: stop.signal });
  expect(await store.locks()).toEqual([]);
});

it('followPrefix skips what its listing has, and merges the changes that wait for a slow callback', async () => {
  const store = openStore();
  const { listAtIndex } = Object.getPrototypeOf(store);
  // These writes fall between the start of the watch and the listing.
  Object(store).listAtIndex = async (prefix: string) => {
    for (let i = 0; i < 2; i++) await store.increment('n');
    return await listAtIndex.call(store, prefix);
  };
  const seen: (string | undefined)[] = [];
  const onUpdate = vi.fn(async (values: Map<string, string>) => {
    seen.push(values.get('n'));
    if (seen.length === 2) for (let i = 0; i < 5; i++) await store.increment('n');
  });
  const onNotice = () => void store.increment('n');
  const following = followPrefix(store, 'n', onUpdate, { onNotice });

  await eventually('the last change', () => seen.at(-1) === '8');
  store.close();
  await following;
  expect(seen).toEqual(['2', '3', '8']);
});

it('followPrefix fails if the keys change too fast for its first listing', async () => {
  const store = openStore();
  const error = new RaftError('compacted', 'The keys change too fast.');
  const outrun = Object.assign(store, { listAtIndex: () => Promise.reject(error) });
  await expect(followPrefix(outrun, '', () => {})).rejects.toBe(error);
});
