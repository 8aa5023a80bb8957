import { describe, expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { LOCAL, type RequestOptions } from '../../../src/raft/service.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { calmCluster, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

/** Reads by every path, and resolves with the distinct outcomes. */
async function read(nodes: readonly SimNode[], options: RequestOptions = {}): Promise<string[]> {
  const reads = nodes.map(serverOf).flatMap((server) => [
    server.query(encodeUtf8('get a'), 'linearizable', options),
    // Only the leader answers this query, like those of a custom machine.
    server.query(encodeUtf8('{"op":"lease","lease":1}'), 'linearizable', options),
    server[LOCAL].query(encodeUtf8('get a'), options),
    server.readIndex(options),
  ]);
  const results = await Promise.allSettled(reads);
  return [...new Set(results.map((result) => (result.status === 'fulfilled' ? 'ok' : result.reason.code)))];
}

const toAddress = ({ id, address }: SimNode) => ({ id, url: address });

async function start(voterCount: number) {
  const network = { delayMsMin: 2, delayMsMax: 15, lossProbability: 0 };
  const { cluster, leader } = await calmCluster(voterCount + 1, { initialSize: voterCount, network });
  const run = (ms: number, isDone?: () => boolean) => cluster.clock.run(cluster.clock.nowMs() + ms, isDone);
  const voters = cluster.nodes.slice(0, voterCount);
  const target = voters.find((node) => node !== leader) ?? expect.unreachable();
  const setVoters = (nodes: readonly SimNode[]) =>
    serverOf(leader).changeConfiguration({
      voters: nodes.map(toAddress),
      learners: cluster.nodes.filter((node) => !nodes.includes(node)).map(toAddress),
      expectIndex: serverOf(leader).status().configuration.index,
      isForced: false,
    });
  const expectReadsDuring = async (change: Promise<unknown>) => {
    const reads = [];
    for (let i = 0; i < 50; i++) {
      reads.push(read(cluster.nodes));
      await run(4);
    }
    expect(await outcomeOf(cluster, Promise.all(reads))).toEqual(reads.map(() => ['ok']));
    expect(await outcomeOf(cluster, change)).toBeTypeOf('object');
  };
  const startElection = async () => {
    serverOf(leader)
      .transferLeadership(target.id)
      .catch(() => {});
    await run(5_000, () => voters.every((node) => serverOf(node).status().leaderId === null));
  };
  /** Returns the outcomes of reads, or undefined if some still wait after `ms`. */
  const readWithin = async (ms: number, options?: RequestOptions) => {
    const onOutcomes = vi.fn();
    void read(voters, options).then(onOutcomes);
    await run(ms);
    return onOutcomes.mock.lastCall?.[0];
  };
  await run(1_500);
  expect(await outcomeOf(cluster, setVoters(voters))).toHaveProperty('index');
  await run(1_500);
  return { cluster, leader, target, voters, run, setVoters, expectReadsDuring, startElection, readWithin };
}

describe.each([3, 5])('a read with %i voters and a learner', (size) => {
  it('succeeds at every node and moment of a transfer', async () => {
    const { leader, voters, expectReadsDuring } = await start(size);
    for (const { id } of voters) await expectReadsDuring(serverOf(leader).transferLeadership(id));
  });

  it('succeeds while a leader that becomes a learner hands over', async () => {
    const { leader, voters, setVoters, expectReadsDuring } = await start(size);
    await expectReadsDuring(setVoters(voters.filter((node) => node !== leader)));
  });

  it('waits for an election on slow disks', async () => {
    const { cluster, voters, startElection } = await start(size);
    for (const node of voters) node.syncMs = 100;
    await startElection();

    expect(await outcomeOf(cluster, read(voters))).toEqual(['ok']);
  });

  it('gets no-leader without a successor: at its timeout, when the election fails, and then at once', async () => {
    const { cluster, voters, startElection, readWithin } = await start(size);
    for (const node of voters) node.syncMs = 10;
    await startElection();
    cluster.isLinkBlocked = () => true;

    expect(await readWithin(120, { timeoutMs: 60 })).toEqual(['no-leader']);
    expect(await readWithin(2_000)).toEqual(['no-leader']);
    expect(await readWithin(1)).toEqual(['no-leader']);
  });

  it('gets no-leader at once if the successor loses its majority later', async () => {
    const { cluster, run, voters, startElection, readWithin } = await start(size);
    await startElection();
    await run(500);
    cluster.isLinkBlocked = () => true;
    await run(5_000, () => voters.every((node) => serverOf(node).status().leaderId === null));

    expect(await readWithin(1)).toEqual(['no-leader']);
  });
});

it('a read in flight waits for the next election if the target of a transfer dies', async () => {
  const { cluster, leader, target, voters, run } = await start(5);
  cluster.network = { delayMsMin: 20, delayMsMax: 20, lossProbability: 0 };
  serverOf(leader)
    .transferLeadership(target.id)
    .catch(() => {});
  await run(5_000, () => serverOf(target).status().role === 'candidate');
  await run(10);
  const outcomes = read(voters.filter((node) => node !== target));
  await run(15);
  cluster.kill(target);

  expect(await outcomeOf(cluster, outcomes)).toEqual(['ok']);
});

it.each([3, 5])('a command succeeds once, at every node and moment of a transfer among %i voters', async (size) => {
  const { cluster, leader, target, run } = await start(size);
  const transfer = serverOf(leader).transferLeadership(target.id);
  const commands = [];
  for (let i = 0; i < 50; i++) {
    for (const node of cluster.nodes)
      commands.push(
        serverOf(node)
          .command(encodeUtf8('put a 1'))
          .then(
            () => 'ok',
            ({ code }) => code,
          ),
      );
    await run(4);
  }

  expect(await outcomeOf(cluster, Promise.all(commands))).toEqual(commands.map(() => 'ok'));
  expect(await outcomeOf(cluster, transfer)).toEqual({ leaderId: target.id });
  expect(cluster.applied.filter(({ node }) => node === target.id)).toHaveLength(commands.length);
});
