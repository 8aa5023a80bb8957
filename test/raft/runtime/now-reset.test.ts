import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { DAY_MS } from '../../../src/lib/time.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { MACHINE_VERSION_LEVEL } from '../../../src/raft/model/level.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { seatsV1 } from '../../support/seats.ts';
import { nextLeader, outcomeOf, pause, serverOf } from '../../support/sim-scenario.ts';

const RESET = Buffer.from('seats:reset-now');

/** Starts a cluster whose leader's clock was a year ahead for one command. */
async function startStuckCluster(release: number) {
  const network = { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 };
  const createMachine = () => toDefinedType(seatsV1).create();
  const cluster = new SimCluster({ seed: 1, size: 3, network, diskMsMax: 1, limits: {}, createMachine });
  for (const node of cluster.nodes) cluster.start(Object.assign(node, { release }));
  const leader = await nextLeader(cluster);
  const buy = () => outcomeOf(cluster, serverOf(leader).command(Buffer.from('buy 1')));
  leader.wallOffsetMs = 365 * DAY_MS;
  await buy();
  leader.wallOffsetMs = 0;
  const countStuckNodes = async () => {
    await buy();
    await outcomeOf(cluster, pause(cluster, 2_000));
    const stats = cluster.nodes.map((node) => serverOf(node).stats());
    return stats.filter(({ machineNowMs = 0, atMs }) => machineNowMs > atMs + DAY_MS).length;
  };
  expect(await countStuckNodes()).toBe(3);
  const follower = cluster.nodes.find((node) => node !== leader);
  return { cluster, server: serverOf(requirePresent(follower, 'a follower')), countStuckNodes };
}

it('sets now back on all nodes, but only for an admin', async () => {
  const { cluster, server, countStuckNodes } = await startStuckCluster(MACHINE_VERSION_LEVEL);
  expect(await outcomeOf(cluster, server.command(RESET, { lacksAdmin: true }))).toBe('not-permitted');
  const series = server.commands([{ command: RESET, place: undefined }], { lacksAdmin: true });
  expect(await outcomeOf(cluster, series.next())).toBe('not-permitted');
  expect(await countStuckNodes()).toBe(3);
  await outcomeOf(cluster, server.command(RESET));
  expect(await countStuckNodes()).toBe(0);
});

it('refuses the reset while an earlier release must be able to read the log', async () => {
  const { cluster, server, countStuckNodes } = await startStuckCluster(MACHINE_VERSION_LEVEL - 1);
  expect(await outcomeOf(cluster, server.command(RESET))).toBe('unsupported');
  expect(await countStuckNodes()).toBe(3);
});
