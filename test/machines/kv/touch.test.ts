import { describe, expect, it } from 'vitest';
import { readKvListing } from '../../../src/client/kv-list.ts';
import { concatBytes, decodeUtf8, encodeUtf8, toBytes } from '../../../src/lib/bytes.ts';
import { HISTORY_CHANGES_MAX, LEASE_TTL_MS_MAX, LIST_ITEMS_MAX } from '../../../src/lib/limits.ts';
import { addTtlStart } from '../../../src/machines/kv/key-expiry.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { COUNTER_TTL_LEVEL, DEADLINE_LEVEL, TOUCH_LEVEL } from '../../../src/raft/model/level.ts';

const START_MS = 1_800_000_000_000;
const encode = (request: object) => encodeUtf8(JSON.stringify(request));
const put = (key: string, more = {}) => ({ op: 'put', key, value: '1', ...more });
const txn = (...changes: object[]) => ({ op: 'txn', changes });
const increment = (key: string, more = {}) => ({ op: 'increment', key, ...more });
const touch = (key: string, more: object = { ttlMs: 50 }) => ({ op: 'touch', key, ...more });

class Store {
  readonly machine = new KvMachine();
  index = 0;

  /** Applies a command as a leader would append it. The entry's own time is wrong, and must not matter. */
  apply(command: object, level = TOUCH_LEVEL) {
    const bytes = addTtlStart(encode(command), () => START_MS);
    return JSON.parse(decodeUtf8(this.machine.apply(logIndex(++this.index), bytes, level, 5)));
  }

  get(key: string) {
    const { ok, found, ...item } = JSON.parse(decodeUtf8(this.machine.query(encode({ op: 'get', key }))));
    return found ? item : undefined;
  }

  /** Lists all keys as a client does, and calls `between` after each page. */
  async list(between: (pageCount: number) => void) {
    let pageCount = 0;
    const query = async (request: Uint8Array | string) => {
      if (pageCount > 0) between(pageCount);
      pageCount++;
      return this.machine.query(toBytes(request));
    };
    const { pages, index } = await readKvListing({ query }, { prefix: '' });
    return { items: (await Array.fromAsync(pages)).flat(), index, pageCount };
  }
}

describe('a touch', () => {
  it('changes only the deadline, and is no change for a watch', () => {
    const store = new Store();
    store.apply(txn(put('a', { ttlMs: 9_000 }), put('permanent')));

    expect(store.apply(touch('a'))).toEqual({ ok: true, found: true, expiresAtMs: START_MS + 50 });
    store.apply(touch('permanent', { expiresAtMs: START_MS + 7 }));

    expect(['a', 'permanent'].map((key) => store.get(key))).toEqual([
      { value: '1', index: 1, expiresAtMs: START_MS + 50, ttlMs: 50 },
      { value: '1', index: 1, expiresAtMs: START_MS + 7 },
    ]);
    expect(store.machine.changes.read(logIndex(2), { type: 'prefix', prefix: '' }).changes).toEqual([]);
    expect(store.apply({ ...txn(), conditions: [{ key: 'a', index: 1 }] }).applied).toBe(true);
  });

  it('creates no key, and leaves one of a lease alone', () => {
    const store = new Store();
    const { lease } = store.apply({ op: 'grant', ttlMs: 5_000 });
    store.apply({ ...txn(put('leased')), lease });
    const hash = store.machine.hash();

    expect(['missing', 'leased'].map((key) => store.apply(touch(key)))).toEqual([
      { ok: true, found: false },
      { ok: true, found: true },
    ]);
    expect(store.machine.hash()).toBe(hash);
  });

  it("reports in a transaction whether the key exists, and takes the transaction's TTL", () => {
    const store = new Store();
    store.apply(txn(put('a'), put('b')));
    const changes = [touch('a', {}), touch('b'), touch('missing'), put('c')];

    expect(store.apply({ ...txn(...changes), conditions: [{ key: 'a', exists: false }], ttlMs: 70 }).applied).toBe(
      false,
    );
    expect(store.machine.deadlineCount).toBe(0);
    expect(store.apply({ ...txn(...changes), ttlMs: 70 }).results).toEqual([1, 1, 0, null]);
    expect(['a', 'b', 'missing'].map((key) => store.get(key)?.ttlMs)).toEqual([70, 50, undefined]);
  });

  it('saves the key from an expiry that was proposed before it was applied', () => {
    const store = new Store();
    const { index: through } = store.apply(txn(put('a', { ttlMs: 1 }), put('b', { ttlMs: 1 })));
    store.apply(touch('a'));
    store.apply({ op: 'expireKeys', keys: ['a', 'b'], through });
    expect([...store.machine.items.keys()]).toEqual(['a']);
  });

  it('is part of the hash, and survives a snapshot', () => {
    const [store, copy] = [new Store(), new Store()];
    store.apply(put('a'));
    const hash = store.machine.hash();
    store.apply(touch('a'));
    copy.machine.restore(concatBytes([...store.machine.snapshot()]), logIndex(2));

    expect(store.machine.hash()).not.toBe(hash);
    expect([copy.machine.hash(), copy.get('a')]).toEqual([store.machine.hash(), store.get('a')]);
  });

  it.each([
    [touch('a', {}), 'touch needs "ttlMs" or "expiresAtMs"'],
    [touch('a', { ttlMs: null }), 'touch needs "ttlMs" or "expiresAtMs"'],
    [txn(touch('a', { ttlMs: null })), 'touch needs "ttlMs" or "expiresAtMs"'],
    [touch('a', { ttlMs: 0 }), `a change takes "ttlMs" from 1 to ${LEASE_TTL_MS_MAX}`],
    [touch('a', { expiresAtMs: 1_800_000_000 }), '"expiresAtMs" is a Unix time in milliseconds'],
    [touch('a', { ttlMs: 5, value: '2' }), 'touch takes a text "key", and "ttlMs" or "expiresAtMs"'],
    [touch(''), 'a key must have 1 to 4096 bytes, not 0'],
    [txn(touch('a'), put('a')), 'the key "a" is changed twice'],
  ])('is refused as %j', (command, message) => {
    expect(new Store().apply(command).error.message).toBe(message);
  });
});

