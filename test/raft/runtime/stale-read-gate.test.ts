import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { StaleReadGate } from '../../../src/raft/runtime/stale-read-gate.ts';
import { SENDER } from '../../../src/raft/service.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { restoredCore } from '../../support/restored-core.ts';
import { nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

/** Nodes 1 and 2 have a key, whose entry is too large to reach node 3. */
async function start() {
  const network = { delayMsMin: 0, delayMsMax: 1, lossProbability: 0 };
  const createMachine = () => new KvMachine();
  const cluster = new SimCluster({ seed: 1, size: 3, network, diskMsMax: 1, limits: {}, createMachine });
  const late = requirePresent(cluster.nodes[2], 'node');
  const idle = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  for (const node of cluster.nodes.slice(0, 2)) cluster.start(node);
  const leader = await nextLeader(cluster);
  await outcomeOf(cluster, serverOf(leader).command(encodeUtf8(`put a ${'x'.repeat(1_000)}`)));
  late.packetBytesMax = 500;
  cluster.start(late);
  await idle(2_000);
  const read = (node: SimNode, options = {}) =>
    serverOf(node)
      .query(encodeUtf8('get a'), 'stale', options)
      .then(decodeUtf8, ({ code }) => code);
  return {
    cluster,
    late,
    idle,
    read,
    readRemotely: (node: SimNode) => outcomeOf(cluster, read(node, { [SENDER]: {} })),
  };
}

it('an empty node refuses a remote stale read until it has caught up, and answers a local one then', async () => {
  const { cluster, late, idle, read, readRemotely } = await start();
  expect(await readRemotely(late)).toBe('no-leader');
  expect(serverOf(late).status().lacksState).toBe(true);
  const local = read(late);
  await idle(500);
  late.packetBytesMax = Number.POSITIVE_INFINITY;
  expect(await outcomeOf(cluster, local)).toContain('xxx');
  expect(serverOf(late).status()).not.toHaveProperty('lacksState');
});

it('a node that has caught up answers without a quorum, also after a restart', async () => {
  const { cluster, late, idle, readRemotely } = await start();
  late.packetBytesMax = Number.POSITIVE_INFINITY;
  await idle(5_000);
  for (const node of cluster.nodes.slice(0, 2)) cluster.kill(node);
  await idle(5_000);
  expect(await readRemotely(late)).toContain('xxx');
  cluster.kill(late);
  cluster.start(late);
  await idle(2_000);
  expect(await readRemotely(late)).toContain('xxx');
});

it.each([true, false])('a node that restarts with entries has state if it has been a member: %s', (hasBeenMember) => {
  const core = restoredCore({ size: 3, entries: 1 });
  core.membership.hasBeenMember = hasBeenMember;
  core.observed.leaderCommit = logIndex(9);
  const deps = { core, applier: { lastApplied: 0 }, lastIndexAtStart: 1 };
  expect(new StaleReadGate(deps as unknown as ConstructorParameters<typeof StaleReadGate>[0]).lacksState).toBe(
    !hasBeenMember,
  );
});
