import { describe, expect, it } from 'vitest';
import { RaftError } from '../../../src/lib/errors.ts';
import { createPrng, nextInteger, type Prng } from '../../../src/lib/prng.ts';
import type { PeerAddress } from '../../../src/raft/model/configuration.ts';
import { readRememberedCommitIndex } from '../../../src/testing/sim/clients/operator.ts';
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

const SEEDS = seeds(10, 10_000);
const ROUNDS = 2;
const SETTLE_MS_MAX = 60_000;

/** How long a client waits for an answer, in simulated milliseconds. */
const PATIENCE_MS = 2_000;

describe('nodes that come back with an older copy of their data, without it, or elsewhere', () => {
  const seen = new Set<string>();

  for (const seed of SEEDS) {
    it(`lose no acknowledged write: SEED=${seed} npx vitest run test/testing/sim/old-copies`, async () => {
      for (const accident of await survives(seed)) seen.add(accident);
    });
  }

  it.skipIf(SEEDS.length < 10)('had every kind of accident', () => {
    expect([...seen].sort()).toEqual([...new Set(ACCIDENTS)].sort());
  });
});

const ACCIDENTS = [
  ...(['restored', 'restored', 'wiped', 'restarts'] as const),
  ...(['moves', 'moves while others are off', 'copied'] as const),
];
type Accident = (typeof ACCIDENTS)[number];

/** What goes on until the end of a run. */
interface Run {
  readonly cluster: SimCluster;
  readonly prng: Prng;
  readonly acknowledged: Map<string, string>;
  isOver: boolean;
}

async function survives(seed: number): Promise<readonly Accident[]> {
  const prng = createPrng(`old copies ${seed}`);
  const cluster = unreliableCluster({ size: nextInteger(prng, 0, 2) === 0 ? 5 : 3 }, seed, prng);
  const run: Run = { cluster, prng, acknowledged: new Map(), isOver: false };
  for (const node of cluster.nodes) cluster.start(node);
  void write(run);
  await runWhileWriting(run, 0);
  const accidents: Accident[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const node = pick(prng, cluster.nodes);
    const accident = pick(prng, ACCIDENTS);
    accidents.push(accident);
    await happen(run, accident, node);
    await expectHealthy(cluster);
  }
  run.isOver = true;
  await runUntil(cluster, SETTLE_MS_MAX, () => haveAppliedAll(cluster));
  await expectAllThere(cluster.nodes, run.acknowledged);
  expectSameCommands(cluster);
  expect(run.acknowledged.size).toBeGreaterThan(0);
  return accidents;
}

async function happen(run: Run, accident: Accident, node: SimNode): Promise<void> {
  const { cluster, prng } = run;
  switch (accident) {
    case 'restarts':
      cluster.powerLoss(node);
      await runFor(cluster, nextInteger(prng, 0, 500));
      return cluster.start(node);
    case 'moves':
      cluster.powerLoss(node);
      node.address = `${node.address}'`;
      cluster.start(node);
      return changeMembers(cluster, cluster.nodes);
    case 'moves while others are off':
      return moveAlone(run, node);
    case 'copied':
      return runBeside(run, node);
    case 'restored':
    case 'wiped': {
      const copy = node.disk.copyFiles();
      const { lastIndex = 0 } = getNodeStatus(node) ?? {};
      const others = cluster.nodes.filter((each) => each !== node);
      // Nodes tell each other once a second how far they are. A copy that lacks nothing of this passes.
      await runUntil(cluster, SETTLE_MS_MAX, () =>
        others.every((each) => readRememberedCommitIndex(each, node) > lastIndex),
      );
      await runWhileWriting(run, 100);
      await meetOthersBehind(run, node, accident === 'restored' ? copy : undefined);
      return rejoin(cluster, node);
    }
  }
}

/** The nodes that are left have a majority only with the one that moves. Those that were off do not know of it. */
async function moveAlone(run: Run, node: SimNode): Promise<void> {
  const { cluster, prng } = run;
  const [off] = halves(run, node);
  for (const each of [...off, node]) cluster.powerLoss(each);
  node.address = `${node.address}'`;
  node.hasMoved = true;
  cluster.start(node);
  await runWhileWriting(run, 0);
  await changeMembers(cluster, cluster.nodes);
  node.hasMoved = false;
  if (nextInteger(prng, 0, 1) === 1) {
    cluster.powerLoss(node);
    cluster.start(node);
  }
  for (const each of off) cluster.start(each);
}

/** With half of the other nodes each, a node and its copy would both have a majority. */
async function runBeside(run: Run, node: SimNode): Promise<void> {
  const { cluster, prng } = run;
  const copy = cluster.startCopy(node, `${node.address}-copy`);
  const side = new Set([copy, ...halves(run, node)[0]]);
  const { isLinkBlocked } = cluster;
  cluster.isLinkBlocked = (from, to) => side.has(from) !== side.has(to);
  await runFor(cluster, nextInteger(prng, 1_000, 10_000));
  cluster.isLinkBlocked = isLinkBlocked;
  await runFor(cluster, nextInteger(prng, 0, 2_000));
  cluster.powerLoss(copy);
}

