import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, runUntil, serverOf } from '../../support/sim-scenario.ts';

/** Starts a cluster, and a client that writes to its leader. Every tenth value needs a large packet. */
async function start(size: number, { timeoutMs = 1_000, writeIntervalMs = 100 } = {}) {
  const output: string[] = [];
  const cluster = new SimCluster({
    seed: Number(process.env.SEED ?? 1),
    size,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 1,
    limits: {},
    log: (node, text) => output.push(`${node.id}: ${text}`),
    createMachine: () => new KvMachine(),
  });
  for (const node of cluster.nodes) {
    node.timing = { electionTimeoutMsMin: timeoutMs, electionTimeoutMsMax: 2 * timeoutMs, heartbeatMs: timeoutMs / 10 };
    cluster.start(node);
  }
  const { clock } = cluster;
  const pass = (ms: number) => clock.run(clock.nowMs() + ms);
  const leader = await nextLeader(cluster);
  const followers = cluster.nodes.filter((node) => node !== leader);
  const errors: string[] = [];
  let lastPromptWriteMs = 0;
  const write = (count: number): void => {
    const sentMs = clock.nowMs();
    (cluster.findLeader() ?? leader).server
      ?.command(Buffer.from(`put key ${'x'.repeat(count % 10 === 0 ? 4_000 : 10)}`))
      .then(() => {
        if (clock.nowMs() - sentMs < 100) lastPromptWriteMs = sentMs;
      })
      .catch(({ code }) => errors.push(code));
    clock.after(writeIntervalMs, () => write(count + 1));
  };
  await pass(1_000);
  write(0);
  await pass(1_000);
  const firstTerm = serverOf(leader).currentTerm();
  const countElections = () => serverOf(requirePresent(cluster.findLeader(), 'leader')).currentTerm() - firstTerm;
  return {
    ...{ cluster, leader, followers, errors, pass, countElections },
    follower: requirePresent(followers[0], 'follower'),
    countLines: (pattern: RegExp) => output.filter((line) => pattern.test(line)).length,
    isNormal: () => clock.nowMs() - lastPromptWriteMs < 3 * writeIntervalMs,
  };
}

const WRONG_MTU = { packetBytesMax: 1_400 };

function sicken(nodes: readonly SimNode[], sickness: Partial<SimNode>): void {
  for (const node of nodes) Object.assign(node, sickness);
}

describe.each([3, 5])('among %i nodes', (size) => {
  it.each([
    { sickness: WRONG_MTU, timeoutMs: 250, withinMs: 4_000, reason: /its entries do not/ },
    { sickness: WRONG_MTU, timeoutMs: 1_000, withinMs: 7_000, reason: /its entries do not/ },
    { sickness: { syncMs: 1_900 }, timeoutMs: 1_000, withinMs: 7_000, reason: /far slower/ },
    { sickness: { syncMs: 300 }, timeoutMs: 250, withinMs: 7_000, reason: /far slower/ },
    { sickness: { syncMs: 300 }, timeoutMs: 3_000, withinMs: 7_000, reason: /far slower/ },
  ])('a leader with $sickness hands over once, at a timeout of $timeoutMs ms', async (row) => {
    const { leader, pass, isNormal, countElections, countLines, errors } = await start(size, row);
    sicken([leader], row.sickness);
    await pass(row.withinMs);
    expect(isNormal()).toBe(true);
    await pass(15_000);
    expect([isNormal(), countElections(), countLines(row.reason)]).toEqual([true, 1, 1]);
    expect([...new Set(errors)]).toEqual(row.sickness === WRONG_MTU ? ['outcome-unknown'] : []);
    // `top` shows the reason of any step-down that is not a planned transfer.
    const { events, transfers } = serverOf(leader).stats();
    expect(events).toContainEqual(expect.objectContaining({ reason: expect.stringMatching(row.reason) }));
    expect(transfers).toEqual([]);
  });

  it.each([
    { who: 'everybody', sickness: { syncMs: 300 } },
    { who: 'everybody', sickness: { syncMs: 1_900 } },
    { who: 'everybody', sickness: { linkDelayMs: 150 } },
    { who: 'the leader', sickness: { linkDelayMs: 200 } },
    { who: 'the leader', sickness: { syncMs: 80 } },
    { who: 'a follower', sickness: { syncMs: 1_900 } },
    { who: 'a follower', sickness: WRONG_MTU },
  ] as const)('there is no election if $who has $sickness', async ({ who, sickness }) => {
    const { cluster, leader, follower, pass, countElections } = await start(size);
    sicken({ everybody: cluster.nodes, 'the leader': [leader], 'a follower': [follower] }[who], sickness);
    await pass(20_000);
    expect(countElections()).toBe(0);
  });

  it('a clean stop avoids slow disks that have caught up', async () => {
    const { cluster, leader, followers, pass } = await start(size, { writeIntervalMs: 2_000 });
    sicken(followers.slice(0, followers.length / 2), { syncMs: 300 });
    await pass(2_000);
    await outcomeOf(cluster, serverOf(leader).stop());
    expect(cluster.findLeader()?.syncMs).toBe(0);
  });
});

it.each([WRONG_MTU, { syncMs: 300 }])('the leader of two voters stays with %o', async (sickness) => {
  const { leader, pass, countElections } = await start(2);
  sicken([leader], sickness);
  await pass(20_000);
  expect(countElections()).toBe(0);
});

it('single stalls of a disk cause no election, however long', async () => {
  const { leader, pass, countElections } = await start(3, { timeoutMs: 3_000 });
  for (let i = 0; i < 4; i++) {
    leader.syncMs = 6_000;
    await pass(200);
    leader.syncMs = 0;
    await pass(7_000);
  }
  expect(countElections()).toBe(0);
});

it('entries that are lost only once cause no election', async () => {
  const { leader, pass, countElections } = await start(3);
  for (let i = 0; i < 4; i++) {
    sicken([leader], WRONG_MTU);
    await pass(3_800);
    leader.packetBytesMax = Infinity;
    await pass(1_200);
  }
  expect(countElections()).toBe(0);
});

it('if every link loses large packets, each node hands over twice in ten minutes, and again on request', async () => {
  const { cluster, pass, countLines } = await start(3, { writeIntervalMs: 1_000 });
  sicken(cluster.nodes, WRONG_MTU);
  await pass(600_000);
  const countHandOvers = ({ id }: SimNode) => countLines(new RegExp(`^${id}: follower .* its entries do not`));
  expect(Math.max(...cluster.nodes.map(countHandOvers))).toBe(2);
  expect(countLines(/It stays, because it has tried to hand over twice/)).toBe(1);

  const stuck = requirePresent(cluster.findLeader(), 'leader');
  expect(await outcomeOf(cluster, serverOf(stuck).transferLeadership(null))).toHaveProperty('leaderId');
  expect(countHandOvers(stuck)).toBe(3);
  await runUntil(cluster, 120_000, () => countHandOvers(stuck) > 3);
});
