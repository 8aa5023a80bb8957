import { once } from 'node:events';
import { expect, it } from 'vitest';
import { type NodeId, nodeId } from '../../../src/raft/model/brands.ts';
import { Counters } from '../../support/counters.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { scaled } from '../../support/scale.ts';

const CLIENTS = 6;
const TRANSFERS = scaled(10, 50);

it('leadership is handed over under load, to a named node, and by a leader that is asked to stop', async () => {
  const cluster = await RealCluster.start(3);
  const counters = Counters.start(
    cluster,
    CLIENTS,
    cluster.nodes.map(({ url }) => url),
  );
  for (let round = 0; round < TRANSFERS; round++) {
    await counters.more(20);
    const before = await cluster.leader();
    const { leaderId } = await transferred(cluster, null);
    expect(leaderId).not.toBe(before.id);
  }
  await counters.stop();
  expect(await counters.total()).toBe(counters.acknowledged);

  const leader = await cluster.leader();
  const [named] = cluster.nodes.filter((node) => node !== leader);
  if (named === undefined) throw new Error('There are three');
  expect(await transferred(cluster, nodeId(named.id))).toEqual({ leaderId: named.id });
  const stranger = cluster.client.transferLeadership(nodeId('7'));
  await expect(stranger).rejects.toMatchObject({ code: 'usage' });
  expect((await cluster.leader()).id).toBe(named.id);

  await eventually('the leader knows that the others have the whole log', async () => {
    const { members, lastIndex } = await cluster.client.status(named.url);
    return members.every((member) => member.isHeard && member.matchIndex === lastIndex) ? true : undefined;
  });
  const handovers = handoversIn(cluster);
  const exit = once(named.process, 'exit');
  named.process.kill('SIGTERM');
  expect((await exit)[0]).toBe(0);
  await cluster.leader();
  // An election after a timeout begins with a pre-vote, and this one with the leader's word.
  expect(handoversIn(cluster)).toBe(handovers + 1);
});

/** On a busy machine a node may not take over in time. Then the old leader goes on, and is asked again. */
function transferred(cluster: RealCluster, target: NodeId | null) {
  return eventually('another node takes over', () => cluster.client.transferLeadership(target));
}

/** How often any node became a candidate because its leader told it to. */
function handoversIn(cluster: RealCluster): number {
  const outputs = cluster.nodes.map((node) => cluster.outputOf(node)).join('\n');
  return outputs.split('the leader is transferring leadership to it').length - 1;
}
