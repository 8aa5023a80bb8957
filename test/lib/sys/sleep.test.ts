import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { sleep } from '../../../src/lib/sys/sleep.ts';
import { HOUR_MS, sleepOnClock } from '../../../src/lib/time.ts';
import { systemClock } from '../../../src/raft/clock.ts';

describe.each([
  ['sleep', sleep],
  ['sleepOnClock', (ms: number, signal?: AbortSignal) => sleepOnClock(systemClock, ms, signal)],
])('%s', (_, wait) => {
  it('resolves when the signal aborts, or has aborted before', async () => {
    const controller = new AbortController();
    const waiting = wait(HOUR_MS, controller.signal);
    controller.abort();
    await expect(waiting).resolves.toBeUndefined();
    await expect(wait(HOUR_MS, controller.signal)).resolves.toBeUndefined();
  });

  it('leaves no listener on the signal', async () => {
    const { signal } = new AbortController();
    await wait(1, signal);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });
});
