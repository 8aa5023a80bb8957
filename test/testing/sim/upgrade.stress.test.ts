import { beforeEach, describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { logIndex, nodeId } from '../../../src/raft/model/brands.ts';
import { AppliedCheck } from '../../../src/testing/sim/checks/applied-check.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { createReleaseMachine, NEXT_RELEASE, OLD_RELEASE } from '../../../src/testing/sim/faults/releases.ts';
import { type AppliedCommand, getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, runUntil, serverOf, valueAt } from '../../support/sim-scenario.ts';

const SET = encodeUtf8('{"op":"set","key":"color","value":"blue"}');

const SETTLE_MS_MAX = 20_000;

describe('a cluster that is upgraded node by node', () => {
  let cluster: SimCluster;

  beforeEach(() => start(1, () => OLD_RELEASE));

  /** Starts a new cluster, and resolves with its first leader. */
  async function start(seed: number, programOf: (node: SimNode) => SimNode['release']): Promise<SimNode> {
    cluster = new SimCluster({
      seed,
      size: 3,
      network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
      diskMsMax: 1,
      limits: { segmentBytesMax: 4_096, segmentFillBytes: 1_024 },
      snapshotLogBytesMin: 750,
      createMachine: (program) => createReleaseMachine(program),
    });
    for (const node of cluster.nodes) {
      node.release = programOf(node);
      cluster.start(node);
    }
    return nextLeader(cluster);
  }

  async function restart(node: SimNode | undefined, program: SimNode['release']): Promise<void> {
    if (node === undefined) return;
    cluster.kill(node);
    node.release = program;
    cluster.start(node);
    await runUntil(cluster, SETTLE_MS_MAX, () => node.failure !== undefined || isCurrent(node));
  }

  /** Whether a node has applied what the leader has. */
  function isCurrent(node: SimNode): boolean {
    const leader = cluster.findLeader();
    const last = leader === undefined ? undefined : getNodeStatus(leader)?.lastIndex;
    return last !== undefined && getNodeStatus(node)?.lastApplied === last;
  }

  async function finish() {
    await runUntil(cluster, SETTLE_MS_MAX, () => cluster.findLeader() !== undefined);
    return await outcomeOf(cluster, serverOf(await nextLeader(cluster)).finishUpgrade());
  }

  it('takes new commands once the upgrade is finished, and not before', async () => {
    const [first, second, third] = cluster.nodes;
    await restart(first, NEXT_RELEASE);
    await restart(second, NEXT_RELEASE);
    await outcomeOf(cluster, serverOf(cluster.findLeader() as SimNode).transferLeadership(nodeId('1')));
    expect(await finish()).toBe('unsupported');
    expect(await outcomeOf(cluster, serverOf(await nextLeader(cluster)).command(SET))).toBe('unsupported');

    await restart(third, NEXT_RELEASE);
    expect(await finish()).toMatchObject({ level: NEXT_RELEASE });
    await outcomeOf(cluster, serverOf(await nextLeader(cluster)).command(SET));
    await runUntil(cluster, SETTLE_MS_MAX, () => cluster.nodes.every(isCurrent));
    for (const node of cluster.nodes) expect(await valueAt(node, 'color')).toBe('blue');
  });

  it('can go back even if its first leader had the new release from the beginning', async () => {
    const isNew = (node: SimNode) => node === cluster.nodes[0];
    let seed = 1;
    // Chance decides who leads first.
    while (!isNew(await start(seed, (node) => (isNew(node) ? NEXT_RELEASE : OLD_RELEASE)))) seed++;
    const leader = cluster.findLeader();
    for (const node of cluster.nodes) if (!isNew(node)) await restart(node, NEXT_RELEASE);
    await cluster.clock.run(cluster.clock.nowMs() + 10_000);
    expect(cluster.findLeader()).toBe(leader);
    expect(cluster.nodes.map((node) => getNodeStatus(node)?.level)).toEqual([0, 0, 0]);
  });

  it.each([1, 2, 3, 4, 5, 6])('appends one level entry if a new cluster is told to finish (seed %i)', async (seed) => {
    const leader = await start(seed, () => NEXT_RELEASE);
    expect(getNodeStatus(leader)?.level).toBe(0);
    // With slow disks, the leader's own attempt and the requested one overlap.
    for (const node of cluster.nodes) node.diskMsMax = 60;

    expect(await outcomeOf(cluster, serverOf(leader).finishUpgrade())).toMatchObject({ level: NEXT_RELEASE });

    await cluster.clock.run(cluster.clock.nowMs() + 3_000);
    expect(getNodeStatus(leader)?.lastIndex).toBe(2);
  });

  it('can go back until somebody finishes the upgrade', async () => {
    const first = await nextLeader(cluster);
    for (const node of cluster.nodes) if (node !== first) await restart(node, NEXT_RELEASE);
    expect(await finish()).toBe('unsupported');
    await restart(first, NEXT_RELEASE);
    await cluster.clock.run(cluster.clock.nowMs() + 10_000);
    expect(cluster.nodes.map((node) => getNodeStatus(node)?.level)).toEqual([0, 0, 0]);
  });

  it('is not upgraded while a member is down, not even one that ran a moment ago', async () => {
    for (const node of cluster.nodes) await restart(node, NEXT_RELEASE);
    const other = cluster.nodes.find((node) => node !== cluster.findLeader()) as SimNode;
    cluster.kill(other);
    expect(await finish()).toBe('unsupported');
  });

  it('no longer takes back the old release, which leaves the data as it is', async () => {
    for (const node of cluster.nodes) await restart(node, NEXT_RELEASE);
    await finish();
    await runUntil(cluster, SETTLE_MS_MAX, () => cluster.nodes.every(isCurrent));
    const [node] = cluster.nodes as [SimNode];
    cluster.kill(node);
    const files = node.disk.copyFiles();

    await restart(node, OLD_RELEASE);

    expect(node.failure?.code).toBe('unsupported');
    expect(node.disk.copyFiles()).toEqual(files);
    await restart(node, NEXT_RELEASE);
    expect(getNodeStatus(node)?.level).toBe(NEXT_RELEASE);
  });

  it("gives a node that is behind the new level with the leader's snapshot", async () => {
    for (const node of cluster.nodes) await restart(node, NEXT_RELEASE);
    await runUntil(cluster, SETTLE_MS_MAX, () => cluster.nodes.every(isCurrent));
    const behind = cluster.nodes.find((node) => node !== cluster.findLeader()) as SimNode;
    // The leader hears it, but it gets nothing.
    cluster.isLinkBlocked = (_, to) => to === behind;
    expect(await finish()).toMatchObject({ level: NEXT_RELEASE });
    cluster.kill(behind);
    cluster.isLinkBlocked = () => false;
    for (let i = 0; i < 200; i++) await outcomeOf(cluster, serverOf(await nextLeader(cluster)).command(SET));

    await restart(behind, OLD_RELEASE);
    await runUntil(cluster, SETTLE_MS_MAX, () => behind.failure !== undefined);
    expect(behind.failure?.code).toBe('unsupported');

    await restart(behind, NEXT_RELEASE);
    expect(getNodeStatus(behind)?.level).toBe(NEXT_RELEASE);
    expect(await valueAt(behind, 'color')).toBe('blue');
    expect(cluster.applied.filter(({ node }) => node === behind.id).length).toBeLessThan(200);
  });
});

describe('a new cluster', () => {
  function createCluster(): SimCluster {
    const network = { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 };
    const createMachine = (release: number) => createReleaseMachine(release);
    return new SimCluster({ seed: 1, size: 3, network, diskMsMax: 1, limits: {}, createMachine });
  }

  function start(cluster: SimCluster, nodes: readonly SimNode[], release: SimNode['release']): void {
    for (const node of nodes) {
      node.release = release;
      cluster.start(node);
    }
  }

  it('has everything as soon as its nodes run', async () => {
    const cluster = createCluster();
    start(cluster, cluster.nodes, NEXT_RELEASE);
    const leader = await nextLeader(cluster);
    expect(await outcomeOf(cluster, serverOf(leader).command(SET))).toMatchObject({ term: 1 });
  });

  it.each([
    ['has everything if the others began with the same release', NEXT_RELEASE],
    ['can go back if the others began with an older release', OLD_RELEASE],
  ] as const)('whose last node starts after a restart of the others, and then leads, %s', async (_, firstRelease) => {
    const cluster = createCluster();
    const early = cluster.nodes.slice(0, 2);
    const write = async (command: Uint8Array) =>
      await outcomeOf(cluster, serverOf(await nextLeader(cluster)).command(command));
    start(cluster, early, firstRelease);
    await write(encodeUtf8('put color red'));
    for (const node of early) cluster.kill(node);
    start(cluster, early, NEXT_RELEASE);
    expect(await write(SET)).toBe('unsupported');

    start(cluster, cluster.nodes.slice(2), NEXT_RELEASE);
    await runUntil(cluster, SETTLE_MS_MAX, () => cluster.nodes.every((node) => getNodeStatus(node)?.lastApplied));
    await outcomeOf(cluster, serverOf(await nextLeader(cluster)).transferLeadership(nodeId('3')));

    expect((await nextLeader(cluster)).id).toBe('3');
    expect((await write(SET)) === 'unsupported').toBe(firstRelease === OLD_RELEASE);
  });

  describe('of mixed releases', () => {
    const PREVIOUS_RELEASE = NEXT_RELEASE - 1;

    /** Starts two of three nodes with the newest release, so that one of them is the first leader. */
    async function startMajority() {
      const cluster = createCluster();
      const [first, second, late] = cluster.nodes as [SimNode, SimNode, SimNode];
      start(cluster, [first, second], NEXT_RELEASE);
      const leader = await nextLeader(cluster);
      const settleLevel = async () => {
        await cluster.clock.run(cluster.clock.nowMs() + 6_000);
        expect(cluster.nodes.flatMap(({ failure }) => failure ?? [])).toEqual([]);
        return getNodeStatus(await nextLeader(cluster))?.level;
      };
      const restart = (node: SimNode, release: number) => {
        cluster.kill(node);
        start(cluster, [node], release);
        return settleLevel();
      };
      expect(await settleLevel()).toBe(0);
      return { cluster, leader, follower: leader === first ? second : first, late, restart };
    }

    it.each([OLD_RELEASE, 2, PREVIOUS_RELEASE])(
      'stays at its lowest level, %i, until told to finish',
      async (level) => {
        const { cluster, leader, late, restart } = await startMajority();
        expect(await restart(late, level)).toBe(level);
        expect(await restart(late, NEXT_RELEASE)).toBe(level);
        expect(getNodeStatus(leader)?.lastIndex).toBe(level === 0 ? 1 : 2);
        expect(await outcomeOf(cluster, serverOf(leader).finishUpgrade())).toMatchObject({ level: NEXT_RELEASE });
      },
    );

    it('takes the lowest level that a member has ever reported', async () => {
      const { follower, late, restart } = await startMajority();
      expect(await restart(follower, 2)).toBe(0);
      expect(await restart(follower, NEXT_RELEASE)).toBe(0);
      expect(await restart(late, PREVIOUS_RELEASE)).toBe(2);
    });

    it('is not raised again by a later leader that never saw the older release', async () => {
      const { cluster, leader, follower, late, restart } = await startMajority();
      await restart(follower, PREVIOUS_RELEASE);
      expect(await restart(late, NEXT_RELEASE)).toBe(PREVIOUS_RELEASE);
      for (const node of cluster.nodes) cluster.kill(node);
      start(cluster, [follower, late], NEXT_RELEASE);
      expect(await restart(leader, NEXT_RELEASE)).toBe(PREVIOUS_RELEASE);
    });

    it('is not raised by a later leader, which cannot tell it from an upgrade', async () => {
      const { cluster, leader, follower, late, restart } = await startMajority();
      await restart(follower, PREVIOUS_RELEASE);
      await restart(leader, NEXT_RELEASE);
      await outcomeOf(cluster, serverOf(await nextLeader(cluster)).transferLeadership(leader.id));
      expect(await restart(late, NEXT_RELEASE)).toBe(0);
    });
  });
});

describe('the check of what nodes apply', () => {
  const applied = (changes: Partial<AppliedCommand> = {}): AppliedCommand => ({
    node: nodeId('1'),
    index: logIndex(5),
    command: encodeUtf8('put a b'),
    level: 0,
    response: encodeUtf8('{"ok":true}'),
    ...changes,
  });
  const broken = (...all: readonly AppliedCommand[]) => {
    const check = new AppliedCheck();
    return all.map((each) => check.check(each)?.property);
  };

  it('accepts a level that rises, also on a node that applies its log again', () => {
    const all = [applied(), applied({ index: logIndex(6), level: 1 })];
    expect(broken(...all, ...all)).toEqual([undefined, undefined, undefined, undefined]);
  });

  it.each([
    { what: 'another command', change: { command: encodeUtf8('put a c') } },
    { what: 'another response', change: { response: encodeUtf8('{"ok":false}') } },
    { what: 'the rules of another level', change: { level: 1 } },
  ])('finds $what at the same index', ({ change }) => {
    expect(broken(applied(), applied(change))).toEqual([undefined, 'State Machine Safety']);
  });

  it('finds a level that falls, in whichever order the nodes apply', () => {
    expect(broken(applied({ level: 1 }), applied({ index: logIndex(6) }))).toEqual([undefined, 'upgrades']);
    expect(broken(applied({ index: logIndex(6) }), applied({ level: 1 }))).toEqual([undefined, 'upgrades']);
  });

  it('finds a command that has an effect below its level', () => {
    expect(broken(applied({ command: SET }))).toEqual(['upgrades']);
    expect(broken(applied({ command: SET, response: encodeUtf8('{"ok":false}') }))).toEqual([undefined]);
    expect(broken(applied({ command: SET, level: NEXT_RELEASE }))).toEqual([undefined]);
  });
});
