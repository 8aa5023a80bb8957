import { describe, expect, it } from 'vitest';
import { RaftError } from '../../../src/lib/errors.ts';
import { createPrng, nextInteger } from '../../../src/lib/prng.ts';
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

const SEEDS = seeds(4, 400);
const ROUNDS = 4;
const CLIENTS = 3;
const SETTLE_MS_MAX = 30_000;

describe('five nodes whose power fails all at once', () => {
  for (const seed of SEEDS) {
    it(`lose no acknowledged write: SEED=${seed} npx vitest run test/testing/sim/cluster-power-loss`, async () => {
      await survivesPowerLoss(seed);
    });
  }

  it('do the same, to the last command, when the seed is the same', async () => {
    expect(await transcriptOf(7)).toEqual(await transcriptOf(7));
  });
});

/** The writes of one round, which end when the power goes. */
interface Writing {
  readonly acknowledged: Map<string, string>;
  readonly isOver: () => boolean;
}

async function transcriptOf(seed: number): Promise<readonly string[]> {
  const cluster = await survivesPowerLoss(seed);
  return cluster.applied.map(({ node, index, command }) => `${node} ${index} ${Buffer.from(command).toString('hex')}`);
}

async function survivesPowerLoss(seed: number): Promise<SimCluster> {
  const prng = createPrng(`power loss ${seed}`);
  const cluster = unreliableCluster({ size: 5 }, seed, prng);
  const acknowledged = new Map<string, string>();
  for (let round = 0; round < ROUNDS; round++) {
    // A node that is away for a round may need a snapshot in the next one.
    const away = nextInteger(prng, 0, 2 * cluster.nodes.length);
    for (const node of cluster.nodes) if (node.id !== String(away)) cluster.start(node);
    let isOver = false;
    for (let client = 0; client < CLIENTS; client++)
      void write(cluster, { acknowledged, isOver: () => isOver }, `round-${round}-client-${client}`);
    await cluster.clock.run(cluster.clock.nowMs() + nextInteger(prng, 300, 2_500));
    isOver = true;
    for (const node of cluster.nodes) cluster.powerLoss(node);
  }
  await recover(cluster);
  await expectAllThere(cluster.nodes, acknowledged);
  expectSameCommands(cluster);
  expect(acknowledged.size).toBeGreaterThan(0);
  return cluster;
}

/** Writes one command after the other through the leader, and notes what is acknowledged. */
async function write(cluster: SimCluster, { acknowledged, isOver }: Writing, prefix: string): Promise<void> {
  let leader: SimNode | undefined;
  for (let n = 0; !isOver(); n++) {
    leader ??= await findLeader(cluster, isOver);
    const key = `${prefix}-${n}`;
    try {
      await leader?.server?.command(Buffer.from(`put ${key} ${n}`));
      if (leader !== undefined && !isOver()) acknowledged.set(key, String(n));
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      leader = undefined;
    }
    await pause(cluster, 1);
  }
}

async function recover(cluster: SimCluster): Promise<void> {
  for (const node of cluster.nodes) cluster.start(node);
  await runUntil(cluster, SETTLE_MS_MAX, () => {
    const statuses = cluster.nodes.map(getNodeStatus);
    const leader = statuses.find((status) => status?.role === 'leader');
    return leader !== undefined && statuses.every((status) => status?.lastApplied === leader.lastIndex);
  });
  expect(cluster.nodes.map(({ failure }) => failure?.message)).toEqual(cluster.nodes.map(() => undefined));
}
