import { expect, it } from 'vitest';
import { KeyTimer, KeyTimers, type Moment } from '../../../src/machines/kv/key-timers.ts';

const AT_MS = 1_800_000_000_000;
const ttlMs = 10_000;
const deadline = { atMs: AT_MS, ttlMs, index: 1 };

/** The clocks when the monotonic one reads `nowMs`, and a majority's are `wallMs` past the deadline. */
const at = (nowMs: number, wallMs: number): Moment => ({
  nowMs,
  passedMs: AT_MS + wallMs,
  notPassedMs: AT_MS + wallMs,
});
const listDue = (timers: KeyTimers, moment: Moment, weightMax = Infinity) =>
  [...timers.selectDue(moment, weightMax).timers].map(({ key }) => key);

it.each([
  ['before its deadline', at(ttlMs - 1, -1), false],
  ['at its deadline, although a suspend has stopped the monotonic clock', at(0, 0), true],
  ['after its TTL on a slewed clock, while a majority says that it is early', at(ttlMs + 999, -1), false],
  ['a tenth after its TTL, whatever the majority says', at(ttlMs + 1_000, -1e9), true],
  ['before its TTL, if the clocks cannot tell', { ...at(ttlMs - 1, 1e9), passedMs: -Infinity }, false],
  ['after its TTL, if the clocks cannot tell', { ...at(ttlMs, 0), passedMs: -Infinity }, true],
])('a key %s', (_, moment, isDue) => {
  const timers = new KeyTimers({ nowMs: () => 0 });
  timers.add('k', deadline);

  expect(new KeyTimer('k', deadline, 0).isDue(moment)).toBe(isDue);
  expect(listDue(timers, moment)).toEqual(isDue ? ['k'] : []);
});

it('a backstop that a majority contradicts is not looked at until the key can be due', () => {
  const timers = new KeyTimers({ nowMs: () => 0 });
  timers.add('k', deadline);
  const unsure = (nowMs: number, wallMs: number) => ({ ...at(nowMs, wallMs), passedMs: -Infinity });

  expect(listDue(timers, unsure(ttlMs + 100, -300))).toEqual([]);
  expect(timers.mayHaveDue(unsure(ttlMs + 399, -1))).toBe(false);
  expect(listDue(timers, unsure(ttlMs + 400, 0))).toEqual(['k']);
});

it('a selection ends at its limit, but never within the keys of one write and deadline', () => {
  const timers = new KeyTimers({ nowMs: () => 0 });
  for (const key of ['a', 'b', 'c']) timers.add(key, deadline);
  timers.add('other write', { ...deadline, index: 2 });
  timers.add('later', { ...deadline, atMs: AT_MS + 1 });

  expect(listDue(timers, at(0, 0), 1)).toEqual(['a', 'b', 'c']);
  expect(timers.selectDue(at(0, 0), 1).hasMore).toBe(true);
});

it('a timer waits again after a failed expiry, unless its key was rewritten meanwhile', async () => {
  const timers = new KeyTimers({ nowMs: () => 0 });
  const [kept, rewritten] = [timers.add('kept', deadline), timers.add('rewritten', deadline)];
  timers.beginExpiry([kept, rewritten], Promise.reject(new Error('not committed')));
  timers.remove(rewritten);
  expect([listDue(timers, at(0, 0)), timers.mayHaveDue(at(0, 0)), timers.isEmpty]).toEqual([[], true, false]);

  await expect(kept.expiry).rejects.toThrow('not committed');
  expect([listDue(timers, at(0, 0)), timers.expiringWeight]).toEqual([['kept'], 0]);
});
