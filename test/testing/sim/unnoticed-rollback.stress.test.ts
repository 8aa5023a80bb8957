// One of three nodes is restored from a copy, and runs while the only peer that could notice is down. This loses
// acknowledged writes (docs/concepts.md), so the default seeds never do it. The result must not go unreported.

import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { createPrng, nextChance, nextInteger, pickRandom } from '../../../src/lib/prng.ts';
import { describeReportedDivergence } from '../../../src/testing/check/reported-divergence.ts';
import type { SimCluster } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { calmCluster, nextLeader, outcomeOf, serverOf, valueAt } from '../../support/sim-scenario.ts';

const SEEDS = 30;
const SNAPSHOT_LOG_BYTES = 20_000;
const REPORT_MS_MAX = 10_000;

function runFor({ clock }: SimCluster, ms: number) {
  return clock.run(clock.nowMs() + ms);
}

/** Ignores failures: with one node in conflict and another found to be outdated, nothing commits. */
async function write(cluster: SimCluster, command: string, count = 1): Promise<void> {
  for (let sent = 0; sent < count; sent++)
    await outcomeOf(cluster, serverOf(await nextLeader(cluster)).command(Buffer.from(command)));
}

async function restart(cluster: SimCluster, nodes: readonly SimNode[]): Promise<void> {
  for (const node of nodes) cluster.kill(node);
  for (const node of nodes) cluster.start(node);
  await nextLeader(cluster);
}

/** Returns a cluster in which only `intact`, which is down, has the write `invoice = paid`. */
async function loseWrite(seed: number) {
  const prng = createPrng(seed);
  const { cluster } = await calmCluster(3, { seed, snapshotLogBytesMin: SNAPSHOT_LOG_BYTES });
  const getNode = (offset: number) => requirePresent(cluster.nodes[(seed + offset) % 3], 'a node');
  const [restored, intact, unaware] = [getNode(0), getNode(1), getNode(2)];
  await write(cluster, 'put invoice open');
  await runFor(cluster, 3_000);
  cluster.kill(unaware);
  const copy = restored.disk.copyFiles();
  // After a cold copy, both sides use the next term, and so their logs seem to match.
  if (nextChance(prng, 0.5)) await restart(cluster, [restored, intact]);
  await write(cluster, 'put invoice paid', nextInteger(prng, 1, 5));
  await runFor(cluster, 3_000);
  cluster.kill(intact);
  cluster.replaceDisk(restored, copy);
  await restart(cluster, [restored, unaware]);
  await write(cluster, 'put other 1', nextInteger(prng, 1, 12));
  // A second start can hide the rollback from the intact node too.
  await restart(cluster, [restored, unaware]);
  await runFor(cluster, 3_000);
  return { cluster, intact, writeIntervalMs: nextChance(prng, 0.5) ? pickRandom(prng, [100, 700]) : undefined };
}

/** Restarts `nodes`, and returns the kind of divergence that is reported ten seconds later. */
async function findReport(cluster: SimCluster, nodes: readonly SimNode[], writeIntervalMs: number | undefined) {
  const deadlineMs = cluster.clock.nowMs() + REPORT_MS_MAX;
  await restart(cluster, nodes);
  while (cluster.clock.nowMs() < deadlineMs) {
    const leader = writeIntervalMs === undefined ? undefined : cluster.findLeader();
    leader?.server?.command(Buffer.from('put other 2')).catch(() => {});
    await runFor(cluster, Math.min(writeIntervalMs ?? REPORT_MS_MAX, deadlineMs - cluster.clock.nowMs()));
  }
  const stats = cluster.nodes.map((node) => serverOf(node).stats());
  if (stats.every((each) => describeReportedDivergence('a node', each) === undefined)) return undefined;
  return stats.some(({ logConflict }) => logConflict !== undefined) ? 'logs' : 'states';
}

it('a lasting divergence is reported within ten seconds, and again after restarts and snapshots', async () => {
  const kinds = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { cluster, intact, writeIntervalMs } = await loseWrite(seed);
    const kind = await findReport(cluster, [intact], writeIntervalMs);
    const values = await outcomeOf(cluster, Promise.all(cluster.nodes.map((node) => valueAt(node, 'invoice'))));
    expect(new Set(values), `seed ${seed}`).toEqual(new Set(['open', 'paid']));
    expect(kind, `seed ${seed}`).toBeDefined();
    kinds.add(`${kind}, ${writeIntervalMs === undefined ? 'idle' : 'writing'}`);

    expect(await findReport(cluster, cluster.nodes, writeIntervalMs), `seed ${seed}, restarted`).toBeDefined();

    // The second write triggers a snapshot, so the node has nothing to apply when it starts.
    await write(cluster, `put large ${'x'.repeat(3 * SNAPSHOT_LOG_BYTES)}`, 2);
    await runFor(cluster, 3_000);
    expect(await findReport(cluster, [intact], writeIntervalMs), `seed ${seed}, from a snapshot`).toBeDefined();
  }
  expect([...kinds].sort()).toEqual(['logs, idle', 'logs, writing', 'states, idle', 'states, writing']);
}, 600_000);