describe('a list', () => {
  const keys = Array.from({ length: LIST_ITEMS_MAX + 1 }, (_, i) => `k${String(i).padStart(4, '0')}`);
  const fill = (value = '1') => {
    const store = new Store();
    for (const key of keys) store.apply(txn(put(key, { value, ttlMs: 9_000 })));
    return store;
  };

  it('has the deadline of a touch that falls between two pages, whatever came before or after it', async () => {
    const store = fill();
    const { items, index } = await store.list(() => {
      store.apply(put('k0001', { value: 'before' }));
      store.apply(txn(...keys.slice(0, 4).map((key) => touch(key))));
      store.apply(txn(put('k0002', { value: 'after', keepTtl: true }), { op: 'delete', key: 'k0003' }));
      store.apply(touch('k0000', { ttlMs: 60 }));
    });

    expect(index).toBe(store.index);
    expect(items.slice(0, 4).map(({ key, value, ttlMs }) => [key, value, ttlMs])).toEqual([
      ['k0000', '1', 60],
      ['k0001', 'before', 50],
      ['k0002', 'after', 50],
      ['k0004', '1', 9_000],
    ]);
  });

  it('gets the touches of more than a page in several responses', async () => {
    const store = fill('x'.repeat(4_000));
    const { items, pageCount } = await store.list((count) => {
      if (count === 3) for (const key of keys) store.apply(touch(key));
    });
    expect(items.map(({ ttlMs }) => ttlMs)).toEqual(keys.map(() => 50));
    expect(pageCount).toBeGreaterThan((await store.list(() => {})).pageCount);
  });

  it('starts again if the node has forgotten a touch, which costs a watch no history', async () => {
    const store = fill();
    const { items } = await store.list((count) => {
      if (count > 1) return;
      store.apply(touch('k0000'));
      const others = txn(...keys.slice(1).map((key) => touch(key, { ttlMs: 70 })));
      for (let done = 0; done < HISTORY_CHANGES_MAX; done += LIST_ITEMS_MAX) store.apply(others);
    });
    expect(items[0]?.ttlMs).toBe(50);
    expect(store.machine.changes.oldestIndex).toBe(1);
  });
});

