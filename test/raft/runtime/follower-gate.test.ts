import { afterEach, describe, expect, it, vi } from 'vitest';
import { decodeUtf8, EMPTY_BYTES, encodeUtf8, toBytes } from '../../../src/lib/bytes.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { createSender } from '../../../src/net/http/sender.ts';
import { createClientRoutes } from '../../../src/node/routes/routes.ts';
import { INDEX_ZERO, logIndex, TERM_ZERO } from '../../../src/raft/model/brands.ts';
import { PeerRequests } from '../../../src/raft/runtime/peer-requests.ts';
import { LOCAL } from '../../../src/raft/service.ts';
import { StateHashes } from '../../../src/raft/state-hashes.ts';
import { PeerTransport } from '../../../src/raft/transport/peer-transport.ts';
import { RemoteBatch } from '../../../src/testing/sim/clients/batch.ts';
import { toMembershipRequest } from '../../../src/testing/sim/clients/operator.ts';
import { calmCluster, outcomeOf, runUntil, serverOf } from '../../support/sim-scenario.ts';

const GET = encodeUtf8('get a');

afterEach(() => void vi.restoreAllMocks());

async function start() {
  const createMachine = vi.fn(() => new KvMachine());
  const network = { delayMsMin: 5, delayMsMax: 5, lossProbability: 0 };
  const { cluster, leader } = await calmCluster(3, { createMachine, network });
  const [follower = expect.unreachable(), other = expect.unreachable()] = cluster.nodes.filter(
    (node) => node !== leader,
  );
  const idle = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  const put = (text: string) => outcomeOf(cluster, serverOf(leader).command(encodeUtf8(`put ${text}`)));
  await put('a stored');
  // A restart gives the test the follower's machine, and the callbacks of its transport.
  const machine = new KvMachine();
  createMachine.mockReturnValueOnce(machine);
  const startTransport = vi.spyOn(PeerTransport.prototype, 'start');
  cluster.kill(follower);
  cluster.start(follower);
  await idle(1_500);
  const handlers = startTransport.mock.lastCall?.[0] ?? expect.unreachable();
  const forwarded = vi.spyOn(serverOf(leader), 'query');
  const service = serverOf(follower);
  return { cluster, leader, follower, other, service, createMachine, machine, handlers, forwarded, idle, put };
}

type Scenario = Awaited<ReturnType<typeof start>>;

async function callRoute(
  { cluster, service }: Scenario,
  method: string,
  path: string,
  rest: string,
  body = EMPTY_BYTES,
) {
  const node = { clusterId: cluster.id, incarnation: '', version: '', pid: 0, machine: 'kv' };
  const route = createClientRoutes({ service, node }).find((each) => each.path === path && each.method === method);
  if (route === undefined || !('handle' in route)) return expect.unreachable();
  const { signal } = new AbortController();
  const request = { headers: {}, sender: createSender({}), query: new URLSearchParams(), isHeadRequest: false };
  const response = await route.handle({ ...request, signal, rest, body });
  return 'body' in response ? toBytes(response.body) : expect.unreachable();
}

const WAYS: Record<string, (scenario: Scenario) => Promise<Uint8Array>> = {
  'a get': (scenario) => callRoute(scenario, 'GET', PATHS.items, 'a'),
  'a list': (scenario) => callRoute(scenario, 'GET', PATHS.items, ''),
  'a query': (scenario) => callRoute(scenario, 'POST', PATHS.query, '', GET),
  'a batch': async ({ cluster, follower }) => {
    const batch = new RemoteBatch(cluster, follower, 5_000, 1);
    return (await Promise.all([batch.query(GET), batch.query(GET), batch.query(GET)]))[2];
  },
  "its program's query": ({ service }) => service[LOCAL].query(GET, {}),
};

