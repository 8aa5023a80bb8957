import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { type FetchReport, Link } from '../../src/client/link.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { statusOf } from '../cli/statuses.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const HUNG = 60_000;

/** Each server answers its requests after the listed delays, of which the last one repeats. */
async function survey(delays: Record<string, number[]>, link = new Link()) {
  const fetchReport: FetchReport = (server, timeoutMs, signal) =>
    new Promise((resolve) => {
      const own = delays[server] ?? [];
      const fail = () => resolve({ server, type: 'silent', isRefused: false, error: new RaftError('unreachable', '') });
      setTimeout(resolve, own.length > 1 ? own.shift() : own[0], { server, type: 'status', status: statusOf('1') });
      setTimeout(fail, timeoutMs);
      signal?.addEventListener('abort', fail);
    });
  const startedAtMs = performance.now();
  const result = link
    .survey(fetchReport, (ask) => Promise.all(Object.keys(delays).map(ask)), { timeoutMs: 500, contactMs: 5_000 })
    .then((reports) => [reports.filter(({ type }) => type === 'status').length, performance.now() - startedAtMs]);
  await vi.runAllTimersAsync();
  return await result;
}

it.each<[string, Record<string, number[]>, number, number]>([
  ['waits for distant nodes', { a: [1_800], b: [2_000] }, 2, 2_000],
  ['gives up a hung node beside a near one', { a: [10], b: [HUNG] }, 1, 500],
  ['gives up a hung node beside a distant one', { a: [1_800], b: [HUNG] }, 1, 2_700],
  ['gets past a hung node behind a load balancer', { a: [HUNG, 10] }, 1, 510],
  ['ends if all nodes hang', { a: [HUNG], b: [HUNG] }, 0, 5_000],
])('a survey %s', async (_, delays, answerCount, simulatedMs) => {
  expect(await survey(delays)).toEqual([answerCount, simulatedMs]);
});

it('fits timeouts to the latest answer, which may have used an open connection', async () => {
  const link = new Link();
  for (const [delayMs, timeoutMs] of [
    [1_800, 2_700],
    [600, 2_700],
    [10, 500],
    [1_000, 1_500],
  ] as const) {
    await survey({ a: [delayMs] }, link);
    expect(link.stretch(500)).toBe(timeoutMs);
  }
});
