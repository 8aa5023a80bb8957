import { describe, expect, it } from 'vitest';
import { RaftError } from '../../../src/lib/errors.ts';
import { createPrng, nextChance, nextInteger, type Prng } from '../../../src/lib/prng.ts';
import type { PeerAddress } from '../../../src/raft/model/configuration.ts';
import type { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { seeds } from '../../support/scale.ts';
import {
  expectAllThere,
  expectSameCommands,
  findLeader,
  pause,
  runUntil,
  unreliableCluster,
} from '../../support/sim-scenario.ts';

/** With 20, a node is removed, and then added again when it has stopped. */
const SEEDS = [...new Set([...seeds(2, 225), ...(process.env.SEED === undefined ? [20] : [])])];
const ROUNDS = 4;
const SETTLE_MS_MAX = 60_000;

describe('nodes whose members change while their power fails', () => {
  let changes = 0;

  for (const seed of SEEDS) {
    it(`agree on members and commands: SEED=${seed} npx vitest run test/testing/sim/membership-power-loss`, async () => {
      changes += await survives(seed);
    });
  }

  it('were changed often enough to prove something', () => {
    expect(changes).toBeGreaterThan(SEEDS.length);
  });
});

/** What goes on beside the losses of power. */
interface Activity {
  readonly acknowledged: Map<string, string>;
  changes: number;
  isOver: boolean;
}

async function survives(seed: number): Promise<number> {
  const prng = createPrng(`membership ${seed}`);
  const cluster = unreliableCluster({ size: 6, initialSize: 3 }, seed, prng);
  const acknowledged = new Map<string, string>();
  let changes = 0;
  for (let round = 0; round < ROUNDS; round++) {
    for (const node of cluster.nodes) cluster.start(node);
    const activity: Activity = { acknowledged, changes: 0, isOver: false };
    void write(cluster, activity, `round-${round}`);
    void changeMembers(cluster, activity, prng);
    await cluster.clock.run(cluster.clock.nowMs() + nextInteger(prng, 500, 4_000));
    activity.isOver = true;
    changes += activity.changes;
    for (const node of cluster.nodes) cluster.powerLoss(node);
  }
  await recover(cluster);
  await expectAllThere(membersOf(cluster), acknowledged);
  expectSameCommands(cluster);
  expect(acknowledged.size).toBeGreaterThan(0);
  return changes;
}

/** Writes one command after the other through the leader, and notes what is acknowledged. */
async function write(cluster: SimCluster, activity: Activity, round: string): Promise<void> {
  let leader: SimNode | undefined;
  for (let n = 0; !activity.isOver; n++) {
    leader ??= await findLeader(cluster, () => activity.isOver);
    const key = `${round}-${n}`;
    const isDone = await attempt(async () => {
      await leader?.server?.command(Buffer.from(`put ${key} ${n}`));
      if (leader !== undefined && !activity.isOver) activity.acknowledged.set(key, String(n));
    });
    if (!isDone) leader = undefined;
    await pause(cluster, 1);
  }
}

/** Asks whoever leads for any members at all, now and then. */
async function changeMembers(cluster: SimCluster, activity: Activity, prng: Prng): Promise<void> {
  const addresses = cluster.nodes.map(({ id, address }): PeerAddress => ({ id, url: address }));
  const voters = addresses.filter(() => nextChance(prng, 0.5));
  const learners = addresses.filter((address) => !voters.includes(address) && nextChance(prng, 0.2));
  await attempt(async () => {
    const leader = cluster.findLeader()?.server;
    if (voters.length === 0 || leader === undefined) return;
    const expectIndex = leader.status().configuration.index;
    await leader.changeConfiguration({ voters, learners, expectIndex, isForced: false });
    activity.changes++;
  });
  const pauseMs = nextInteger(prng, 20, 300);
  if (!activity.isOver) cluster.clock.after(pauseMs, () => void changeMembers(cluster, activity, prng));
}

/** Whether it was done. A client may be refused; any other error is a bug. */
async function attempt(action: () => Promise<void>): Promise<boolean> {
  try {
    await action();
    return true;
  } catch (error) {
    if (!(error instanceof RaftError) || error.code === 'unexpected') throw error;
    return false;
  }
}

/** Once the power is back for good, one leader leads members that are all as far as it is, between two changes. */
async function recover(cluster: SimCluster): Promise<void> {
  for (const node of cluster.nodes) cluster.start(node);
  await runUntil(cluster, SETTLE_MS_MAX, () => {
    const leader = cluster.findLeader();
    const status = leader === undefined ? undefined : getNodeStatus(leader);
    if (status?.configuration.phase !== 'stable') return false;
    // A node that was removed has stopped. If it was added again afterwards, somebody has to start it.
    for (const node of membersOf(cluster)) if (node.failure?.code === 'removed') cluster.start(node);
    return membersOf(cluster).every((node) => getNodeStatus(node)?.lastApplied === status.lastIndex);
  });
  for (const { failure } of cluster.nodes) expect(failure?.code ?? 'removed').toBe('removed');
  const configurations = membersOf(cluster).map((node) => getNodeStatus(node)?.configuration.index);
  expect(new Set(configurations).size).toBe(1);
}

function membersOf(cluster: SimCluster): readonly SimNode[] {
  const leader = cluster.findLeader();
  const members = leader === undefined ? [] : (getNodeStatus(leader)?.members ?? []);
  return cluster.nodes.filter(({ id }) => members.some((member) => member.id === id));
}