const REASONS: Record<string, (scenario: Scenario) => Promise<void>> = {
  'its hash differs': async ({ cluster, service, machine, put }) => {
    vi.spyOn(machine, 'apply').mockReturnValueOnce(encodeUtf8('{}'));
    await put('b skipped');
    await runUntil(cluster, 10_000, () => service.stats().differences.length > 0);
  },
  'it has a log conflict': async ({ service, other, handlers, idle }) => {
    const { differences } = service.stats();
    const secondLeader = { term: service.status().term, leaderId: other.id, leaderCommit: INDEX_ZERO };
    const heartbeat = { prevLogIndex: INDEX_ZERO, prevLogTerm: TERM_ZERO, entries: [] };
    handlers.request(other.id, { type: 'appendEntries', ...secondLeader, ...heartbeat }, () => {}, true);
    await idle(200);
    expect(service.stats()).toMatchObject({ logConflict: {}, differences });
  },
  'it is outdated': async ({ other, handlers, idle }) => {
    handlers.compared(other.id, 'outdated');
    await idle(20);
  },
  'the leader is behind its commit index': async ({ service }) => {
    vi.spyOn(PeerRequests.prototype, 'readIndex').mockResolvedValue(logIndex(service.status().commitIndex - 1));
  },
};

describe.each(Object.entries(WAYS))('a follower leaves %s to the leader', (_way, read) => {
  it.each(Object.entries(REASONS))('once %s', async (_reason, distrust) => {
    const scenario = await start();
    const { cluster, forwarded } = scenario;
    expect(await outcomeOf(cluster, read(scenario).then(decodeUtf8))).toContain('stored');
    expect(forwarded).not.toHaveBeenCalled();

    await distrust(scenario);

    expect(await outcomeOf(cluster, read(scenario).then(decodeUtf8))).toContain('stored');
    expect(forwarded).toHaveBeenCalled();
  });
});

describe('a follower whose state differs from that of another follower', () => {
  async function diverge() {
    const scenario = await start();
    const { cluster, leader, follower, other, service, createMachine, forwarded, idle, put } = scenario;
    const otherMachine = new KvMachine();
    createMachine.mockReturnValueOnce(otherMachine);
    cluster.kill(other);
    cluster.start(other);
    await idle(1_500);
    vi.spyOn(otherMachine, 'apply').mockReturnValueOnce(encodeUtf8('{}'));
    await put('b skipped');
    await runUntil(cluster, 10_000, () => service.stats().differences.length > 0);
    const removeOther = async () => {
      const request = toMembershipRequest({ voters: [leader, follower], learners: [] }, null);
      expect(await outcomeOf(cluster, serverOf(leader).changeConfiguration(request))).toHaveProperty('index');
    };
    const readsLocally = async () => {
      await put('c later');
      await idle(3_000);
      forwarded.mockClear();
      expect(await outcomeOf(cluster, service[LOCAL].query(GET, {}).then(decodeUtf8))).toContain('stored');
      return forwarded.mock.calls.length === 0;
    };
    return { scenario, removeOther, readsLocally };
  }

  it('reads locally again once that node is removed', async () => {
    const { removeOther, readsLocally } = await diverge();
    expect(await readsLocally()).toBe(false);
    await removeOther();
    expect(await readsLocally()).toBe(true);
  });

  it('still forwards until it has compared a later hash with the leader', async () => {
    const { removeOther, readsLocally } = await diverge();
    const compare = vi.spyOn(StateHashes.prototype, 'compare').mockReturnValue();
    await removeOther();
    expect(await readsLocally()).toBe(false);
    compare.mockRestore();
    expect(await readsLocally()).toBe(true);
  });

  it.each(['its hash differs', 'it has a log conflict'])('still forwards after the removal if %s', async (reason) => {
    const { scenario, removeOther, readsLocally } = await diverge();
    await removeOther();
    await REASONS[reason]?.(scenario);
    expect(await readsLocally()).toBe(false);
  });
});

it('a follower forwards a query if it turns out to be outdated while it catches up', async () => {
  const { cluster, follower, other, service, handlers, forwarded, idle, put } = await start();
  follower.syncMs = 50;
  await put('a second');
  const response = service[LOCAL].query(GET, {}).then(decodeUtf8);
  await idle(20);
  handlers.compared(other.id, 'outdated');

  expect(await outcomeOf(cluster, response)).toContain('second');
  expect(forwarded).toHaveBeenCalled();
});