/** The other nodes. */
function halves({ cluster, prng }: Run, node: SimNode): readonly [readonly SimNode[], readonly SimNode[]] {
  const others = cluster.nodes.filter((each) => each !== node);
  const half = others.length / 2;
  if (nextInteger(prng, 0, 1) === 1) others.reverse();
  return [others.slice(0, half), others.slice(half)];
}

/**
 * The worst moment to lose data: half of the other nodes are behind, and the rest goes down. Together with the node
 * they are a majority, but what it had acknowledged is gone.
 */
async function meetOthersBehind(
  run: Run,
  node: SimNode,
  files: ReadonlyMap<string, Uint8Array> | undefined,
): Promise<void> {
  const { cluster, prng } = run;
  const others = cluster.nodes.filter((each) => each !== node);
  const first = nextInteger(prng, 0, 1) * (others.length / 2);
  const behind = others.splice(first, others.length / 2);
  for (const each of behind) cluster.powerLoss(each);
  await runWhileWriting(run, 0);
  for (const each of others) cluster.powerLoss(each);
  cluster.replaceDisk(node, files);
  for (const each of [...behind, node]) cluster.start(each);
  await runFor(cluster, nextInteger(prng, 500, 4_000));
  for (const each of others) cluster.start(each);
  await runFor(cluster, nextInteger(prng, 0, 1_000));
}

/** Lets the cluster run until more has been written, and then this long. */
async function runWhileWriting({ cluster, acknowledged }: Run, ms: number): Promise<void> {
  const { size } = acknowledged;
  await runUntil(cluster, SETTLE_MS_MAX, () => acknowledged.size > size);
  await runFor(cluster, ms);
}

/** What `raft node rejoin` does. */
async function rejoin(cluster: SimCluster, node: SimNode): Promise<void> {
  cluster.powerLoss(node);
  await changeMembers(
    cluster,
    cluster.nodes.filter((each) => each !== node),
  );
  node.isInitialMember = false;
  cluster.replaceDisk(node);
  cluster.start(node);
  await changeMembers(cluster, cluster.nodes);
}

/** Asks until the members are these. */
async function changeMembers(cluster: SimCluster, members: readonly SimNode[]): Promise<void> {
  const voters = members.map(({ id, address }): PeerAddress => ({ id, url: address }));
  let isDone = false;
  const ask = async () => {
    for (let attempts = 0; !isDone && attempts < 1_000; attempts++) {
      const leader = await findLeader(cluster, () => false);
      isDone = await attempt(async () => {
        await leader?.server?.changeConfiguration({
          voters,
          learners: [],
          expectIndex: leader.server.status().configuration.index,
          isForced: false,
        });
      });
      await pause(cluster, 20);
    }
  };
  void ask();
  await runUntil(cluster, SETTLE_MS_MAX, () => isDone);
}

/** Writes one command after the other through the leader, and notes what is acknowledged. */
async function write(run: Run): Promise<void> {
  const { cluster, acknowledged } = run;
  for (let n = 0; !run.isOver; n++) {
    const leader = await findLeader(cluster, () => run.isOver);
    await attempt(async () => {
      const command = leader?.server?.command(Buffer.from(`put key-${n} ${n}`));
      // A node that loses its power never answers.
      const answer = await Promise.race([command, pause(cluster, PATIENCE_MS)]);
      if (answer !== undefined) acknowledged.set(`key-${n}`, String(n));
    });
    await pause(cluster, 20);
  }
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

async function expectHealthy(cluster: SimCluster): Promise<void> {
  await runUntil(cluster, SETTLE_MS_MAX, () => {
    const leader = cluster.findLeader();
    const statuses = cluster.nodes.map(getNodeStatus);
    return leader !== undefined && statuses.every((status) => status?.isOutdated === false);
  });
  expect(cluster.nodes.map(({ failure }) => failure?.message)).toEqual(cluster.nodes.map(() => undefined));
  // If a second node moved before all know the first one's new address, nobody could reach a majority.
  const last = Math.max(...cluster.nodes.map((node) => getNodeStatus(node)?.lastIndex ?? 0));
  await runUntil(cluster, SETTLE_MS_MAX, () =>
    cluster.nodes.every((node) => (getNodeStatus(node)?.lastApplied ?? 0) >= last),
  );
}

function haveAppliedAll(cluster: SimCluster): boolean {
  const leader = cluster.findLeader();
  const last = leader === undefined ? undefined : getNodeStatus(leader)?.lastIndex;
  return last !== undefined && cluster.nodes.every((node) => getNodeStatus(node)?.lastApplied === last);
}

function pick<T>(prng: Prng, choices: readonly T[]): T {
  return choices[nextInteger(prng, 0, choices.length - 1)] as T;
}

function runFor(cluster: SimCluster, ms: number): Promise<void> {
  return cluster.clock.run(cluster.clock.nowMs() + ms);
}
