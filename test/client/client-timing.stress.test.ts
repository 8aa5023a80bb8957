// Patience helps on a slow link and hurts in a failover, so every change of a timeout must pass both tables.

import { describe, expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import type { ClientOptions, RaftClient } from '../../src/client/client-types.ts';
import { FakeNetwork } from './fake-network.ts';

const CALLS = {
  write: (client: RaftClient) => client.command('put k v'),
  read: (client: RaftClient) => client.query('get k'),
  'stale read': (client: RaftClient) => client.query('get k', { consistency: 'stale' }),
  leader: (client: RaftClient) => client.leader(),
  watch: async (client: RaftClient) => {
    for await (const _ of client.watch({ key: 'k' })) return;
  },
};

function setUp(nodeCount: number, serverCount: number, options: Partial<ClientOptions> = {}) {
  const network = new FakeNetwork(nodeCount);
  const servers = network.ids.slice(0, serverCount).map((id) => `http://node-${id}`);
  const client = createClient({ servers, ...options });
  onTestFinished(() => client.close());
  const call = (kind: keyof typeof CALLS) => network.measure(CALLS[kind](client));
  const idle = async () => {
    await network.wait(33_000);
    network.closeConnections();
    await network.wait(100);
  };
  const countStatuses = async () => {
    const reports = client.statusAll();
    await network.measure(reports);
    return (await reports).filter(({ type }) => type === 'status').length;
  };
  return { network, client, call, idle, countStatuses };
}

describe.each([
  [3, 1],
  [3, 3],
])('%i healthy nodes, %i in servers', (nodeCount, serverCount) => {
  describe.each<[number, number, Partial<ClientOptions>]>([
    [300, 300, { serverTimeoutMs: 500, timeoutMs: 10_000 }],
    [150, 300, { serverTimeoutMs: 100 }],
    [600, 1_200, { serverTimeoutMs: 1_000, timeoutMs: 10_000 }],
    [600, 1_200, {}],
    [2, 900, {}],
    [2, 2_000, {}],
    [2, 4_000, { timeoutMs: 30_000 }],
  ])('round trip %i ms, connecting %i ms, %j', (roundTripMs, connectMs, options) => {
    it.each(Object.keys(CALLS) as (keyof typeof CALLS)[])(
      '%s succeeds on new, open and closed connections',
      async (kind) => {
        const { network, call, idle } = setUp(nodeCount, serverCount, options);
        Object.assign(network, { roundTripMs, connectMs });
        for (let i = 0; i < 6; i++) {
          if (i === 3) await idle();
          expect(await call(kind)).toBeLessThan(options.timeoutMs ?? 5_000);
        }
      },
    );

    it('statusAll reaches the nodes after fast answers and an idle time', async () => {
      const { network, call, idle, countStatuses } = setUp(nodeCount, serverCount, options);
      Object.assign(network, { roundTripMs, connectMs });
      for (let i = 0; i < 3; i++) await call('read');
      await idle();
      const { serverTimeoutMs = Number.POSITIVE_INFINITY } = options;
      // A chosen timeout always holds, so the connections have to open in the background.
      if (serverTimeoutMs < connectMs + roundTripMs) {
        expect(await countStatuses()).toBe(0);
        await network.wait(3_000);
      }

      expect(await countStatuses()).toBe(roundTripMs < serverTimeoutMs ? serverCount : 0);
    });
  });
});

type Fixture = ReturnType<typeof setUp>;

const HISTORIES: Record<string, (fixture: Fixture) => Promise<unknown>> = {
  'a fast call': ({ call }) => call('write'),
  'one slow call': ({ network, call }) => {
    network.pause(network.ids, 3_700);
    return call('leader');
  },
  'an outage that a call has outlasted': async ({ network, call }) => {
    await call('write');
    network.pause(network.ids, 4_000);
    await call('leader');
  },
  'an outage in which a call has failed': async ({ network, call }) => {
    await call('write');
    network.pause(network.ids, 6_000);
    await expect(call('read')).rejects.toThrow('No leader within 5 s: 0 of 3');
    await network.wait(2_000);
  },
  'an outage that statusAll has outlasted': async ({ network, call, countStatuses }) => {
    await call('write');
    network.pause(network.ids, 4_000);
    while ((await countStatuses()) === 0);
  },
};

describe.each(Object.entries(HISTORIES))('after %s', (_, runHistory) => {
  it.each([
    ['write', 'paused', 1, 1_400],
    ['write', 'paused', 3, 900],
    ['read', 'paused', 1, 1_400],
    ['read', 'paused', 3, 900],
    ['leader', 'paused', 1, 550],
    ['leader', 'paused', 3, 50],
    ['write', 'dead', 1, 50],
    ['write', 'dead', 3, 50],
  ] as const)('%s gets past a %s leader, with %i in servers, in %i ms', async (kind, fault, serverCount, limitMs) => {
    const fixture = setUp(3, serverCount);
    const { network, call } = fixture;
    await runHistory(fixture);
    await network.wait(100);
    if (fault === 'dead') network.kill('1');
    else network.pause(['1']);
    network.leaderId = '2';

    expect(await call(kind)).toBeLessThanOrEqual(limitMs);
  });
});

it.each(['write', 'read', 'leader'] as const)(
  '%s ends soon after an outage, although its only server stays paused',
  async (kind) => {
    const { network, call } = setUp(3, 1);
    await call('write');
    network.pause(['1']);
    network.pause(['2', '3'], 3_000);
    network.leaderId = '2';

    expect(await call(kind)).toBeLessThan(3_600);
  },
);

it.each(Object.keys(CALLS) as (keyof typeof CALLS)[])('%s keeps its timeout while nobody answers', async (kind) => {
  const { network, client, call } = setUp(3, 3, { timeoutMs: 4_000 });
  await call('write');
  network.pause(network.ids);

  for (let i = 0; i < 2; i++)
    expect(await network.measure(expect(CALLS[kind](client)).rejects.toThrow())).toBeLessThan(4_050);
});

describe.each(Object.entries(HISTORIES))('statusAll in an outage after %s', (_, runHistory) => {
  it.each([{}, { serverTimeoutMs: 200 }])('returns on time and opens few connections, with %j', async (options) => {
    const fixture = setUp(3, 3, options);
    const { network, client } = fixture;
    await runHistory(fixture);
    await network.wait(100);
    network.pause(network.ids);
    const countBefore = network.connectionCount;

    for (let i = 0; i < 10; i++) {
      expect(await network.measure(client.statusAll())).toBeLessThanOrEqual(options.serverTimeoutMs ?? 500);
      await network.wait(500);
    }
    expect(network.connectionCount - countBefore).toBeLessThanOrEqual(36);
  });
});

it('statusAll learns that connecting has become slow, and then fast again', async () => {
  const { network, client, idle, countStatuses } = setUp(3, 3);
  network.connectMs = 2_000;
  expect(await countStatuses()).toBe(0);
  for (const connectMs of [2_000, 2_000, 2]) {
    await idle();
    network.connectMs = connectMs;
    expect(await countStatuses()).toBe(3);
  }
  await idle();
  network.pause(network.ids);

  expect(await network.measure(client.statusAll())).toBe(500);
});

it.each([
  ['write', 300, 2, 1_000, 2_400],
  ['write', 600, 2, 1_000, 3_300],
  ['read', 600, 1_200, 100, 2_800],
] as const)(
  '%s leaves a dead connection: round trip %i ms, first connection %i ms, outage %i ms',
  async (kind, roundTripMs, connectMs, outageMs, limitMs) => {
    const { network, call } = setUp(3, 3);
    Object.assign(network, { roundTripMs, connectMs });
    await call('write');
    await call(kind);
    network.connectMs = 2;
    network.dropTraffic(outageMs);

    expect(await call(kind)).toBeLessThan(limitMs);
  },
);

it('a call that has time for only one connection succeeds after a call without an answer', async () => {
  const { network, call, idle } = setUp(1, 1, { timeoutMs: 1_000 });
  await call('leader');
  network.connectMs = 900;
  await idle();
  await expect(call('leader')).rejects.toThrow('No leader');

  expect(await call('leader')).toBeLessThan(1_000);
});

it('a watch resumes if connecting has become slower than an attempt', async () => {
  const { network, client } = setUp(3, 3);
  const changes = client.watch({ key: 'k' })[Symbol.asyncIterator]();
  await network.measure(changes.next());
  network.connectMs = 4_000;
  network.closeConnections();

  expect(await network.measure(changes.next())).toBeLessThan(15_000);
});
