import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { ClusterChoice } from '../../src/client/cluster-choice.ts';
import { Deadline, retryUntilDone } from '../../src/client/deadline.ts';
import type { FetchReport } from '../../src/client/link.ts';
import { Router } from '../../src/client/router.ts';
import type { ServerReport } from '../../src/client/survey.ts';
import { onAbort } from '../../src/lib/abort.ts';
import { RaftError, toRaftError } from '../../src/lib/errors.ts';
import { member, statusOf } from '../cli/statuses.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const HUNG = 60_000;
const members = ['1', '2', '3'].map((id) => member(id));
const URLS = members.map(({ url }) => url ?? '');

/** Creates the router for three nodes, of which the first leads. Each answers after its time in `delays`. */
function createRouter(delays: number[], { servers = URLS, serverTimeoutMs = 0, hasClusterId = true } = {}) {
  const fetchReport: FetchReport = (server, timeoutMs, signal) =>
    new Promise((resolve) => {
      const position = URLS.indexOf(server);
      const role = position === 0 ? 'leader' : 'follower';
      const status = { ...statusOf(String(position + 1), { members, role }), clusterId: 'c', leaderId: '1' };
      const end = (report: ServerReport) => {
        for (const timer of timers) clearTimeout(timer);
        resolve(report);
      };
      const fail = () => end({ server, type: 'silent', isRefused: false, error: new RaftError('unreachable', '') });
      const timers = [
        setTimeout(end, delays[position], { server, type: 'status', status }),
        setTimeout(fail, timeoutMs),
      ];
      onAbort(signal, fail);
      if (signal?.aborted) fail();
    });
  const cluster = new ClusterChoice({ servers, clusterId: hasClusterId ? 'c' : undefined });
  const stretch = (ms: number) => (serverTimeoutMs ? ms : cluster.link.stretch(ms));
  const statusTimeoutMs = serverTimeoutMs || 500;
  const router = new Router({ servers, cluster, hasClusterId, statusTimeoutMs, stretch, fetchReport });
  /** Makes a call that needs one survey. Resolves with the simulated time that it took, or its error code. */
  const call = (timeoutMs = 5_000, signal?: AbortSignal) => {
    const deadline = new Deadline(timeoutMs, signal);
    const attempt = async () => {
      await router.surveyForWriteServer(deadline);
      const value = performance.now() - deadline.startedAtMs;
      return deadline.isCancelled ? undefined : ({ type: 'done', value } as const);
    };
    return router.runCall('leader', deadline, attempt).catch((error: unknown) => toRaftError(error).code);
  };
  return { router, cluster, call };
}

async function finish<T>(promise: Promise<T>): Promise<T> {
  await vi.runAllTimersAsync();
  return await promise;
}

it.each([
  ['has become fast', 10, {}, 500],
  ['is distant, with open connections', 600, {}, 2_700],
  ['is distant, but the caller has chosen the timeout', 600, { serverTimeoutMs: 1_000 }, 1_000],
])('after a slow start, the wait for a hung leader fits a link that %s', async (_, laterMs, options, expectedMs) => {
  const delays = [1_800, 1_800, 1_800];
  const { call } = createRouter(delays, options);
  await finish(call());
  delays.splice(0, 3, HUNG, laterMs, laterMs);

  expect(await finish(call())).toBe(expectedMs);
});

it('one slow answer of the only configured server does not delay the search for the other members', async () => {
  const delays = [3_700, 10, 10];
  const { call } = createRouter(delays, { servers: URLS.slice(0, 1) });
  const first = call();
  await vi.advanceTimersByTimeAsync(3_600);
  // The call's repeated requests are still slow, so only a later one can show that the link has recovered.
  delays[0] = 10;
  expect(await finish(first)).toBe(3_700);
  delays[0] = HUNG;

  expect(await finish(call())).toBe(510);
});

it('the search for the other members does not get the time of a call a second time', async () => {
  const delays = [1_800, HUNG, HUNG];
  const { call } = createRouter(delays, { servers: URLS.slice(0, 1) });
  await finish(call());
  delays[0] = HUNG;

  expect(await finish(call(2_000))).toBe(2_100);
});

it.each([
  ['at the first contact', false],
  ['that would go on to the other members', true],
])('a cancelled call leaves no timer of a survey %s', async (_, knowsMembers) => {
  const delays = [10, HUNG, HUNG];
  const { call } = createRouter(delays, { servers: URLS.slice(0, 1) });
  if (knowsMembers) await finish(call());
  delays[0] = HUNG;
  const stop = new AbortController();
  const result = call(5_000, stop.signal);
  await vi.advanceTimersByTimeAsync(100);
  stop.abort();
  await vi.advanceTimersByTimeAsync(0);

  expect([await result, vi.getTimerCount()]).toEqual(['stopping', 0]);
});

it('a cancelled call leaves its survey to the call that shares it', async () => {
  const { call } = createRouter([1_800, 1_800, 1_800]);
  const stop = new AbortController();
  const results = Promise.all([call(5_000, stop.signal), call()]);
  await vi.advanceTimersByTimeAsync(100);
  stop.abort();

  expect(await finish(results)).toEqual(['stopping', 1_800]);
});

it('a cancelled call ends the probes of its leader', async () => {
  const { router, call } = createRouter([HUNG, HUNG, HUNG]);
  void router.isLeaderReplaced(URLS[0] ?? '');
  await call(5_000, AbortSignal.abort());
  await vi.advanceTimersByTimeAsync(0);

  expect(vi.getTimerCount()).toBe(0);
});

it('a survey that ends with its cancelled call chooses no cluster', async () => {
  const { cluster, call } = createRouter([10, 60], { servers: URLS.slice(0, 2), hasClusterId: false });
  const stop = new AbortController();
  const result = call(5_000, stop.signal);
  await vi.advanceTimersByTimeAsync(35);
  stop.abort();
  await vi.advanceTimersByTimeAsync(200);

  expect([await result, cluster.id]).toEqual(['stopping', undefined]);
});

it.each([
  ['no-leader', 25],
  ['too-many', 170],
] as const)('three retries after %s take %d ms', async (code, expectedMs) => {
  const deadline = new Deadline(5_000, undefined);
  let count = 0;
  const call = retryUntilDone('command', deadline, async () =>
    ++count <= 3
      ? { type: 'again', error: new RaftError(code, '') }
      : { type: 'done', value: performance.now() - deadline.startedAtMs },
  );

  expect(await finish(call)).toBe(expectedMs);
});
