import { describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { addTtlStart } from '../../../src/machines/kv/key-expiry.ts';
import { UnappliedDeadlines } from '../../../src/machines/kv/unapplied-deadlines.ts';

const START_MS = 1_800_000_000_000;
const SOON = { ttlMs: 50 };
const LATER = { ttlMs: 900 };
const put = (key: string, lifetime = {}) => ({ op: 'put', key, value: '1', ...lifetime });
const txn = (...changes: object[]) => ({ op: 'txn', changes });

describe.each([
  ['a touch', { op: 'touch', key: 'a', ...SOON }],
  ['an increment', { op: 'increment', key: 'a', ...SOON }],
  ['the first change', txn(put('a', SOON), put('b', LATER))],
  ['a middle change', txn(put('b', LATER), put('a', SOON), put('c'))],
  ['the last change', txn(put('b'), put('c', LATER), { op: 'touch', key: 'a', ...SOON })],
  ['a time before its TTL', txn(put('b'), put('a', { ...LATER, expiresAtMs: START_MS + 50 }))],
  ['a TTL before its time', txn(put('b'), put('a', { ...SOON, expiresAtMs: START_MS + 900 }))],
  ['a whole transaction', { ...txn(put('b'), put('a')), ...SOON }],
])('the unapplied deadline of %s', (_, command) => {
  function track() {
    const [unapplied, applied] = [new UnappliedDeadlines(), Promise.withResolvers<void>()];
    unapplied.track(
      addTtlStart(encodeUtf8(JSON.stringify(command)), () => START_MS),
      () => applied.promise,
    );
    const find = (key: string, afterMs: number) =>
      unapplied.findDue([{ op: 'get', key }], { nowMs: 0, passedMs: START_MS + afterMs, notPassedMs: 0 });
    return { find, apply: applied.resolve };
  }

  it('holds the readers of its key once it is due, and no others', () => {
    const { find } = track();
    expect([find('a', 49), find('a', 50), find('other', 50)]).toEqual([undefined, expect.any(Promise), undefined]);
  });

  it('holds nobody once it is applied', async () => {
    const { find, apply } = track();
    apply();
    await find('a', 50);
    expect(find('a', 50)).toBeUndefined();
  });
});
