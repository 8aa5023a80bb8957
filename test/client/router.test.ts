import { expect, it, onTestFinished, vi } from 'vitest';
import { ClusterChoice } from '../../src/client/cluster-choice.ts';
import { Deadline } from '../../src/client/deadline.ts';
import type { NodeStatus } from '../../src/client/protocol/schema.ts';
import { Router } from '../../src/client/router.ts';
import type { ServerReport } from '../../src/client/survey.ts';
import { classifyQueryResult } from '../../src/client/transport/response-outcome.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { IDLE_STATUS } from '../raft/transport/nodes.ts';

/** Creates the router for three nodes, of which those in `up` answer that node 1 leads. */
function createRouter(up: readonly string[], fetchRelayed = async () => undefined) {
  const servers = ['1', '2', '3'];
  const common = {
    clusterId: 'c',
    leaderId: '1',
    leaderUrl: '1',
    term: 1,
    members: servers.map((id) => ({ id, url: id, part: 'voter' })),
  };
  const fetchReport = vi.fn(async (server: string): Promise<ServerReport> => {
    const status = { ...IDLE_STATUS, ...common, id: server, role: server === common.leaderId ? 'leader' : 'follower' };
    return up.includes(server)
      ? { server, type: 'status', status: status as unknown as NodeStatus }
      : { server, type: 'silent', isRefused: false, error: new RaftError('unreachable', 'It is silent.') };
  });
  const cluster = new ClusterChoice({ servers, clusterId: 'c' });
  const deps = { servers, cluster, hasClusterId: true, statusTimeoutMs: 500, waitsWhileDown: () => false };
  const router = new Router({ ...deps, stretch: (ms) => ms, fetchReport, fetchRelayed });
  return { router, common, fetchReport, deadline: new Deadline(60_000, undefined) };
}

it.each([
  [['1', '2'], true],
  [['1'], false],
  [['2', '3'], false],
])('with answers from %j, a timeout counts as an overload: %s', async (up, isServing) => {
  const { router, deadline } = createRouter(up);
  await router.findWriteServer(deadline);
  expect(router.isServing(deadline)).toBe(isServing);
});

it.each([true, false])('the client inside a node, and no other, goes on while nothing listens: %s', async (waits) => {
  const servers = ['1'];
  const error = new RaftError('unreachable', 'Nothing listens.');
  const router = new Router({
    ...{ servers, cluster: new ClusterChoice({ servers, clusterId: 'c' }), hasClusterId: true, statusTimeoutMs: 500 },
    waitsWhileDown: () => waits,
    stretch: (ms) => ms,
    fetchReport: async (server) => ({ server, type: 'silent', isRefused: true, error }),
  });

  const outcome = await router.findWriteServer(new Deadline(60_000, undefined)).catch(({ code }) => code);

  expect(outcome).toBe(waits ? undefined : 'unreachable');
});

it('a stale read that has waited does not ask the silent nodes again', async () => {
  const { router, deadline, fetchReport } = createRouter(['3']);
  for (const hasSurveyed of [false, true]) expect(await router.findStaleReadServer(deadline, hasSurveyed)).toBe('3');
  expect(fetchReport).toHaveBeenCalledTimes(3);
});

it.each([
  ['that runs out of time keeps the leader', 1, true],
  ['that is given up early is a sign of an outage', 60_000, false],
])('an attempt %s', async (_, timeoutMs, isServing) => {
  const { router, deadline, fetchReport } = createRouter(['1', '2', '3']);
  const own = new Deadline(timeoutMs, undefined);
  const answer = { type: 'answered', status: 200, headers: {}, body: new Uint8Array() } as const;
  for (const exchange of [answer, { type: 'failed', sent: true, cause: 'time', reason: '' } as const])
    router.record('1', exchange, own, () => classifyQueryResult('1', exchange));

  expect(router.isServing(deadline)).toBe(isServing);
  await router.findWriteServer(deadline);
  expect(fetchReport).toHaveBeenCalledTimes(isServing ? 0 : 3);
});

it('stops waiting for the relayed status of a hung leader once it has a successor', async () => {
  const { router, common, deadline } = createRouter(['2', '3'], () => {
    Object.assign(common, { leaderId: '2', leaderUrl: '2', term: 2 });
    return new Promise(() => {});
  });
  expect(await router.findLeader(deadline)).toMatchObject({ server: '1', type: 'silent' });
  expect(await router.findLeader(deadline)).toMatchObject({ server: '2', type: 'status' });
});

it.each([
  [300, '2', 7],
  [10, '1', 3],
])('after a transfer, calls of %i ms at the former leader lead to node %s', async (callMs, expected, requestCount) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { router, common, deadline, fetchReport } = createRouter(['1', '2', '3']);
  await router.findWriteServer(deadline);
  Object.assign(common, { leaderId: '2', leaderUrl: '2', term: 2 });
  await vi.advanceTimersByTimeAsync(2_000);
  const answer = { type: 'answered', status: 200, headers: {}, body: new Uint8Array() } as const;
  for (const call of [new Deadline(5_000, undefined), new Deadline(5_000, undefined)]) {
    await vi.advanceTimersByTimeAsync(callMs);
    router.record('1', answer, call, () => classifyQueryResult('1', answer));
  }

  expect(await router.findWriteServer(deadline)).toBe(expected);
  expect(fetchReport).toHaveBeenCalledTimes(requestCount);
});

it('learns of new members while its calls succeed, so that it outlives the last of its servers', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const up = ['1', '2', '3'];
  const { router, common, deadline } = createRouter(up);
  await router.findWriteServer(deadline);
  common.members = ['1', '4', '5'].map((id) => ({ id, url: id, part: 'voter' }));
  const answer = { type: 'answered', status: 200, headers: {}, body: new Uint8Array() } as const;
  for (let call = 0; call < 10; call++) {
    router.record('1', answer, new Deadline(5_000, undefined), () => classifyQueryResult('1', answer));
    await vi.advanceTimersByTimeAsync(1_000);
  }

  up.splice(0, 3, '4', '5');
  Object.assign(common, { leaderId: '4', leaderUrl: '4', term: 2 });

  expect(await router.surveyForWriteServer(deadline)).toBe('4');
});

it('calls that fail with one error each get their own stack', async () => {
  const { router, deadline } = createRouter([]);
  const shared = new RaftError('configuration', 'It is another cluster.');
  const call = () => router.runCall('read', deadline, () => Promise.reject(shared));
  const callers = { saveUser: async () => void (await call()), loadUser: async () => void (await call()) };

  const errors = await Promise.all(Object.values(callers).map((each) => each().catch((error) => error)));

  expect(errors).toEqual([shared, shared]);
  expect(errors.map(({ stack }) => stack)).toEqual(Object.keys(callers).map((name) => expect.stringContaining(name)));
});
