import { describe, expect, it } from 'vitest';
import { concatBytes, decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { addTtlStart } from '../../../src/machines/kv/key-expiry.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { buildRestoredState } from '../../../src/machines/kv/kv-snapshot.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { DEADLINE_LEVEL, SCOPE_LEVEL } from '../../../src/raft/model/level.ts';
import { decodeSessionSnapshot, encodeSessions } from '../../../src/raft/sessions/session-snapshot.ts';

const START_MS = 1_800_000_000_000;
const encode = (request: object) => encodeUtf8(JSON.stringify(request));
const put = (key: string, more = {}) => ({ op: 'put', key, value: '1', ...more });
const txn = (...changes: object[]) => ({ op: 'txn', changes });
const increment = (key: string, more = {}) => ({ op: 'increment', key, ...more });
const deletePrefix = (prefix: string) => ({ op: 'deletePrefix', prefix });

class Store {
  readonly machine = new KvMachine();
  index = 0;

  /** Applies a command as a leader would append it. The entry's own time is wrong, and must not matter. */
  apply(command: object, level = DEADLINE_LEVEL) {
    const bytes = level < DEADLINE_LEVEL ? encode(command) : addTtlStart(encode(command), () => START_MS);
    return JSON.parse(decodeUtf8(this.machine.apply(logIndex(++this.index), bytes, level, 5)));
  }

  get(key: string) {
    const { ok, found, index, ...item } = JSON.parse(decodeUtf8(this.machine.query(encode({ op: 'get', key }))));
    return found ? item : undefined;
  }

  get snapshot(): Uint8Array {
    return concatBytes([...this.machine.snapshot()]);
  }
}

describe('a deadline', () => {
  it('belongs to each put, takes precedence over that of its transaction, and needs no lease', () => {
    const store = new Store();
    const changes = [put('a'), put('b', { ttlMs: 2_000 }), put('c', { expiresAtMs: START_MS + 7 })];
    store.apply({ op: 'txn', changes, ttlMs: 9_000, startMs: 1 });

    expect(['a', 'b', 'c'].map((key) => store.get(key))).toEqual([
      { value: '1', expiresAtMs: START_MS + 9_000, ttlMs: 9_000 },
      { value: '1', expiresAtMs: START_MS + 2_000, ttlMs: 2_000 },
      { value: '1', expiresAtMs: START_MS + 7 },
    ]);
    expect([store.machine.leaseTable.leases.size, store.machine.deadlineCount]).toEqual([0, 3]);
  });

  it('is the earlier of a time and a TTL', () => {
    const store = new Store();
    const both = { ttlMs: 2_000, expiresAtMs: START_MS + 3_000 };
    store.apply(txn(put('a', both), put('b', { ...both, ttlMs: 4_000 })));
    expect([store.get('a').expiresAtMs, store.get('b').expiresAtMs]).toEqual([START_MS + 2_000, START_MS + 3_000]);
  });

  it('ends with a plain put, and stays with keepTtl, as a lease does', () => {
    const store = new Store();
    const { lease } = store.apply({ op: 'grant', ttlMs: 5_000 });
    store.apply({ ...txn(put('leased'), put('a', { ttlMs: 1_000 }), put('b', { ttlMs: 1_000 })), lease });
    store.apply({
      ...txn(...['a', 'leased', 'new'].map((key) => put(key, { value: '2', keepTtl: true }))),
      ttlMs: 3_000,
    });
    store.apply(put('b'));

    expect(['a', 'leased', 'new', 'b'].map((key) => store.get(key))).toEqual([
      { value: '2', expiresAtMs: START_MS + 1_000, ttlMs: 1_000 },
      { value: '2', lease },
      { value: '2', expiresAtMs: START_MS + 3_000, ttlMs: 3_000 },
      { value: '1' },
    ]);
    expect(store.machine.deadlineCount).toBe(2);
  });

  it('cannot be kept for a missing key, which would become permanent', () => {
    const store = new Store();
    expect(store.apply(txn(put('a'), put('gone', { keepTtl: true })))).toEqual({
      ok: true,
      applied: false,
      failed: [],
      failedChanges: [1],
    });
    expect(store.machine.items.size).toBe(0);
  });

  it('is expired only if it is not newer than the expiry, however often it was kept', () => {
    const store = new Store();
    store.apply({ ...txn(put('kept'), put('renewed'), put('permanent')), ttlMs: 1_000 });
    store.apply(txn(increment('kept'), put('renewed', { ttlMs: 1_000 }), put('permanent')));

    const expiry = { op: 'expireKeys', keys: ['kept', 'renewed', 'permanent', 'absent'], through: 1 };
    expect(store.apply(expiry)).toEqual({ ok: true, deleted: 1 });
    expect([...store.machine.items.keys()]).toEqual(['renewed', 'permanent']);
  });

  it('is in the hash, the snapshot and a restored cluster, and is never shown to a watch', () => {
    const [store, other, loaded, restored] = [new Store(), new Store(), new Store(), new Store()];
    store.apply(txn(put('a', { ttlMs: 1_000 }), put('b', { expiresAtMs: START_MS })));
    other.apply(txn(put('a', { ttlMs: 1_001 }), put('b', { expiresAtMs: START_MS })));
    expect(other.machine.hash()).not.toBe(store.machine.hash());
    expect(JSON.stringify(store.machine.items.get('a'))).toBe('{"index":1,"type":"put","key":"a","value":"1"}');
    const { lease } = store.apply({ op: 'grant', ttlMs: 5_000 });
    store.apply({ ...txn(increment('a'), put('c')), lease });

    loaded.machine.restore(store.snapshot, logIndex(3));
    const state = concatBytes([encodeSessions({ evictedThroughIndex: logIndex(0), sessions: [] }), store.snapshot]);
    restored.machine.restore(
      decodeSessionSnapshot(buildRestoredState(state, logIndex(99))).machineSnapshot,
      logIndex(99),
    );

    expect([loaded.machine.hash(), loaded.machine.stateBytes]).toEqual([
      store.machine.hash(),
      store.machine.stateBytes,
    ]);
    expect([restored.get('a'), restored.get('b')]).toEqual([store.get('a'), store.get('b')]);
    expect(restored.get('c').lease).not.toBe(lease);
  });

  it.each([{ expiresAtMs: 1_800_000_000 }, { ttlMs: 5 }, { keepTtl: 'yes' }, { ttl: 5_000 }])('refuses %j', (field) => {
    expect(new Store().apply(txn(put('a', field))).error.code).toBe('bad-command');
  });
});

describe('below level 5', () => {
  it.each([
    increment('a'),
    deletePrefix('a'),
    txn(increment('a')),
    txn(put('a', { ttlMs: 1_000 })),
    { ...txn(), startMs: 1 },
  ])('%j is refused, and waits for the level', (command) => {
    const store = new Store();
    expect(store.machine.neededLevel(encode(command))).toBe(DEADLINE_LEVEL);
    expect(store.apply(command, SCOPE_LEVEL).error.code).toBe('bad-command');
  });

  it('a TTL is a lease, whose length only a query shows, and which later writes can keep', () => {
    const store = new Store();
    store.apply({ ...txn(put('a')), ttlMs: 4_000 }, SCOPE_LEVEL);
    const item = { value: '1', index: 1, lease: 1 };

    expect(store.apply({ op: 'get', key: 'a' }, SCOPE_LEVEL)).toEqual({ ok: true, found: true, ...item });
    expect(store.apply({ op: 'list' }, SCOPE_LEVEL)).toEqual({ ok: true, items: [{ key: 'a', ...item }], more: false });
    expect(decodeUtf8(store.snapshot)).toMatch(/^\["raft-kv",2,/);
    store.apply(increment('a'));
    expect(store.get('a')).toEqual({ value: '2', lease: 1, ttlMs: 4_000 });
  });
});

describe('increment', () => {
  it('counts from 0, sets a TTL only on a new key, and answers at its bound', () => {
    const store = new Store();
    expect(store.apply(increment('n', { ttlMs: 1_000 }))).toEqual({ ok: true, incremented: true, count: 1, index: 1 });
    expect(store.apply(increment('n', { by: 4, max: 5, ttlMs: 9_000 })).count).toBe(5);
    expect(store.apply(increment('n', { max: 5 }))).toEqual({ ok: true, incremented: false, count: 5 });
    expect(store.apply(increment('n', { by: -7 })).count).toBe(-2);
    expect(store.apply(increment('none', { max: 0 }))).toEqual({ ok: true, incremented: false, count: 0 });

    expect([store.get('n'), store.get('none')]).toEqual([
      { value: '-2', expiresAtMs: START_MS + 1_000, ttlMs: 1_000 },
      undefined,
    ]);
  });

  it.each(['', ' 1', '01', '+1', '-0', '1.0', '1e3', '0x10', 'NaN', '9007199254740992'])(
    'refuses the value %j',
    (value) => {
      const store = new Store();
      store.apply(put('n', { value }));
      expect(store.apply(txn(put('other'), increment('n'))).error.code).toBe('not-integer');
      expect([store.get('n').value, store.get('other')]).toEqual([value, undefined]);
    },
  );

  it.each([1, -1])('refuses an overflow by %d', (by) => {
    const store = new Store();
    store.apply(increment('n', { by: by * Number.MAX_SAFE_INTEGER }));
    expect(store.apply(increment('n', { by })).error.code).toBe('overflow');
  });

  it.each([{ by: 1.5 }, { by: '1' }, { max: null }, { key: '' }])('refuses %j', (field) => {
    expect(new Store().apply(increment('n', field)).ok).toBe(false);
  });

  it('fails a transaction at its bound, and otherwise reports its result there', () => {
    const store = new Store();
    const command = txn(put('order'), increment('sold', { max: 1 }), deletePrefix('cart/'));
    expect(store.apply(command)).toEqual({ ok: true, applied: true, index: 1, results: [null, 1, 0] });
    expect(store.apply(command)).toEqual({ ok: true, applied: false, failed: [], failedChanges: [1] });
  });
});

describe('deletePrefix', () => {
  it("spares raft's own keys unless it names them, and refuses the empty prefix", () => {
    const store = new Store();
    store.apply(txn(...['q', 'r', 'raft/x', 'ru', 's'].map((key) => put(key))));

    expect(store.apply(deletePrefix('')).ok).toBe(false);
    expect(store.apply(deletePrefix('r'))).toEqual({ ok: true, deleted: 2, index: 3 });
    expect(store.apply(deletePrefix('raft/')).deleted).toBe(1);
    expect([...store.machine.items.keys()]).toEqual(['q', 's']);
  });

  it('deletes 10,000 keys in an entry, and none if there are more', () => {
    const store = new Store();
    store.apply(txn(...Array.from({ length: 10_000 }, (_, i) => put(`a/${i}`))));
    store.apply(put('ab'));

    for (const command of [
      deletePrefix('a'),
      txn(deletePrefix('a/'), deletePrefix('ab')),
      txn(deletePrefix('a/'), { op: 'delete', key: 'ab' }),
    ])
      expect(store.apply(command).error.code).toBe('too-many-keys');
    expect(store.apply(deletePrefix('a/')).deleted).toBe(10_000);
  });

  it.each([put('a/'), put('a/b'), deletePrefix('a'), deletePrefix('a/')])('refuses %j in its transaction', (change) => {
    expect(new Store().apply(txn(change, put('a.'), deletePrefix('a/'))).error.message).toMatch(
      /no other change may be under it/,
    );
  });
});

it.each(['["a",1,1]', '["a","1",1,"soon",null,1]', '["a","1",1,5,null]'])(
  'a snapshot with the item %s is damaged',
  (row) => {
    const snapshot = encodeUtf8(`["raft-kv",3,1,0]\n${row}\n`);
    expect(() => new KvMachine().restore(snapshot, logIndex(1))).toThrow('item 1 is incomplete');
  },
);
