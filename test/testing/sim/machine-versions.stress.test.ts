import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { decodeResponse } from '../../../src/machines/defined/protocol.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { decodeSessionId, type SessionPlace } from '../../../src/raft/model/session-command.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { simulate } from '../../../src/testing/sim/simulation.ts';
import { toDefinedModule } from '../../../src/testing/sim/user-machine.ts';
import { seatsV1, seatsV2, seatsV3 } from '../../support/seats.ts';
import { outcomeOf, serverOf } from '../../support/sim-scenario.ts';

/** Starts as many of three nodes as there are definitions. */
async function startCluster(...definitions: object[]) {
  const codes = new Map<SimNode, object | undefined>();
  const lines: string[] = [];
  const cluster = new SimCluster({
    seed: 1,
    size: 3,
    network: { delayMsMin: 1, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 1,
    limits: {},
    log: (_, text) => lines.push(text),
    createMachine: (_, node) => toDefinedType(codes.get(node)).create(),
  });
  const settle = () => cluster.clock.run(cluster.clock.nowMs() + 4_000);
  const restart = (node: SimNode, definition: object | undefined) => {
    codes.set(node, definition);
    cluster.kill(node);
    if (definition !== undefined) cluster.start(node);
  };
  const deploy = async (definition: object | undefined, nodes = cluster.nodes) => {
    for (const node of nodes) restart(node, definition);
    await settle();
  };
  for (const [i, node] of cluster.nodes.entries()) restart(node, definitions[i]);
  await settle();
  const getLeader = () => requirePresent(cluster.findLeader(), 'a leader');
  const send = (text: string, place?: SessionPlace, node = getLeader()) =>
    serverOf(node)
      .command(encodeUtf8(text), { place })
      .then(({ response }) => decodeResponse(response));
  return {
    cluster,
    lines,
    settle,
    deploy,
    getLeader,
    send,
    getFollower: () =>
      requirePresent(
        cluster.nodes.find((node) => node !== getLeader()),
        'a follower',
      ),
    call: (...args: Parameters<typeof send>) => outcomeOf(cluster, send(...args)),
    query: (text: string) =>
      outcomeOf(cluster, serverOf(getLeader()).query(encodeUtf8(text), 'linearizable').then(decodeResponse)),
    finish: () => outcomeOf(cluster, serverOf(getLeader()).finishUpgrade()),
    listVersions: () => cluster.nodes.map((node) => getNodeStatus(node)?.machineVersion),
    /** Stops once the leader has applied `prepare`, before the outcome reaches any disk. */
    prepare: async () => {
      const { length } = cluster.applied;
      serverOf(getLeader())
        .finishUpgrade()
        .catch(() => {});
      await cluster.clock.run(cluster.clock.nowMs() + 4_000, () => cluster.applied.length > length);
    },
  };
}

async function startRollout(next: object, first: object = seatsV1) {
  const rollout = await startCluster(first, first, first);
  expect(await rollout.call('buy 6')).toBe(1);
  await rollout.deploy(next);
  return rollout;
}

const allowOnly = (...inputs: unknown[]) => ({
  buy: {
    '~standard': { validate: (input: unknown) => (inputs.includes(input) ? {} : { issues: [{ message: 'no' }] }) },
  },
});

describe('a new cluster', () => {
  it('starts at the newest version with only a majority', async () => {
    const { call, listVersions } = await startCluster(seatsV3, seatsV3);
    expect(await call('refund')).toBe(101);
    expect(listVersions()).toEqual([3, 3, undefined]);
  });

  it('starts at a version that all running members have', async () => {
    for (const codes of [
      [seatsV1, seatsV3, seatsV2],
      [seatsV3, seatsV2, seatsV1],
    ])
      expect((await startCluster(...codes)).listVersions()).toEqual([1, 1, 1]);
  });
});

describe('an upgrade', () => {
  it('runs the old version until it is finished, and can cross two versions', async () => {
    const { call, query, finish } = await startRollout(seatsV3);
    expect([await call('buy 6'), await call('refund'), await query('credit')]).toEqual([
      2,
      'unsupported',
      'unsupported',
    ]);
    expect(await finish()).toMatchObject({ isRaised: true, machineVersion: 3 });
    expect([await call('buy 6'), await call('refund'), await query('credit')]).toEqual([false, 3, 3]);
    expect(await finish()).toMatchObject({ isRaised: false, machineVersion: 3 });
  });

  it.each([
    ['has the old code', seatsV1],
    ['is down', undefined],
  ])('is refused if a member %s', async (_, code) => {
    const { deploy, getFollower, finish } = await startRollout(seatsV2);
    await deploy(code, [getFollower()]);
    expect(await finish()).toBe('unsupported');
  });

  it('is refused by a leader with the old code, which names both old members', async () => {
    const { deploy, getFollower, getLeader, finish } = await startRollout(seatsV1);
    await deploy(seatsV2, [getFollower()]);
    await expect(serverOf(getLeader()).finishUpgrade()).rejects.toThrow(/: [^,]+, [^,]+ must be upgraded first/);
    expect(await finish()).toBe('unsupported');
  });

  it.each([
    [
      'throws',
      (old: { orders: Map<number, number> }) => {
        old.orders.clear();
        throw new Error('A bug');
      },
    ],
    ['returns what cannot be stored', () => ({ run: () => {} })],
    ['is random', (old: object) => ({ ...old, credit: Math.random() })],
    ['returns nothing', () => {}],
  ])('changes nothing if migrate %s, even in a replay with other code', async (_, migrate) => {
    const { call, deploy, finish, query, listVersions } = await startRollout({ ...seatsV2, migrate });
    expect(await finish()).toBe('machine-error');
    expect(await call('buy 6')).toBe(2);
    for (const code of [seatsV1, seatsV2]) {
      await deploy(code);
      expect(listVersions()).toEqual([1, 1, 1]);
    }
    await finish();
    expect(await query('credit')).toBe(2);
  });

  it('holds back commands, and gives them to the new version', async () => {
    const { cluster, send, prepare } = await startRollout({ ...seatsV3, schemas: allowOnly(1, 6) });
    await prepare();
    const calls = ['buy 6', 'clear', 'buy 2', 'buy 1'].map((text) => send(text).catch(({ code }) => code));
    expect(await outcomeOf(cluster, Promise.all(calls))).toEqual([false, 'unsupported', 'bad-request', 2]);
  });

  it('accepts a new input once it is finished, even on a follower that has not heard of that', async () => {
    const first = { ...seatsV1, schemas: allowOnly(6) };
    const { call, finish, getFollower } = await startRollout(
      { ...seatsV2, previous: first, schemas: allowOnly(1) },
      first,
    );
    expect(await call('buy 1', undefined, getFollower())).toBe('bad-request');
    await finish();
    expect(getNodeStatus(getFollower())?.machineVersion).toBe(1);
    expect(await call('buy 1', undefined, getFollower())).toBe(2);
  });

  it.each([
    ['buy 6', 2],
    ['clear', undefined],
  ])('gives a retry of %j its first response', async (text, response) => {
    const { call, finish, getLeader } = await startRollout(seatsV3);
    const openedAt = serverOf(getLeader()).status().lastApplied;
    const place = { session: decodeSessionId(new Uint8Array(16).fill(1)), sequence: 1, acknowledgedBelow: 1, openedAt };
    expect(await call(text, place)).toBe(response);
    await finish();
    expect(await call(text, place)).toBe(response);
  });

  it.each([
    ['the same code', seatsV2],
    ['the old code', seatsV1],
  ])('is cancelled if all nodes restart with %s before its outcome is logged', async (_, code) => {
    const { call, deploy, finish, prepare, listVersions } = await startRollout(seatsV2);
    await prepare();
    await deploy(code);
    expect(await call('buy 1')).toBe(2);
    expect(listVersions()).toEqual([1, 1, 1]);
    await deploy(seatsV2);
    expect(await finish()).toMatchObject({ machineVersion: 2 });
  });

  it('is finished by the next leader if only the first one dies', async () => {
    const { cluster, deploy, getLeader, prepare, listVersions } = await startRollout(seatsV2);
    const leader = getLeader();
    await prepare();
    cluster.kill(leader);
    await deploy(undefined, [leader]);
    await deploy(seatsV2, [leader]);
    expect(listVersions()).toEqual([2, 2, 2]);
  });

  it('is cancelled after at most one crash of each node, if the trial kills every leader', async () => {
    const crashed: SimNode[] = [];
    const migrate = () => {
      const leader = rollout.getLeader();
      crashed.push(leader);
      rollout.cluster.kill(leader);
      // The restart is slower than an election, so that another node leads next.
      rollout.cluster.clock.after(2_000, () => rollout.cluster.start(leader));
      throw new Error('This process is gone');
    };
    const rollout: Awaited<ReturnType<typeof startRollout>> = await startRollout({ ...seatsV2, migrate });
    await rollout.prepare();
    for (let round = 0; round < 4; round++) await rollout.settle();
    expect(crashed.length).toBeGreaterThan(1);
    expect(crashed).toEqual([...new Set(crashed)]);
    expect(await rollout.call('buy 1')).toBe(2);
    expect(rollout.listVersions()).toEqual([1, 1, 1]);
  });

  it('lets timers run between the copies of a large state, on the leader and on each follower', async () => {
    const first = { ...seatsV1, state: () => ({ ...seatsV1.state(), rows: Array(50_000).fill(0) }) };
    const events: string[] = [];
    const migrate = (old: object) => {
      events.push('migrate');
      rollout.cluster.clock.soon(() => events.push(`timer at version ${rollout.listVersions().sort().join('')}`));
      return { ...old, credit: 0 };
    };
    const rollout: Awaited<ReturnType<typeof startRollout>> = await startRollout(
      { ...seatsV2, previous: first, migrate },
      first,
    );
    await rollout.finish();
    await rollout.settle();
    expect(events.slice(0, 4)).toEqual(['migrate', 'timer at version 111', 'migrate', 'timer at version 111']);
    expect(events.filter((event) => event === 'migrate')).toHaveLength(4);
    expect(events).not.toContain('timer at version 222');
    expect(rollout.listVersions()).toEqual([2, 2, 2]);
  });

  it('leaves nodes that need only the new version', async () => {
    const { deploy, finish, settle, query, getFollower } = await startRollout(seatsV2);
    await finish();
    await settle();
    await deploy({ ...seatsV2, previous: undefined });
    expect(await query('credit')).toBe(1);
    const follower = getFollower();
    await deploy(seatsV1, [follower]);
    expect(follower.failure).toMatchObject({ code: 'configuration' });
  });
});

describe('a simulation', () => {
  const run = (definition: object) =>
    simulate({ seed: 1, nodes: 3, durationMs: 3_000, loadMachine: async () => toDefinedModule(definition) });

  it('passes a correct migration', async () => {
    expect((await run(seatsV2)).violation).toBeUndefined();
  });

  it.each([
    [/two runs of migrate gave different states/, (old: object) => ({ ...old, credit: Math.random() })],
    [/Could not migrate .* must return/, () => {}],
  ])('reports %s', async (detail, migrate) => {
    expect((await run({ ...seatsV2, migrate })).violation?.detail).toMatch(detail);
  });
});

it('each node warns once of an unfinished upgrade, and none does while it replays a finished one', async () => {
  const { lines, call, deploy, settle, finish } = await startCluster(seatsV1, seatsV1, seatsV1);
  const listWarnings = () => lines.filter((line) => line.includes('finishUpgrade()'));
  await call('buy 1');
  expect(listWarnings()).toEqual([]);
  await deploy(seatsV2);
  await settle();
  const warning = expect.stringContaining('has version 2 of its machine, but the cluster still runs version 1');
  expect(listWarnings()).toEqual([warning, warning, warning]);
  await finish();
  await deploy(seatsV2);
  expect(listWarnings()).toHaveLength(3);
});

it('a node that has missed the end of an upgrade does not warn before it has caught up', async () => {
  const subject = await startCluster(seatsV1, seatsV1, seatsV1);
  const { cluster, lines, deploy, getLeader, listVersions } = subject;
  await subject.call('buy 1');
  await deploy(seatsV2);
  const [leader, follower] = [serverOf(getLeader()), subject.getFollower()];
  const others = cluster.nodes.filter((node) => node !== follower);
  const { index } = leader.lastLogPosition();
  const finished = leader.finishUpgrade();
  await cluster.clock.run(cluster.clock.nowMs() + 4_000, () => leader.lastLogPosition().index > index);
  cluster.kill(follower);
  expect(await outcomeOf(cluster, finished)).toMatchObject({ machineVersion: 2 });
  await deploy(undefined, others);
  lines.length = 0;

  await deploy(seatsV2, [follower]);
  expect(getNodeStatus(follower)?.machineVersion).toBe(1);
  await deploy(seatsV2, others);

  expect(listVersions()).toEqual([2, 2, 2]);
  expect(lines.filter((line) => line.includes('finishUpgrade()'))).toEqual([]);
});

it('a simulation leaves the real clock in place', async () => {
  const { now } = Date;
  for (const seed of [1, 6]) await simulate({ seed, nodes: 3, durationMs: 5_000 });
  expect(Date.now).toBe(now);
});
