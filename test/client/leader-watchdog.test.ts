import { beforeEach, expect, it, vi } from 'vitest';
import { LeaderWatchdog } from '../../src/client/transport/leader-watchdog.ts';
import { onAbort } from '../../src/lib/abort.ts';
import { EMPTY_BYTES } from '../../src/lib/bytes.ts';
import type { ExchangeResult } from '../../src/net/http/exchange.ts';

const NEVER_MS = 1e6;

beforeEach(() => {
  vi.useFakeTimers();
  return () => vi.useRealTimers();
});

/** Resolves with `answered`, or with the tenths of a second after which the request was given up. */
async function send(watchdog: LeaderWatchdog, answerMs: number, server = 'a') {
  const startedMs = performance.now();
  const post = (signal: AbortSignal) =>
    new Promise<ExchangeResult>((resolve) => {
      setTimeout(resolve, answerMs, { type: 'answered', status: 200, headers: {}, body: EMPTY_BYTES });
      onAbort(signal, () => resolve({ type: 'failed', sent: true, cause: 'cancelled', reason: '' }));
    });
  const { type } = await watchdog.guard(server, { timeoutMs: 60_000, silenceMs: 1_500 }, undefined, post);
  return type === 'answered' ? type : Math.round((performance.now() - startedMs) / 100);
}

it('waits while a node works through its queue, and no longer', async () => {
  const watchdog = new LeaderWatchdog(async () => false);
  const queued = [1_000, 2_000, 3_000, NEVER_MS].map((answerMs) => send(watchdog, answerMs));
  const elsewhere = send(watchdog, NEVER_MS, 'b');
  await vi.advanceTimersByTimeAsync(10_000);
  expect(await Promise.all([...queued, elsewhere])).toEqual(['answered', 'answered', 'answered', 45, 15]);
});

it.each([
  [10, 15],
  [500, 25],
])('gives up a dead connection while other calls take %i ms', async (answerMs, tenths) => {
  const watchdog = new LeaderWatchdog(async () => false);
  const dead = send(watchdog, NEVER_MS);
  for (let i = 0; i < 50; i++) {
    void send(watchdog, answerMs);
    await vi.advanceTimersByTimeAsync(100);
  }
  expect(await dead).toBe(tenths);
});
