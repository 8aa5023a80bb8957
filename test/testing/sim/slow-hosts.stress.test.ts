import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { SimCluster, type SimClusterOptions } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { outcomeOf, runUntil, serverOf } from '../../support/sim-scenario.ts';

interface Hosts {
  readonly size?: number;
  readonly initialSize?: number;
  readonly syncMs?: number;
  readonly timeoutMs?: number;
  readonly log?: Pick<SimClusterOptions, 'limits' | 'snapshotLogBytesMin'>;
}

/** Small enough that the tests also start new segments and compact the log, which takes more syncs. */
const SMALL_LOG = { limits: { segmentBytesMax: 4_096, segmentFillBytes: 1_024 }, snapshotLogBytesMin: 4_096 };

async function startCluster({
  size = 3,
  initialSize = size,
  syncMs = 0,
  timeoutMs = 250,
  log = SMALL_LOG,
}: Hosts = {}) {
  const cluster = new SimCluster({
    seed: Number(process.env.SEED ?? 1),
    size,
    initialSize,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 1,
    ...log,
    createMachine: () => new KvMachine(),
  });
  for (const node of cluster.nodes) {
    node.syncMs = syncMs;
    node.timing = { electionTimeoutMsMin: timeoutMs, electionTimeoutMsMax: 2 * timeoutMs, heartbeatMs: timeoutMs / 10 };
    cluster.start(node);
  }
  const leader = await waitForCommittedLeader(cluster, 120 * timeoutMs);
  return { cluster, leader, followers: cluster.nodes.filter((node) => node !== leader) };
}

async function waitForCommittedLeader(cluster: SimCluster, withinMs: number): Promise<SimNode> {
  await runUntil(cluster, withinMs, () => {
    const status = cluster.findLeader()?.server?.status();
    return status !== undefined && status.lastApplied === status.lastIndex;
  });
  return requirePresent(cluster.findLeader(), 'leader');
}

const put = (node: SimNode, bytes = 100) => serverOf(node).command(Buffer.from(`put key ${'x'.repeat(bytes)}`));

/** Sends a write every `intervalMs` from now on. The result fills with the errors. */
function keepWriting(cluster: SimCluster, node: SimNode, intervalMs = 200, bytes?: number): readonly unknown[] {
  const errors: unknown[] = [];
  const write = (): void => {
    put(node, bytes).catch((error) => errors.push(error.code));
    cluster.clock.after(intervalMs, write);
  };
  write();
  return errors;
}

function keepStalling(cluster: SimCluster, node: SimNode, stallMs: number, runMs: number): void {
  cluster.pause(node);
  cluster.clock.after(stallMs, () => cluster.resume(node));
  cluster.clock.after(stallMs + runMs, () => keepStalling(cluster, node, stallMs, runMs));
}

const pass = ({ clock }: SimCluster, ms: number) => clock.run(clock.nowMs() + ms);
const hasSteppedDown = (node: SimNode) => () => getNodeStatus(node)?.role !== 'leader';

function setVoters(leader: SimNode, nodes: readonly SimNode[]) {
  const voters = nodes.map(({ id, address }) => ({ id, url: address }));
  const expectIndex = serverOf(leader).status().configuration.index;
  return serverOf(leader).changeConfiguration({ voters, learners: [], expectIndex, isForced: false });
}

const reserveStop = (leader: SimNode, { id }: SimNode) =>
  serverOf(leader).reserveStop({ id, owner: 'test', ttlMs: 60_000 });

