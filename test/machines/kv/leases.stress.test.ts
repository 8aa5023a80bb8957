import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { concatBytes, decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KvHistory } from '../../../src/machines/kv/kv-history.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { LEASE_LEVEL } from '../../../src/raft/model/level.ts';

class Store {
  readonly machine = new KvMachine(new KvHistory({ pageChangesMax: 2 }));
  index = 0;

  apply(command: object, level = LEASE_LEVEL) {
    const index = logIndex(++this.index);
    return JSON.parse(decodeUtf8(this.machine.apply(index, encodeUtf8(JSON.stringify(command)), level, 1_000 * index)));
  }

  query(query: object) {
    return JSON.parse(decodeUtf8(this.machine.query(encodeUtf8(JSON.stringify(query)))));
  }

  get keys(): readonly string[] {
    return [...this.machine.items.keys()];
  }

  get snapshot(): Uint8Array {
    return concatBytes([...this.machine.snapshot()]);
  }
}

const put = (key: string, value = '1') => ({ op: 'put', key, value });
const claim = (owner: string, more = {}) => ({
  op: 'lock',
  lock: 'job',
  owner,
  ttlMs: 1_000,
  wait: true,
  ...more,
});

describe('a transaction', () => {
  it.each([
    [
      { key: 'a', value: '1' },
      { key: 'a', value: '2' },
    ],
    [
      { key: 'a', index: 1 },
      { key: 'a', index: 2 },
    ],
    [
      { key: 'a', exists: true },
      { key: 'x', exists: true },
    ],
    [
      { key: 'x', exists: false },
      { key: 'a', exists: false },
    ],
    [
      { lock: 'job', token: 2 },
      { lock: 'job', token: 1 },
    ],
  ])('changes all keys if %j, and none if also %j', (holds, fails) => {
    const store = new Store();
    store.apply(put('a'));
    store.apply(claim('ann'));
    const changes = [put('b'), { op: 'delete', key: 'a' }];

    expect(store.apply({ op: 'txn', conditions: [holds, fails], changes })).toEqual({
      ok: true,
      applied: false,
      failed: [1],
    });
    expect(store.keys).toEqual(['a']);
    expect(store.apply({ op: 'txn', conditions: [holds], changes })).toEqual({
      ok: true,
      applied: true,
      index: 4,
    });
    expect(store.keys).toEqual(['b']);
  });

  it.each([
    [{ changes: [put('a'), put('a')] }, 'bad-command'],
    [{ changes: [put('a'), put('')] }, 'bad-key'],
    [{ changes: [put('a'), null] }, 'bad-command'],
    [{ changes: [put('a')], condition: [] }, 'bad-command'],
    [{ changes: [put('a')], conditions: [{ key: 'a', value: '1', index: 1 }] }, 'bad-command'],
    [{ changes: [put('a')], ttlMs: 30 }, 'bad-command'],
    [{ changes: [put('a')], lease: 7 }, 'no-lease'],
  ])('%j changes nothing', (fields, code) => {
    const store = new Store();
    expect(store.apply({ op: 'txn', ...fields }).error.code).toBe(code);
    expect(store.keys).toEqual([]);
  });

  it('gets the response of older releases below its level', () => {
    const command = { op: 'txn', changes: [put('a')] };
    expect(new Store().apply(command, 0).error.message).toMatch(/delete, cas or list$/);
    expect(new Store().apply(command, 1).error.message).toMatch(/delete, cas, replace or list$/);
  });

  it('is on one page of the history', () => {
    const store = new Store();
    store.apply({ op: 'txn', changes: [put('a'), put('b'), put('c')] });
    store.apply(put('d'));
    const page = store.machine.changes.read(logIndex(1), { type: 'prefix', prefix: '' });
    expect(page).toMatchObject({ changes: [{ key: 'a' }, { key: 'b' }, { key: 'c' }], next: 2 });
  });
});

