import { expect } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

/** The first of five nodes are members, and know each other. Node 3 is down. */
export async function withoutNode3(initialSize = 3) {
  const cluster = new SimCluster({
    seed: 1,
    size: 5,
    initialSize,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 1,
    limits: {},
    createMachine: () => new KvMachine(),
  });
  const node = (id: number): SimNode => requirePresent(cluster.nodes[id - 1], 'node');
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
