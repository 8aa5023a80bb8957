import { beforeEach, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { DISK_RESERVE_BYTES } from '../../../src/lib/limits.ts';
import type { SimCluster } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { calmCluster, nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

let cluster: SimCluster;
let leader: SimNode;
let requests = 0;

const run = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
const follower = (at: number) => requirePresent(cluster.nodes.filter((node) => node !== leader)[at], 'a follower');
const reservations = () => serverOf(leader).stats().locks?.count;

/** Asks for all at once, and counts those that are granted. */
async function granted(nodes: readonly SimNode[], owner?: string): Promise<number> {
  const results = Promise.all(
    nodes.map(({ id }) => serverOf(leader).reserveStop({ id, ttlMs: 20_000, owner: owner ?? `${++requests}` })),
  );
  await outcomeOf(cluster, results);
  return (await results).filter(({ index }) => index !== null).length;
}

async function restart(node: SimNode): Promise<void> {
  cluster.kill(node);
  cluster.start(node);
  await run(3_000);
}

beforeEach(async () => {
  ({ cluster, leader } = await calmCluster(5));
  await run(1_500);
});

it('two of ten stops at once are granted, and none more by the next leader', async () => {
  expect(await granted([...cluster.nodes, ...cluster.nodes])).toBe(2);
  await outcomeOf(cluster, serverOf(leader).transferLeadership(null));
  leader = await nextLeader(cluster, leader);
  expect(await granted(cluster.nodes)).toBe(0);
  await run(21_000);
  expect(reservations()).toBe(0);
});

it('a node that has died this very moment does not count', async () => {
  cluster.kill(follower(0));
  expect(await granted([follower(1), follower(2)])).toBe(1);
});

it('a reservation is repeated only for the one who has it', async () => {
  const nodes = [follower(0)];
  expect([await granted(nodes, 'ann'), await granted(nodes, 'ann'), await granted(nodes, 'bob')]).toEqual([1, 1, 0]);
});

it('a reservation lasts until its node has been away and is back', async () => {
  const old = leader;
  await granted([old]);
  await run(3_000);
  cluster.kill(old);
  leader = await nextLeader(cluster, old);
  await run(3_000);
  expect(reservations()).toBe(1);
  cluster.start(old);
  await run(3_000);
  expect(reservations()).toBe(0);
});

it.each(['the same', 'the next'])('a restart before the reservation does not end it under %s leader', async (which) => {
  const node = follower(0);
  cluster.isLinkBlocked = (from, to) => from === node || to === node;
  await restart(node);
  expect(await granted([node])).toBe(1);
  if (which === 'the next') {
    await outcomeOf(cluster, serverOf(leader).transferLeadership(follower(1).id));
    leader = await nextLeader(cluster, leader);
  }
  cluster.isLinkBlocked = () => false;
  await run(5_000);
  expect(reservations()).toBe(1);

  await restart(node);
  expect(reservations()).toBe(0);
});

it('the reservation of a node that is down ends when it is back', async () => {
  const node = follower(0);
  cluster.kill(node);
  expect(await granted([node])).toBe(1);
  await run(10);
  cluster.start(node);
  await run(3_000);
  expect(reservations()).toBe(0);
});

it('a yes for a second stop does not rest on the reservation of the first', async () => {
  const node = follower(0);
  await granted([node], 'ann');
  cluster.isLinkBlocked = (from, to) => from === node || to === node;
  await restart(node);
  expect(await granted([node], 'ann')).toBe(0);
});

it('a reservation is not repeated if the stop is no longer safe', async () => {
  await granted([follower(0), follower(1)], 'ann');
  cluster.kill(follower(2));
  expect(await granted([follower(0)], 'ann')).toBe(0);
});

const share = ({ id }: SimNode) =>
  outcomeOf(cluster, serverOf(leader).reserveStop({ id, ttlMs: 20_000, owner: 'restart', isShared: true }));

it('a shared reservation outlasts the first one', async () => {
  await granted([follower(0)]);
  await run(15_000);
  expect(await share(follower(0))).toMatchObject({ index: expect.any(Number) });
  await run(10_000);
  expect(await granted([follower(1), follower(2)])).toBe(1);
});

it('a reservation is not shared if the stop is no longer safe', async () => {
  await granted([follower(0), follower(1)]);
  cluster.kill(follower(2));
  expect(await share(follower(0))).toMatchObject({ index: null });
});

function remove(node: SimNode, isForced = false) {
  const server = serverOf(leader);
  const voters = server
    .status()
    .members.filter(({ id }) => id !== node.id)
    .map(({ id, url }) => ({ id, url: url ?? undefined }));
  return server.changeConfiguration({ voters, learners: [], expectIndex: null, isForced });
}

it('a change of members counts reserved nodes as down, unless it is forced', async () => {
  await granted([follower(0), follower(1)]);
  expect(await outcomeOf(cluster, remove(follower(2)))).toBe('quorum-at-risk');
  expect(await outcomeOf(cluster, remove(follower(0)))).toHaveProperty('index');
  expect(await outcomeOf(cluster, remove(follower(2)))).toHaveProperty('index');
  expect(await outcomeOf(cluster, remove(follower(3)))).toBe('quorum-at-risk');
  expect(await outcomeOf(cluster, remove(follower(3), true))).toHaveProperty('index');
});

it.each(['follower', 'leader'])('a %s whose disk takes no writes does not count', async (role) => {
  const full = role === 'leader' ? leader : follower(0);
  // Twice, because the node first makes room by compacting its log.
  for (let i = 0; i < 2; i++) {
    full.disk.limitSpace(full.disk.getUsedBytes() + DISK_RESERVE_BYTES / 8);
    await run(3_000);
  }
  cluster.kill(follower(1));
  expect(await granted([follower(2)])).toBe(0);
});
