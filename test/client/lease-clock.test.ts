import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import type { KvConnection } from '../../src/client/coordination/kv-connection.ts';
import { LeaseKeeper, startStopwatch } from '../../src/client/coordination/lease-keeper.ts';
import { RaftError } from '../../src/lib/errors.ts';

async function holdLease({ isCutOff = false } = {}) {
  const time = { nowMs: 0, wallMs: 0, bootMs: 0 };
  const sent: string[] = [];
  let tick = () => {};
  const clock = {
    nowMs: () => time.nowMs,
    wallMs: () => time.wallMs,
    bootMs: () => time.bootMs,
    soon() {},
    after(_: number, callback: () => void) {
      tick = callback;
      return () => {};
    },
  };
  const send = async (op: string) => {
    sent.push(op);
    if (isCutOff && op === 'renew') throw new RaftError('unreachable', 'No node answered.');
    return { found: true, ended: [] };
  };
  const keeper = new LeaseKeeper({ clock, closed: new AbortController().signal, send: send as KvConnection['send'] });
  const lease = await keeper.keepAlive({ id: 1, ttlMs: 10_000, getAgeMs: startStopwatch(clock) });
  tick();
  return { lease, time, sent, tick: () => tick() };
}

it('a lease outlives a step of the wall clock, and is renewed at once', async () => {
  const { lease, time, sent, tick } = await holdLease();
  expect(sent).not.toContain('renew');
  time.wallMs += 15_000;
  tick();
  await setImmediate();
  expect([lease.remainingMs(), lease.signal.aborted, sent.at(-1)]).toEqual([10_000, false, 'renew']);
});

it.each([
  [15_000, 0],
  [3_000, 10_000],
])('after a step of %i ms and a failed renewal, a lease has %i ms left', async (stepMs, remainingMs) => {
  const { lease, time, tick } = await holdLease({ isCutOff: true });
  time.wallMs += stepMs;
  tick();
  await setImmediate();
  expect([lease.remainingMs(), lease.signal.aborted]).toEqual([remainingMs, remainingMs === 0]);
});

it('a lease is lost after its host has slept, whatever the wall clock shows', async () => {
  const { lease, time } = await holdLease();
  time.bootMs += 15_000;
  expect([lease.remainingMs(), lease.signal.aborted]).toEqual([0, true]);
});
