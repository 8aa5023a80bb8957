import { describe, expect, it, vi } from 'vitest';
import type { RaftClient, Store } from '../../src/client/client-types.ts';
import { readUsage } from '../../src/client/kv-usage.ts';
import { decodeUtf8, encodeUtf8 } from '../../src/lib/bytes.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { KEY_BYTES_MAX, LIST_BYTES_MAX, USAGE_KEYS_MAX } from '../../src/lib/limits.ts';
import { sum } from '../../src/lib/math.ts';
import { estimateItemBytes } from '../../src/machines/kv/item-table.ts';
import { KvMachine } from '../../src/machines/kv/kv-machine.ts';
import { testStore } from '../../src/node/test-machine/test-store.ts';
import { logIndex } from '../../src/raft/model/brands.ts';
import { LEVEL_MAX } from '../../src/raft/model/level.ts';

async function createStore(keys: readonly string[], getValue = (_key: string) => 'secret') {
  const store = testStore() as ReturnType<typeof testStore> & Pick<RaftClient, 'query'>;
  for (let first = 0; first < keys.length; first += 100)
    await store.transaction({
      changes: keys.slice(first, first + 100).map((key) => ({ op: 'put', key, value: getValue(key) })),
    });
  return store;
}

const listKeys = (count: number, toKey: (number: string) => string) =>
  Array.from({ length: count }, (_, i) => toKey(String(i).padStart(5, '0')));
const readAll = async (store: Pick<RaftClient, 'query'>, prefix: string) =>
  (await Array.fromAsync(readUsage(store, prefix))).at(-1) ?? expect.unreachable();
const scanKeys = (store: Store, prefix: string) => Array.fromAsync(store.scan(prefix), ({ key }) => key);

describe('readUsage', () => {
  it.each([
    ['', { a: 'key', 'a/': 5, 'a:': 1, ab: 'key', '/': 1, 'é😀/': 2 }],
    ['a', { a: 'key', 'a/': 5, 'a:': 1, ab: 'key' }],
    ['a/', { 'a/': 'key', 'a//': 1, 'a/b': 'key', 'a/b/': 1, 'a/b:': 1 }],
    ['é😀/', { 'é😀/😀': 'key', 'é😀/\uffff': 'key' }],
    ['none', {}],
  ])('groups the keys under "%s"', async (prefix, expected) => {
    const keys = ['a', 'a/', 'a//', 'a/b', 'a/b/', 'a/b:c/d', 'a:b', 'ab', '/', 'é😀/😀', 'é😀/\uffff'];
    const { rows } = await readAll(await createStore(keys), prefix);
    expect(Object.fromEntries(rows.map(({ name, isKey, keys }) => [name, isKey ? 'key' : keys]))).toEqual(expected);
  });

  it('counts deadlines and leases as expiring', async () => {
    const store = await createStore(['s/kept']);
    await store.put('s/timed', '', { ttlMs: 5_000 });
    await store.put('s/leased', '', { lease: (await store.lease({ ttlMs: 600_000 })).id });
    expect((await readAll(store, '')).rows).toEqual([{ name: 's/', isKey: false, keys: 3, bytes: 765, expiring: 2 }]);
    expect((await readAll(store, 's/t')).rows).toMatchObject([{ expiring: 1, expiresAtMs: store.now + 5_000 }]);
    store.close();
  });

  it('finds the 1,000 largest rows, also if a row is large only with its keys of the next step', async () => {
    // Each half of `m/` is smaller than any single key.
    const keys = [...listKeys(2 * USAGE_KEYS_MAX - 2, (i) => `a${i}`), ...listKeys(4, (i) => `m/${i}`)];
    keys.push(...listKeys(USAGE_KEYS_MAX, (i) => `n${i}`), ...listKeys(2 * USAGE_KEYS_MAX + 5, (i) => `z:${i}`));
    const getValue = (key: string) => 'x'.repeat(/^[an]/.test(key) ? 200 + ((Number(key.slice(1)) * 37) % 101) : 0);
    const groups = Map.groupBy(keys, (key) => /^[^/:]*.?/.exec(key)?.[0]);
    const measure = (group: string[]) => sum(group.map((key) => estimateItemBytes(key, getValue(key))));
    const expected = [...groups].map(([name, group]) => ({ name, keys: group.length, bytes: measure(group) }));
    expected.sort((a, b) => b.bytes - a.bytes);

    const steps = await Array.fromAsync(readUsage(await createStore(keys, getValue), ''));

    expect(steps.map(({ isComplete }) => isComplete)).toEqual([false, false, false, false, false, true]);
    const others = expected.slice(1_000);
    expect(steps.at(-1)).toMatchObject({
      rows: expected.slice(0, 1_000),
      rest: { rows: others.length, keys: others.length, bytes: sum(others.map(({ bytes }) => bytes)) },
      total: { keys: keys.length, bytes: measure(keys) },
    });
  });

  it('takes shorter steps over long keys', async () => {
    const store = await createStore(listKeys(300, (i) => i.padEnd(KEY_BYTES_MAX, 'x')));
    const steps = await Array.fromAsync(readUsage(store, ''), ({ total }) => total.keys);
    expect(steps).toEqual([LIST_BYTES_MAX / KEY_BYTES_MAX + 1, 300]);
  });

  it('names the upgrade if the node does not know the query', async () => {
    const query = () => Promise.reject(new RaftError('machine-error', 'Invalid query: expected "put KEY VALUE".'));
    await expect(readAll({ query }, '')).rejects.toMatchObject({
      code: 'unsupported',
      suggestions: [expect.stringContaining('raft upgrade finish')],
    });
  });
});

