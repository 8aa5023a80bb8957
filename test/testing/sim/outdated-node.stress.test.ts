import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { calmCluster, nextLeader, outcomeOf, runUntil, serverOf, valueAt } from '../../support/sim-scenario.ts';
import { withoutNode3 } from './five-nodes.ts';

const WAIT_MS = 10_000;

it('a node that was found to be outdated stays so, however often it starts again', async () => {
  const { cluster, leader } = await calmCluster(3);
  const node = requirePresent(
    cluster.nodes.find((each) => each !== leader),
    'follower',
  );
  const restart = async (isOutdated: boolean) => {
    cluster.powerLoss(node);
    cluster.start(node);
    await runUntil(cluster, WAIT_MS, () => getNodeStatus(node)?.isOutdated === isOutdated);
    await cluster.clock.run(cluster.clock.nowMs() + 2_000);
    expect(getNodeStatus(node)?.isOutdated).toBe(isOutdated);
  };
  const copy = node.disk.copyFiles();
  await restart(false);
  // The copy lacks no entry and no term, only a start, and starts again make up for that.
  cluster.powerLoss(node);
  cluster.replaceDisk(node, copy);
  await restart(true);
  await restart(true);
  await restart(true);
});

describe('a copy whose only witness accepts no connections', () => {
  /** Node 3 has lost a write that only node 1 still has. Node 2 was down, and knows nothing of it. */
  async function restoreNode3() {
    const scenario = await withoutNode3();
    const { cluster, node, put, keep, settle } = scenario;
    const copy = node(3).disk.copyFiles();
    await keep(1, 3);
    expect(await put('unknown-to-2')).toHaveProperty('index');
    await settle();
    cluster.replaceDisk(node(3), copy);
    node(1).refusesConnections = true;
    return scenario;
  }

  it('does not vote, although it cannot even check who has told it', async () => {
    const { cluster, node, put, keep, settle } = await restoreNode3();
    await keep(1, 3);
    cluster.start(node(2));
    cluster.powerLoss(node(1));
    await settle();
    expect(cluster.findLeader()).toBeUndefined();

    node(1).refusesConnections = false;
    cluster.start(node(1));
    expect(await put('after')).toHaveProperty('index');
    expect(await valueAt(node(2), 'unknown-to-2')).toBe('yes');
  });

  it('does not vote after a power failure that also costs it the file peers', async () => {
    const { cluster, node, keep } = await restoreNode3();
    await keep(1, 3);
    cluster.powerLoss(node(3));
    cluster.replaceDiskFiles(node(3), new Map([...node(3).disk.copyFiles()].filter(([path]) => path !== 'peers')));
    await keep(2, 3);

    expect(cluster.findLeader()).toBeUndefined();
  });

  it('does not help a leader that never knew it to commit', async () => {
    const { cluster, node, put, keep, settle } = await restoreNode3();
    await keep(1, 3);
    cluster.powerLoss(node(1));
    cluster.replaceDiskFiles(node(1), new Map([...node(1).disk.copyFiles()].filter(([path]) => path !== 'peers')));
    node(1).refusesConnections = false;
    await keep(1, 2, 3);
    cluster.powerLoss(cluster.findLeader() === node(1) ? node(2) : node(1));
    const outcome = await put('unconfirmed');
    await settle();

    expect(outcome).toBeTypeOf('string');
  });
});

it('a copy is found by what it started with, also after it has caught up with a leader that never knew it', async () => {
  const { cluster, node, put, keep, settle } = await withoutNode3(5);
  await keep(1, 2, 3);
  const copy = node(3).disk.copyFiles();
  expect(await put('later')).toHaveProperty('index');
  await settle();
  await keep(1, 4, 5);
  cluster.powerLoss(node(1));
  cluster.replaceDiskFiles(node(1), new Map([...node(1).disk.copyFiles()].filter(([path]) => path !== 'peers')));
  cluster.replaceDisk(node(3), copy);
  await keep(1, 3, 4, 5);
  expect(await valueAt(node(3), 'later')).toBe('yes');

  cluster.start(node(2));
  await settle();

  expect(getNodeStatus(node(3))?.outdatedBy).toBe('2');
});

