import { expect, it } from 'vitest';
import { getNodeStatus } from '../../../src/testing/sim/node.ts';
import { valueAt } from '../../support/sim-scenario.ts';
import { withoutNode3 } from './five-nodes.ts';

it.each([
  ['its old address', 'http://sim-2'],
  ['another address', 'http://elsewhere'],
])('a member elects a node that has rejoined at %s while it was down', async (_, address) => {
  const { cluster, node, setVoters, put, keep } = await withoutNode3();
  await setVoters(1, 3, 4);
  cluster.replaceDisk(node(2));
  Object.assign(node(2), { address, isInitialMember: false });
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
  const copy = node(3).disk.copyFiles();
  cluster.start(node(3));
  await setVoters(3, 4, 5);
  cluster.powerLoss(node(4));
  await settle();
  expect(await put('unknown-to-4')).toHaveProperty('index');
  cluster.replaceDisk(node(3), copy);
  await keep(3, 4);

  expect(cluster.findLeader()).toBeUndefined();
});

it('a copy that one new member has found outdated does not vote for another that has never met it', async () => {
  const { cluster, node, setVoters, put, keep, settle } = await withoutNode3();
  const copy = node(3).disk.copyFiles();
  await setVoters(3, 4, 5);
  await keep(3, 5);
  expect(await put('unknown-to-4')).toHaveProperty('index');
  await settle();
  cluster.replaceDisk(node(3), copy);
  await keep(3, 5);
  cluster.powerLoss(node(5));
  cluster.start(node(4));
  await settle();
  expect(cluster.findLeader()).toBeUndefined();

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

  expect(cluster.findLeader()).toBeUndefined();
});

it('a copy that a new member has found outdated does not elect a removed node, also after a restart', async () => {
  const { cluster, node, setVoters, put, keep } = await withoutNode3();
  const copy = node(3).disk.copyFiles();
  const removed = node(2).disk.copyFiles();
  cluster.powerLoss(node(2));
  cluster.start(node(3));
  await setVoters(3, 4, 5);
  expect(await put('unknown-to-2')).toHaveProperty('index');
  cluster.replaceDisk(node(3), copy);
  cluster.replaceDiskFiles(node(2), removed);
  await keep(3, 4);
  await keep(2, 3);

  expect(cluster.findLeader()).toBeUndefined();
  expect(getNodeStatus(node(3))).toMatchObject({ isOutdated: true, outdatedBy: '4' });
});

it('a cluster that was restored as a whole continues, until a node that had joined later tells it of the loss', async () => {
  const { cluster, node, setVoters, put, keep, settle } = await withoutNode3();
  const copies = [node(1), node(2)].map((each) => ({ each, files: each.disk.copyFiles() }));
  await setVoters(1, 2, 4);
  for (const { each, files } of copies) cluster.replaceDisk(each, files);
  await keep(1, 2);
  expect(await put('after')).toHaveProperty('index');

  cluster.start(node(4));
  await settle();

  expect(cluster.findLeader()).toBeUndefined();
  expect([1, 2].map((id) => getNodeStatus(node(id))?.outdatedBy)).toEqual(['4', '4']);
});

it('a copy of a removed node does not vote once a member has seen it', async () => {
  const { cluster, node, setVoters, put, keep } = await withoutNode3();
  const copy = node(2).disk.copyFiles();
  await setVoters(1, 3, 4);
  expect(await put('unknown-to-3')).toHaveProperty('index');
  cluster.replaceDisk(node(2), copy);
  await keep(1, 2);
  await keep(2, 3);

  expect(cluster.findLeader()).toBeUndefined();
});

it('a copy from before a rejoin does not vote once a member has seen it', async () => {
  const { cluster, node, setVoters, put, keep } = await withoutNode3();
  await setVoters(1, 2, 4);
  const copy = node(4).disk.copyFiles();
  cluster.powerLoss(node(2));
  await setVoters(1, 2, 5);
  cluster.replaceDisk(node(4));
  cluster.start(node(4));
  await setVoters(1, 2, 4);
  expect(await put('unknown-to-2')).toHaveProperty('index');
  cluster.replaceDisk(node(4), copy);
  await keep(1, 4);
  await keep(2, 4);

  expect(cluster.findLeader()).toBeUndefined();
});

it('an empty disk learns of its loss from a leader that it does not know', async () => {
  const { cluster, node, setVoters, keep } = await withoutNode3();
  cluster.start(node(3));
  await setVoters(3, 4, 5);
  cluster.replaceDisk(node(3));
  await keep(3, 4, 5);

  expect(getNodeStatus(node(3))?.isOutdated).toBe(true);
});

it('a node that began the cluster alone and has lost its data is told so by members that it does not know', async () => {
  const { cluster, node, setVoters, keep } = await withoutNode3(1);
  await setVoters(1, 2, 4);
  cluster.replaceDisk(node(1));
  await keep(1, 2);

  expect(getNodeStatus(node(1))).toMatchObject({ role: 'follower', isOutdated: true });
});
