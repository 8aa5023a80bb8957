import { expect, it } from 'vitest';
import { present } from '../../src/lib/assert.ts';
import { KvMachine } from '../../src/raft/machine/kv.ts';
import { SimCluster } from '../../src/testing/sim/cluster.ts';
import { type SimNode, statusOf } from '../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, serverOf, valueAt } from '../support/sim-scenario.ts';

/** The first of five nodes are members, and know each other. Node 3 is down. */
async function withoutNode3(initialSize = 3) {
  const cluster = new SimCluster({
    seed: 1,
    size: 5,
    initialSize,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 1,
    limits: {},
    createMachine: () => new KvMachine(),
  });
  const node = (id: number): SimNode => present(cluster.nodes[id - 1], 'node');
  const settle = () => cluster.clock.run(cluster.clock.nowMs() + 5_000);
  const setVoters = async (...ids: number[]) => {
    await settle();
    const voters = ids.map(node).map(({ id, address }) => ({ id, url: address }));
    const request = { voters, learners: [], expectIndex: null, isForced: true };
    const changed = serverOf(await nextLeader(cluster)).changeConfiguration(request);
    expect(await outcomeOf(cluster, changed)).toHaveProperty('index');
    await settle();
  };
  const put = async (key: string) =>
    outcomeOf(cluster, serverOf(await nextLeader(cluster)).command(Buffer.from(`put ${key} yes`)));
  /** After a power failure, only these come back. */
  const keep = async (...ids: number[]) => {
    for (const each of cluster.nodes) cluster.powerLoss(each);
    for (const id of ids) cluster.start(node(id));
    await settle();
    await settle();
  };
  for (const each of cluster.nodes) cluster.start(each);
  await settle();
  cluster.powerLoss(node(3));
  return { cluster, node, setVoters, put, keep, settle };
}

it.each([
  ['its old address', 'http://sim-2'],
  ['another address', 'http://elsewhere'],
])('a member elects a node that has rejoined at %s while it was down', async (_, address) => {
  const { cluster, node, setVoters, put, keep } = await withoutNode3();
  await setVoters(1, 3, 4);
  cluster.replaceDisk(node(2));
  Object.assign(node(2), { address, isInitial: false });
  cluster.start(node(2));
  await setVoters(1, 2, 3);
  await put('before');
  await keep(2, 3);

  expect(await put('after')).toHaveProperty('index');
  expect(await valueAt(node(3), 'before')).toBe('yes');
});

it('a member votes although all others that it knows were replaced while it was down', async () => {
  const { node, setVoters, put, keep } = await withoutNode3();
  await setVoters(3, 4, 5);
  await put('before');
  await keep(3, 4);

  expect(await put('after')).toHaveProperty('index');
  expect(await valueAt(node(3), 'before')).toBe('yes');
});

it('a copy from before such a change does not vote, because the new members remember more of it', async () => {
  const { cluster, node, setVoters, put, keep, settle } = await withoutNode3();
  const copy = node(3).disk.files();
  cluster.start(node(3));
  await setVoters(3, 4, 5);
  cluster.powerLoss(node(4));
  await settle();
  expect(await put('unknown-to-4')).toHaveProperty('index');
  cluster.replaceDisk(node(3), copy);
  await keep(3, 4);

  expect(cluster.leader()).toBeUndefined();
});

it('a copy that one new member has found outdated does not vote for another that has never met it', async () => {
  const { cluster, node, setVoters, put, keep, settle } = await withoutNode3();
  const copy = node(3).disk.files();
  await setVoters(3, 4, 5);
  await keep(3, 5);
  expect(await put('unknown-to-4')).toHaveProperty('index');
  await settle();
  cluster.replaceDisk(node(3), copy);
  await keep(3, 5);
  cluster.powerLoss(node(5));
  cluster.start(node(4));
  await settle();
  expect(cluster.leader()).toBeUndefined();

  cluster.start(node(5));
  expect(await put('after')).toHaveProperty('index');
  expect(await valueAt(node(4), 'unknown-to-4')).toBe('yes');
});

it('a member with an empty disk does not vote for a new one that has never met it', async () => {
  const { cluster, node, setVoters, put, keep } = await withoutNode3();
  await setVoters(1, 3, 4);
  await keep(1, 3);
  expect(await put('unknown-to-4')).toHaveProperty('index');
  cluster.replaceDisk(node(3));
  await keep(3, 4);

  expect(cluster.leader()).toBeUndefined();
});

it('a cluster that was restored as a whole is not stopped by a node that had joined later', async () => {
  const { cluster, node, setVoters, put, keep } = await withoutNode3();
  const copies = [node(1), node(2)].map((each) => ({ each, files: each.disk.files() }));
  await setVoters(1, 2, 4);
  for (const { each, files } of copies) cluster.replaceDisk(each, files);
  await keep(1, 2, 4);

  expect(await put('after')).toHaveProperty('index');
});

it('a node that began the cluster alone and has lost its data is told so by members that it does not know', async () => {
  const { cluster, node, setVoters, keep } = await withoutNode3(1);
  await setVoters(1, 2, 4);
  cluster.replaceDisk(node(1));
  await keep(1, 2);

  expect(statusOf(node(1))).toMatchObject({ role: 'follower', isOutdated: true });
});