describe('a lease', () => {
  it('takes its keys along, except those that were written without it since', () => {
    const store = new Store();
    const { lease } = store.apply({ op: 'grant', ttlMs: 1_000 });
    store.apply({ op: 'txn', changes: [put('a'), put('b'), put('c')], lease });
    store.apply(put('b'));
    store.apply({ op: 'expire', lease });

    expect(store.keys).toEqual(['b']);
    expect(store.query({ op: 'renew', leases: [lease] }).ended).toEqual([lease]);
  });

  it('has a limited number of keys, which can be written again', () => {
    const store = new Store();
    const { lease } = store.apply({ op: 'grant', ttlMs: 1_000 });
    store.apply({ op: 'txn', changes: Array.from({ length: 1_000 }, (_, i) => put(`${i}`)), lease });

    expect(store.apply({ op: 'txn', changes: [put('7')], lease }).applied).toBe(true);
    expect(store.apply({ op: 'txn', changes: [put('new')], lease }).error.code).toBe('lease-full');
  });

  it('of a key with a time is replaced by the next one', () => {
    const store = new Store();
    for (const _ of [1, 2]) store.apply({ op: 'txn', changes: [put('a')], ttlMs: 1_000 });

    expect(store.apply({ op: 'expire', lease: 1 }).found).toBe(false);
    expect(store.query({ op: 'get', key: 'a' }).lease).toBe(2);
  });

  it('leaves a state and a snapshot as older releases have them', () => {
    const store = new Store();
    store.apply(claim('ann'));
    store.apply({ op: 'txn', changes: [put('a')], lease: 1 });
    store.apply({ op: 'release', lease: 1 });

    expect([store.machine.hash(), store.machine.stateBytes, decodeUtf8(store.snapshot)]).toEqual([
      0,
      0,
      '["raft-kv",1,0]\n',
    ]);
  });
});

describe('a lock', () => {
  it('gives each free slot to the one that has waited longest', () => {
    const store = new Store();
    for (const owner of ['ann', 'bob', 'cy', 'dee', 'eve']) store.apply(claim(owner, { slots: 2 }));
    store.apply({ op: 'release', lease: 3 });
    store.apply({ op: 'expire', lease: 1 });

    const holders = [
      { owner: 'dee', lease: 4, slot: 1, token: 7, sinceMs: 7_000 },
      { owner: 'bob', lease: 2, slot: 2, token: 2, sinceMs: 2_000 },
    ];
    const lock = { name: 'job', slots: 2, holders, waiting: 1 };
    const waiters = [{ owner: 'eve', lease: 5, sinceMs: 5_000 }];
    expect(store.query({ op: 'locks' }).locks).toEqual([{ ...lock, waiters }]);
    expect(store.apply(claim('fay', { slots: 2, wait: false }))).toEqual({ ok: true, taken: lock });
  });

  it('is listed with its first ten waiters', () => {
    const store = new Store();
    for (let i = 0; i < 13; i++) store.apply(claim(`client-${i}`));

    const waiters = Array.from({ length: 10 }, (_, i) => ({ owner: `client-${i + 1}` }));
    expect(store.query({ op: 'locks' }).locks).toMatchObject([{ waiting: 12, waiters }]);
  });

  it('takes no claim that does not wait, or has another number of slots', () => {
    const store = new Store();
    store.apply(claim('ann'));

    expect(store.apply(claim('bob', { wait: false })).taken.holders).toMatchObject([{ owner: 'ann' }]);
    expect(store.apply(claim('bob', { slots: 2 })).error.code).toBe('other-slots');
    expect(store.machine.leaseTable.leases.size).toBe(1);
  });
});

it('a store that is restored before each command behaves like one that never is', async () => {
  const lease = fc.integer({ min: 1, max: 12 });
  const changes = fc.subarray([put('a'), put('b'), { op: 'delete', key: 'a' }, put('c')]);
  const command = fc.oneof(
    fc.constantFrom<object>(claim('ann'), claim('bob', { lock: 'other', slots: 2 }), put('b'), {
      op: 'grant',
      ttlMs: 1_000,
    }),
    fc.record({ op: fc.constant('release'), lease }),
    fc.record(
      { op: fc.constant('txn'), changes, lease, ttlMs: fc.constant(1_000) },
      { requiredKeys: ['op', 'changes'] },
    ),
  );
  await fc.assert(
    fc.property(fc.array(command, { minLength: 30 }), (commands) => {
      const [steady, restored] = [new Store(), new Store()];
      for (const each of commands) {
        restored.machine.restore(restored.snapshot, logIndex(restored.index));
        expect(restored.apply(each)).toEqual(steady.apply(each));
        expect(restored.machine.hash()).toBe(steady.machine.hash());
      }
      expect(decodeUtf8(restored.snapshot)).toBe(decodeUtf8(steady.snapshot));
    }),
  );
});