describe('the usage query', () => {
  it.each(['', 'a', 'b/', 'c'])('shows no key outside its prefix after "%s"', async (after) => {
    const store = await createStore(['a/1', 'a0', ...listKeys(USAGE_KEYS_MAX, (i) => `b/${i}`), 'c/1']);
    const step = JSON.parse(decodeUtf8(await store.query(JSON.stringify({ op: 'usage', prefix: 'b/', after }))));
    expect(step.total.keys).toBe(after === 'c' ? 0 : USAGE_KEYS_MAX);
    expect(step.next).toBeUndefined();
  });

  it('is an unknown operation as a command, so that no replicated response changes', () => {
    const apply = (op: string) => new KvMachine().apply(logIndex(1), encodeUtf8(JSON.stringify({ op })), LEVEL_MAX, 1);
    expect(apply('usage')).toEqual(apply('unknown'));
    expect(decodeUtf8(apply('usage'))).not.toContain('usage');
  });
});

describe('count and scan', () => {
  it('cover several pages, and count reads no values', async () => {
    const keys = listKeys(USAGE_KEYS_MAX + 1, (i) => `s/${i}`);
    const store = await createStore(['r', ...keys, 't']);
    expect(await scanKeys(store, 's/')).toEqual(keys);
    const query = vi.spyOn(store, 'query');
    expect(await store.count('s/')).toBe(keys.length);
    const responses = query.mock.settledResults.map(({ value }) => decodeUtf8(value)).join();
    expect(responses).not.toContain('secret');
    expect(responses.length).toBeLessThan(1_000);
    expect(await store.count()).toBe(keys.length + 2);
  });

  it('see a key with its deadline until it expires', async () => {
    const store = testStore();
    const { index } = await store.put('s/a', '1', { ttlMs: 5 });
    const item = { key: 's/a', value: '1', index, expiresAtMs: store.now + 5 };
    expect(await Array.fromAsync(store.scan())).toStrictEqual([item]);
    store.advance(5);
    expect([await store.count('s/'), await scanKeys(store, 's/')]).toEqual([0, []]);
  });

  it('refuse a wrong prefix or option', async () => {
    const store = testStore();
    const calls = [store.count(Object(1)), store.count('', Object({ limit: 1 })), scanKeys(store, Object([]))];
    for (const call of [...calls, Array.fromAsync(store.scan('', Object({ atomic: true })))])
      await expect(call).rejects.toMatchObject({ code: 'usage' });
  });
});