describe('a healthy cluster is not stopped by', () => {
  async function expectHealthy({ node, put, settle }: Awaited<ReturnType<typeof withoutNode3>>, ids: number[]) {
    await settle();
    expect(ids.map((id) => getNodeStatus(node(id))?.isOutdated)).toEqual(ids.map(() => false));
    expect(await put('after')).toHaveProperty('index');
  }

  it.each([
    ['a member that was down for long', [1, 2, 3]],
    ['a node that was removed while it was down', [1, 2, 4]],
  ])('%s, and has missed a rejoin', async (_, voters) => {
    const scenario = await withoutNode3();
    const { cluster, node, setVoters, keep } = scenario;
    await setVoters(1, 4, 3);
    node(2).isInitialMember = false;
    cluster.replaceDisk(node(2));
    cluster.start(node(2));
    await setVoters(...voters);
    await keep(...new Set([...voters, 3]));

    await expectHealthy(scenario, voters);
  });

  it.each(['runs all the time', 'is started later'])(
    'a node of a deleted cluster with the same flags that %s',
    async (when) => {
      const scenario = await withoutNode3();
      const { cluster, node, setVoters, keep } = scenario;
      cluster.start(node(3));
      await setVoters(1, 2, 3, 4);
      for (const id of [1, 2, 3]) cluster.replaceDisk(node(id));
      if (when === 'is started later') await keep(1, 2, 3);
      await keep(1, 2, 3, 4);

      await expectHealthy(scenario, [1, 2, 3]);
    },
  );

  it('a node of a deleted cluster that somebody tries to add', async () => {
    const scenario = await withoutNode3();
    const { cluster, node, setVoters, keep } = scenario;
    cluster.start(node(3));
    await setVoters(1, 2, 3, 4);
    for (const id of [1, 2, 3]) cluster.replaceDisk(node(id));
    await keep(1, 2, 3, 4);
    const voters = [1, 2, 3, 4].map(node).map(({ id, address }) => ({ id, url: address }));
    const request = { voters, learners: [], expectIndex: null, isForced: false };

    const added = serverOf(await nextLeader(cluster)).changeConfiguration(request);

    expect(await outcomeOf(cluster, added)).toBe('configuration');
    await expectHealthy(scenario, [1, 2, 3]);
  });

  it('an initial member of a deleted cluster that takes the place of its namesake', async () => {
    const scenario = await withoutNode3();
    const { cluster, node, keep } = scenario;
    const old = node(3).disk.copyFiles();
    for (const id of [1, 2, 3]) cluster.replaceDisk(node(id));
    await keep(1, 2, 3);
    cluster.replaceDisk(node(3), old);
    await keep(1, 2, 3);

    await expectHealthy(scenario, [1, 2]);
  });

  it('nodes that all restart, lose their memory of each other, or go back together', async () => {
    const { cluster } = await calmCluster(3);
    const { nodes } = cluster;
    const restart = (prepare: (node: SimNode) => void = () => {}) => {
      for (const node of nodes) cluster.kill(node);
      for (const node of nodes) prepare(node);
      for (const node of nodes) cluster.start(node);
    };
    const put = async (value: string) => {
      const written = serverOf(await nextLeader(cluster)).command(Buffer.from(`put k ${value}`));
      expect(await outcomeOf(cluster, written)).toHaveProperty('index');
    };
    /** Gives the nodes time to tell each other how far they are, and to save that. */
    const expectEverywhere = async (value: string) => {
      await cluster.clock.run(cluster.clock.nowMs() + WAIT_MS);
      expect(nodes.map((node) => getNodeStatus(node)?.isOutdated)).toEqual([false, false, false]);
      for (const node of nodes) expect(await valueAt(node, 'k')).toBe(value);
    };
    await put('0');
    for (let round = 1; round <= 10; round++) {
      restart();
      await put(String(round));
    }
    await expectEverywhere('10');

    restart((node) => {
      const files = new Map(node.disk.copyFiles());
      expect(files.delete('peers')).toBe(true);
      cluster.replaceDiskFiles(node, files);
    });
    await put('without a memory');
    const copies = new Map<SimNode, ReadonlyMap<string, Uint8Array>>();
    restart((node) => copies.set(node, node.disk.copyFiles()));
    await put('lost');
    await expectEverywhere('lost');

    restart((node) => cluster.replaceDisk(node, copies.get(node)));
    await expectEverywhere('without a memory');
    await put('and go on');
    await expectEverywhere('and go on');
  });
});