describe('a counter', () => {
  it.each([
    ['an increment', increment('n', { ttlMs: 2_000 }), '2'],
    ['an increment that its bound refuses', increment('n', { ttlMs: 2_000, max: 1 }), '1'],
    ['an increment in a transaction', txn(increment('n', { ttlMs: 2_000 })), '2'],
    ['a transaction around an increment', { ...txn(increment('n')), ttlMs: 2_000 }, '2'],
  ])('that is permanent gets the TTL of %s at level 6', (_, command, value) => {
    const [before, after] = [DEADLINE_LEVEL, TOUCH_LEVEL].map((level) => {
      const store = new Store();
      store.apply(put('n'));
      store.apply(command, level);
      return store.get('n');
    });
    expect(before).toEqual({ value, index: Number(value) });
    expect(after).toEqual({ ...before, expiresAtMs: START_MS + 2_000, ttlMs: 2_000 });
  });

  it('that is permanent gets only the TTL of its own increment, from level 7 on', () => {
    const store = new Store();
    store.apply(txn(put('balance'), put('own'), put('alone')));
    const changes = [put('marker'), increment('balance'), increment('own', { ttlMs: 70 }), increment('new')];
    store.apply({ ...txn(...changes), ttlMs: 2_000 }, COUNTER_TTL_LEVEL);
    store.apply(increment('alone', { ttlMs: 80 }), COUNTER_TTL_LEVEL);

    expect(store.get('balance')).toEqual({ value: '2', index: 2 });
    expect(['marker', 'own', 'new', 'alone'].map((key) => store.get(key).ttlMs)).toEqual([2_000, 70, 2_000, 80]);
  });

  it('keeps its deadline or lease, and is changed by no other refusal', () => {
    const store = new Store();
    const { lease } = store.apply({ op: 'grant', ttlMs: 5_000 });
    store.apply({ ...txn(put('leased'), put('timed', { ttlMs: 9 })), lease });
    store.apply(txn(put('permanent'), put('text', { value: 'x' })));
    for (const key of ['leased', 'timed']) store.apply(increment(key, { ttlMs: 70 }));
    const hash = store.machine.hash();

    for (const key of ['leased', 'timed', 'text', 'missing']) store.apply(increment(key, { ttlMs: 70, max: 0 }));
    store.apply(txn(increment('permanent', { ttlMs: 70, max: 0 })));
    store.apply(increment('permanent', { max: 0 }));

    expect(store.machine.hash()).toBe(hash);
    expect([store.get('leased').lease, store.get('timed').ttlMs]).toEqual([lease, 9]);
  });

  it('returns its deadline with its count, from level 6 on', () => {
    const store = new Store();
    const command = increment('n', { ttlMs: 2_000, max: 2 });
    expect([store.apply(command, DEADLINE_LEVEL), store.apply(command), store.apply(command)]).toEqual([
      { ok: true, incremented: true, count: 1, index: 1 },
      { ok: true, incremented: true, count: 2, index: 2, expiresAtMs: START_MS + 2_000 },
      { ok: true, incremented: false, count: 2, expiresAtMs: START_MS + 2_000 },
    ]);
  });

  it.each([
    [1, -1, true],
    [0, -1, false],
    [4, 1, true],
    [5, 1, false],
    [10, -1, true],
    [10, 0, true],
    [-10, 1, true],
    [-10, 0, true],
  ])('at %i, between 0 and 5, takes %i: %s', (count, by, incremented) => {
    const store = new Store();
    store.apply(put('n', { value: String(count) }));
    expect(store.apply(increment('n', { by, min: 0, max: 5 })).incremented).toBe(incremented);
  });

  it('cannot fall while it is above max, below level 6', () => {
    const store = new Store();
    store.apply(put('n', { value: '10' }));
    expect(store.apply(increment('n', { by: -1, max: 5 }), DEADLINE_LEVEL).incremented).toBe(false);
  });

  it('refuses a withDeadline that is not true or false', () => {
    expect(new Store().apply(increment('n', { withDeadline: 'yes' })).error.code).toBe('bad-command');
  });

  it('refuses bounds that are swapped, but not equal ones', () => {
    expect(new Store().apply(increment('n', { min: 5, max: 0 })).error.message).toBe('"min" is above "max"');
    expect(new Store().apply(increment('n', { min: 1, max: 1 })).count).toBe(1);
  });
});

describe('a TTL', () => {
  it.each([
    [1, 1],
    [0.2, 1],
    [1_500.1, 1_501],
    [null, undefined],
  ])('of %s is stored as %s, wherever it is given', (ttlMs, stored) => {
    const store = new Store();
    store.apply(txn(put('a', { ttlMs }), increment('b', { ttlMs })));
    store.apply({ ...txn(put('c')), ttlMs });
    store.apply(increment('d', { ttlMs }));
    expect([...'abcd'].map((key) => [store.get(key).value, store.get(key).ttlMs])).toEqual(
      Array(4).fill(['1', stored]),
    );
  });

  it('as a time is rounded up too', () => {
    const store = new Store();
    store.apply(txn(put('a', { expiresAtMs: START_MS + 0.5, ttlMs: null })));
    expect(store.get('a').expiresAtMs).toBe(START_MS + 1);
  });

  it('of a lease is still at least a second', () => {
    expect(new Store().apply({ op: 'grant', ttlMs: 999 }).ok).toBe(false);
  });
});

it.each([
  [
    touch('a'),
    'with op put, get, delete, cas, replace, txn, grant, lock, release, expire, increment, deletePrefix, expireKeys or list',
  ],
  [txn(touch('a', { ttlMs: 1_000 })), 'the "op" of a change is put, delete, increment or deletePrefix'],
  [increment('a', { min: 0 }), 'optionally the integers "by", "max" and "ttlMs"'],
  [increment('a', { withDeadline: true }), 'optionally the integers "by", "max" and "ttlMs"'],
  [increment('a', { ttlMs: 999 }), 'a change takes "ttlMs" from 1000 to'],
  [txn(put('a', { ttlMs: null })), 'a change takes "ttlMs" from 1000 to'],
  [{ ...txn(put('a')), ttlMs: 1_000.5 }, 'txn takes "ttlMs" from 1000 to'],
])('%j needs level 6, and gets the refusal of 0.14.0 below it', (command, message) => {
  const store = new Store();
  expect(store.machine.neededLevel(encode(command))).toBe(TOUCH_LEVEL);
  expect(store.apply(command, DEADLINE_LEVEL).error.message).toContain(message);
  expect(store.apply(command).ok).toBe(true);
});