describe('disks that stay slow', () => {
  const DISKS = [
    { syncMs: 150, timeoutMs: 250 },
    { syncMs: 600, timeoutMs: 250 },
    { syncMs: 6_000, timeoutMs: 6_000 },
  ];

  it.each([1, 3, 5].flatMap((size) => DISKS.map((disk) => ({ size, ...disk }))))(
    '$size nodes with syncs of $syncMs ms and a timeout of $timeoutMs ms elect a leader, replace it, and keep the next',
    async (hosts) => {
      const { cluster, leader: first } = await startCluster(hosts);
      if (hosts.size > 1) cluster.kill(first);
      const leader = await waitForCommittedLeader(cluster, 80 * hosts.timeoutMs);
      const { term, lastApplied } = serverOf(leader).status();
      const errors = keepWriting(cluster, leader, hosts.timeoutMs);
      await pass(cluster, 100 * hosts.timeoutMs);
      expect(errors).toEqual([]);
      expect(serverOf(leader).status()).toMatchObject({ role: 'leader', term });
      expect(serverOf(leader).status().lastApplied).toBeGreaterThan(lastApplied + 75);
    },
  );

  it.each(['all nodes', 'its followers'])('the leader stays when the disks of %s turn slow', async (who) => {
    const { cluster, leader, followers } = await startCluster();
    const term = serverOf(leader).currentTerm();
    const errors = keepWriting(cluster, leader);
    for (const node of who === 'all nodes' ? cluster.nodes : followers) node.syncMs = 600;
    await pass(cluster, 30_000);
    expect(errors).toEqual([]);
    expect(serverOf(leader).status()).toMatchObject({ role: 'leader', term });
  });

  it('fast nodes that need the vote of a slow one elect a leader', async () => {
    const { cluster, leader, followers } = await startCluster({ size: 5 });
    for (const node of followers.slice(2)) node.syncMs = 600;
    cluster.kill(leader);
    expect(await outcomeOf(cluster, put(await waitForCommittedLeader(cluster, 20_000)))).toHaveProperty('index');
  });

  it('leadership can be transferred under writes', async () => {
    const { cluster, leader, followers } = await startCluster({ syncMs: 600 });
    const { id } = requirePresent(followers[0], 'follower');
    const errors = keepWriting(cluster, leader);
    await pass(cluster, 2_000);
    expect(await outcomeOf(cluster, serverOf(leader).transferLeadership(id))).toMatchObject({ leaderId: id });
    await pass(cluster, 5_000);
    expect(errors).toEqual([]);
  });

  it('voters can be added under writes', async () => {
    const { cluster, leader } = await startCluster({ size: 5, initialSize: 3, syncMs: 600 });
    keepWriting(cluster, leader);
    expect(await outcomeOf(cluster, setVoters(leader, cluster.nodes))).toHaveProperty('index');
  });

  it.each([1, 3])('a leader of %i nodes still steps down if its disk hangs', async (size) => {
    const { cluster, leader } = await startCluster({ size, syncMs: 600 });
    leader.isDiskHung = true;
    keepWriting(cluster, leader);
    await runUntil(cluster, 5_100, hasSteppedDown(leader));
  });

  it('a leader steps down if the disks of its majority hang', async () => {
    const { cluster, leader, followers } = await startCluster();
    for (const node of followers) node.isDiskHung = true;
    keepWriting(cluster, leader);
    await runUntil(cluster, 5_700, hasSteppedDown(leader));
  });

  it('a leader that is cut off steps down as soon as on a fast disk', async () => {
    const { cluster, leader } = await startCluster({ syncMs: 600 });
    cluster.isLinkBlocked = (from, to) => from === leader || to === leader;
    await runUntil(cluster, 600, hasSteppedDown(leader));
  });

  it('a slow disk does not throttle large writes as a slow link would', async () => {
    const { cluster, leader } = await startCluster({ syncMs: 600, log: { limits: {} } });
    const errors = keepWriting(cluster, leader, 100, 20_000);
    await pass(cluster, 25_000);
    expect(errors).toEqual([]);
  });

  it('a write of many syncs is not taken for a hung disk', async () => {
    const { cluster, leader } = await startCluster({ size: 1, syncMs: 600 });
    const term = serverOf(leader).currentTerm();
    for (let i = 0; i < 30; i++) put(leader, 1_000).catch(() => {});
    await pass(cluster, 40_000);
    expect(serverOf(leader).status()).toMatchObject({ role: 'leader', term });
  });

  it('a stop is refused if it depends on a hung disk that had nothing to write', async () => {
    const { cluster, leader, followers } = await startCluster();
    const hung = requirePresent(followers[0], 'follower');
    await pass(cluster, 5_000);
    hung.isDiskHung = true;
    expect(await outcomeOf(cluster, reserveStop(leader, leader))).toMatchObject({ index: null, unready: [hung.id] });
  });

  it('a change may depend on slow disks, and so may a stop', async () => {
    const { cluster, leader, followers } = await startCluster({ size: 5, log: { limits: {} } });
    for (const node of followers.slice(2)) node.syncMs = 600;
    keepWriting(cluster, leader);
    await pass(cluster, 3_000);
    expect(await outcomeOf(cluster, setVoters(leader, [leader, ...followers.slice(1)]))).toHaveProperty('index');
    expect(await outcomeOf(cluster, reserveStop(leader, leader))).toMatchObject({ index: expect.any(Number) });
  });
});

describe.each([0, 200, 600])(
  'beside syncs of %i ms, a node that answers heartbeats although its disk hangs',
  (syncMs) => {
    async function hangFollower() {
      const { cluster, leader, followers } = await startCluster({ syncMs });
      const [hung, healthy] = [requirePresent(followers[0], 'follower'), requirePresent(followers[1], 'follower')];
      await pass(cluster, 5_000);
      hung.isDiskHung = true;
      put(leader).catch(() => {});
      await pass(cluster, 50);
      return { cluster, leader, hung, healthy };
    }

    it('does not count toward the majority after a change', async () => {
      const { cluster, leader, hung } = await hangFollower();
      expect(await outcomeOf(cluster, setVoters(leader, [leader, hung]))).toBe('quorum-at-risk');
    });

    it('does not count toward the majority after a stop', async () => {
      const { cluster, leader, hung, healthy } = await hangFollower();
      expect(await outcomeOf(cluster, reserveStop(leader, healthy))).toMatchObject({ index: null, unready: [hung.id] });
    });
  },
);

describe.each([
  { stallMs: 80, runMs: 20 },
  { stallMs: 240, runMs: 10 },
  { stallMs: 300, runMs: 200 },
  { stallMs: 300, runMs: 10 },
  { stallMs: 900, runMs: 100 },
])('processes that stall for $stallMs ms after every $runMs ms', ({ stallMs, runMs }) => {
  it('replace a dead leader', async () => {
    const { cluster, leader, followers } = await startCluster();
    for (const node of followers) {
      keepStalling(cluster, node, stallMs, runMs);
      await pass(cluster, (stallMs + runMs) / 2);
    }
    cluster.kill(leader);
    expect(await outcomeOf(cluster, put(await waitForCommittedLeader(cluster, 30_000)))).toHaveProperty('index');
  });

  it('step down without a majority', async () => {
    const { cluster, leader, followers } = await startCluster();
    keepStalling(cluster, leader, stallMs, runMs);
    for (const node of followers) cluster.kill(node);
    await runUntil(cluster, 10_000, hasSteppedDown(leader));
  });

  it('step down with a hung disk', async () => {
    const { cluster, leader } = await startCluster({ size: 1 });
    keepStalling(cluster, leader, stallMs, runMs);
    leader.isDiskHung = true;
    put(leader).catch(() => {});
    await runUntil(cluster, 60_000, hasSteppedDown(leader));
  });
});
