// Runs all health rules throughout scenarios in which the test knows what is wrong, and what is not.

import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import type { ClusterOverview, Problem, ProblemCode } from '../../../src/operate/health/overview.ts';
import { recoverNode } from '../../../src/operate/recovery/recover-node.ts';
import { planRecovery } from '../../../src/operate/recovery/recovery-plan.ts';
import { LEVEL_MAX } from '../../../src/raft/model/level.ts';
import { toMembershipRequest } from '../../../src/testing/sim/clients/operator.ts';
import { getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { DataDirectories } from '../../../src/testing/sim/world/data-directories.ts';
import { scaled, seeds } from '../../support/scale.ts';
import { serverOf } from '../../support/sim-scenario.ts';
import { getName, PolledCluster } from './polled-cluster.ts';

const DATA_CODES: readonly ProblemCode[] = [
  'node-outdated',
  'node-copied',
  'log-lost',
  'log-conflict',
  'states-differ',
];
const DRASTIC_TEXT = /lost data|truncated|rejoin|raft recover|snapshot restore|log repair|--force/;

/** The scenarios stop nodes, and slow down the disk of a node that joins. */
const ROUTINE_CODES: readonly ProblemCode[] = ['node-down', 'node-behind', 'not-ready', 'no-leader', 'slow-disk'];

/** The rules ignore the latencies of a node's first ten seconds. */
const SETTLE_MS = 10_000;

function listProblems(polls: readonly ClusterOverview[], isListed: (problem: Problem) => boolean): readonly string[] {
  return [...new Set(polls.flatMap(({ problems }) => problems.filter(isListed).map(({ message }) => message)))];
}

function expectNoDataAlarm({ polls }: PolledCluster): void {
  const isAlarm = ({ code, message, suggestions }: Problem) =>
    DATA_CODES.includes(code) || DRASTIC_TEXT.test([message, ...suggestions].join());
  expect(listProblems(polls, isAlarm)).toEqual([]);
}

async function expectRoutine(cluster: PolledCluster): Promise<void> {
  await cluster.watch(6_000);
  expectNoDataAlarm(cluster);
  expect(listProblems(cluster.polls, ({ code }) => !ROUTINE_CODES.includes(code))).toEqual([]);
  expect(cluster.polls.at(-1)).toMatchObject({ writes: 'accepted', problems: [] });
}

/** Once the picture has settled, every poll names one of `faulty` for the right cause, and nobody else. */
async function expectBlame(cluster: PolledCluster, faulty: readonly SimNode[], codes: readonly ProblemCode[]) {
  await cluster.watch(SETTLE_MS);
  const polls = await cluster.watch(2_000);
  const names = faulty.map(getName);
  const isWrong = ({ code, nodes }: Problem) => !codes.includes(code) || nodes.some((name) => !names.includes(name));
  expect(listProblems(polls, isWrong)).toEqual([]);
  for (const { problems, writes } of polls) {
    expect(problems.flatMap(({ nodes }) => nodes)).not.toEqual([]);
    expect(writes).toBe('accepted');
  }
}

/** Adds the spare node as a learner that needs many seconds to copy the log. */
async function startLongJoin(cluster: PolledCluster, voters = cluster.voters): Promise<void> {
  await cluster.watchDuring(
    Promise.all(Array.from({ length: 100 }, (_, i) => cluster.put('v'.repeat(20_000), `k${i}`))),
  );
  await cluster.watch(2_000);
  cluster.network = { ...cluster.network, bytesPerMs: 2_000 };
  cluster.spare.syncMs = 100;
  await cluster.setMembers(voters, [cluster.spare]);
}

async function joinWithLongLog(cluster: PolledCluster, voters = cluster.voters): Promise<void> {
  await startLongJoin(cluster, voters);
  await cluster.watchUntil(() => getNodeStatus(cluster.spare)?.isMember === true);
  cluster.spare.syncMs = 0;
  await cluster.setMembers([...voters, cluster.spare]);
}

async function restartInTurn(cluster: PolledCluster): Promise<void> {
  for (const node of cluster.voters) {
    await cluster.watchDuring(serverOf(node).stop());
    cluster.kill(node);
    await cluster.watch(1_000);
    node.release = LEVEL_MAX;
    cluster.start(node);
    await cluster.watch(2_000);
  }
}

const OPERATIONS: Record<string, (cluster: PolledCluster) => Promise<void>> = {
  'a join with a long log': joinWithLongLog,
  'a rolling restart': restartInTurn,
  'the replacement of a dead host': async (cluster) => {
    const dead = cluster.getFollower();
    const others = cluster.voters.filter((node) => node !== dead);
    cluster.kill(dead);
    await cluster.setMembers(others);
    await joinWithLongLog(cluster, others);
  },
  transfers: async (cluster) => {
    for (let i = 0; i < 6; i++) {
      await cluster.watchDuring(serverOf(cluster.leader).transferLeadership(null));
      await cluster.watch(500);
    }
  },
  'changes of members': async (cluster) => {
    const { leader, nodes } = cluster;
    const others = nodes.filter((node) => node !== leader);
    await cluster.setMembers(others, [leader]);
    await cluster.watch(3_000);
    await cluster.setMembers(others);
  },
  'a restore': async (cluster) => {
    const { leader, spare } = cluster;
    using directories = requirePresent(DataDirectories.create(), 'directories');
    const plan = await planRecovery([{ name: 'copy', directory: directories.write('copy', leader.disk.copyFiles()) }]);
    for (const node of cluster.voters) cluster.kill(node);
    cluster.id = 'restored';
    await recoverNode(plan.survivors[0], cluster.id, String(plan.safeThrough));
    cluster.replaceDiskFiles(leader, directories.read('copy'));
    cluster.start(leader);
    await cluster.watch(2_000);
    await cluster.setMembers([leader, spare]);
  },
};

const NODE_FAULTS: Record<string, readonly [(cluster: PolledCluster, node: SimNode) => unknown, ...ProblemCode[]]> = {
  crashes: [(cluster, node) => cluster.kill(node), 'node-down'],
  'is paused': [(cluster, node) => cluster.pause(node), 'node-paused'],
  'is isolated': [(cluster, node) => cluster.isolate(node), 'partition'],
  'has a slow disk': [(_, node) => Object.assign(node, { syncMs: 200 }), 'slow-disk'],
  'has a hung disk': [(_, node) => Object.assign(node, { isDiskHung: true }), 'slow-disk', 'node-down'],
  'has a full disk': [(_, { disk }) => disk.limitSpace(disk.getUsedBytes() + 100_000), 'disk-full'],
};

const ROLES: Record<string, (cluster: PolledCluster) => Promise<SimNode>> = {
  leader: async (cluster) => cluster.leader,
  follower: async (cluster) => cluster.getFollower(),
  learner: async (cluster) => {
    await cluster.setMembers(cluster.voters, [cluster.spare]);
    await cluster.watch(2_000);
    return cluster.spare;
  },
};

const RUNS = seeds(1, 12).map((seed) => ({ seed, size: seed % 2 === 1 ? 3 : 5 }));

describe.each(RUNS)('$size nodes, seed $seed', ({ size, seed }) => {
  const boot = (timeoutMs?: number) => new PolledCluster(size, seed).boot(timeoutMs);

  it.each(Object.entries(OPERATIONS))('no alarm during %s', async (_, operate) => {
    const cluster = await boot();
    await operate(cluster);
    await expectRoutine(cluster);
  });

  it('no alarm while a snapshot is installed', async () => {
    const cluster = await new PolledCluster(size, seed, { snapshotLogBytesMin: 100_000 }).boot();
    for (let i = 0; i < 30; i++) await cluster.watchDuring(Promise.resolve(cluster.put('v'.repeat(100_000))));
    await joinWithLongLog(cluster);
    await expectRoutine(cluster);
    expect(listProblems(cluster.polls, () => true).join()).toContain('is receiving a snapshot');
  });

  it('no alarm during an upgrade', async () => {
    const cluster = new PolledCluster(size, seed);
    for (const node of cluster.voters) node.release = LEVEL_MAX - 1;
    await restartInTurn(await cluster.boot());
    await cluster.watchDuring(serverOf(cluster.leader).finishUpgrade());
    await expectRoutine(cluster);
  });

  describe.each(Object.entries(ROLES).slice(0, scaled(1, 3)))('a %s', (_, choose) => {
    it.each(Object.entries(NODE_FAULTS))('%s', async (_, [inject, ...codes]) => {
      const cluster = await boot();
      const node = await choose(cluster);
      inject(cluster, node);
      await expectBlame(cluster, [node], codes);
      expectNoDataAlarm(cluster);
    });

    it.each(['to', 'from', 'to and from'])('loses its packets %s one follower', async (direction) => {
      const cluster = await boot();
      const [a, b] = [await choose(cluster), cluster.getFollower(1)];
      cluster.isLinkBlocked = (from, to) =>
        (direction !== 'from' && from === a && to === b) || (direction !== 'to' && from === b && to === a);
      await expectBlame(cluster, [a, b], ['partition']);
      expectNoDataAlarm(cluster);
    });

    it.each(['wiped', 'wiped and started to join', 'restored from a copy'])('is %s', async (loss) => {
      const cluster = await boot();
      const node = await choose(cluster);
      const files = loss === 'restored from a copy' ? node.disk.copyFiles() : undefined;
      await cluster.watch(3_000);
      if (loss === 'wiped and started to join') node.isInitialMember = false;
      cluster.replaceDisk(node, files);
      cluster.start(node);
      await expectBlame(cluster, [node], ['node-outdated']);
    });
  });

  it('a store diverges', async () => {
    const createMachine = (_: number, { id }: SimNode) => {
      const machine = new KvMachine();
      const apply = machine.apply.bind(machine);
      if (id === '2') machine.apply = (index, _command, ...rest) => apply(index, Buffer.from('put k other'), ...rest);
      return machine;
    };
    const cluster = await new PolledCluster(size, seed, { createMachine }).boot();
    await expectBlame(cluster, cluster.nodes.slice(1, 2), ['states-differ']);
  });

  it('a node is isolated while it joins', async () => {
    const cluster = await boot();
    await startLongJoin(cluster);
    cluster.isolate(cluster.spare);
    await expectBlame(cluster, [cluster.spare], ['partition']);
  });

  it('the links are slow', async () => {
    const cluster = await boot();
    cluster.network = { ...cluster.network, delayMsMin: 70, delayMsMax: 90 };
    await expectBlame(cluster, cluster.voters, ['slow-network']);
    expect(cluster.polls.at(-1)).toMatchObject({ problems: [{ nodes: cluster.voters.map(getName) }], steps: [] });
    expectNoDataAlarm(cluster);
  });

  it.each([
    ['leader', 'refused'],
    ['follower', 'accepted'],
  ])('before an isolated %s times out, writes are %s', async (role, writes) => {
    const cluster = await boot(10_000);
    const { leader } = cluster;
    const node = role === 'leader' ? leader : cluster.getFollower();
    cluster.put = () => undefined;
    await cluster.watch(1_000);
    cluster.isolate(node);
    await cluster.watch(3_500);
    for (const poll of await cluster.watch(3_000))
      expect(poll).toMatchObject({
        leader: leader.id,
        writes,
        problems: [{ code: 'partition', nodes: [getName(node)] }],
      });
  });
});

it('the changes that a new member copies from the log are not news', async () => {
  const cluster = await new PolledCluster(3, 1).boot();
  await cluster.setMembers([cluster.leader, cluster.getFollower(0)], [cluster.getFollower(1)]);
  await cluster.setMembers(cluster.voters);
  await restartInTurn(cluster);
  await joinWithLongLog(cluster);
  const changes = cluster.polls.at(-1)?.events.filter(({ type }) => type === 'configuration');
  expect(changes?.map(({ node, message }) => `${node} ${message}`)).toEqual([
    'node4 became a voter',
    'node4 is becoming a voter',
    'node4 was added as a learner',
  ]);
});

it.each(['old', 'new'])('a joint consensus lacks a majority of the %s voters', async (missing) => {
  const cluster = await new PolledCluster(5, 1).boot();
  const { leader, voters } = cluster;
  const cutOff = [cluster.getFollower(0), cluster.getFollower(1)];
  const three = [leader, ...cutOff];
  if (missing === 'old')
    await cluster.setMembers(
      three,
      voters.filter((node) => !three.includes(node)),
    );
  cluster.isLinkBlocked = (from, to) =>
    getNodeStatus(leader)?.configuration.phase === 'joint' &&
    from !== to &&
    [from, to].some((node) => cutOff.includes(node));
  const { index } = serverOf(leader).status().configuration;
  const request = toMembershipRequest({ voters: missing === 'old' ? voters : three, learners: [] }, index);
  serverOf(leader)
    .changeConfiguration(request)
    .catch(() => {});
  await cluster.watch(SETTLE_MS);
  const [problem] = cluster.polls.at(-1)?.problems ?? [];
  expect(problem?.message).toContain(`That of the ${missing} voters is missing`);
  expect(problem?.message).not.toContain('groups');
  expect(problem?.nodes).toEqual(cutOff.map(getName));
});
