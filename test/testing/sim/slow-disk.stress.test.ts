import { expect, it } from 'vitest';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { nextLeader, serverOf } from '../../support/sim-scenario.ts';

const CLIENTS = 200;
const VALUE = 'x'.repeat(2_000);
const SECONDS = 3;

it('disks that are slow now and then do not make the leader send less', async () => {
  const cluster = new SimCluster({
    seed: 1,
    size: 3,
    network: { delayMsMin: 0, delayMsMax: 0, lossProbability: 0 },
    diskMsMax: 40,
    limits: {},
    createMachine: () => new KvMachine(),
  });
  const { clock } = cluster;
  for (const node of cluster.nodes) cluster.start(node);
  const leader = await nextLeader(cluster);
  const endMs = clock.nowMs() + SECONDS * 1000;
  let writes = 0;
  const client = async (key: string): Promise<void> => {
    while (clock.nowMs() < endMs) {
      await serverOf(leader).command(Buffer.from(`put ${key} ${VALUE}`));
      writes++;
    }
  };
  for (let i = 0; i < CLIENTS; i++) void client(`key-${i}`);
  await clock.run(endMs);
  // Each round has nearly all clients, and waits for two or three disk operations.
  expect(writes / SECONDS).toBeGreaterThan(1_500);
});
