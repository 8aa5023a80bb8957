import { expect, it } from 'vitest';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { createPrng, nextInteger } from '../../../src/lib/prng.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { type Entry, encodePayload } from '../../../src/raft/model/entry.ts';
import { getSegmentPath, parseSnapshotName, SNAPSHOT_DIRECTORY } from '../../../src/raft/storage/layout.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { sessionId } from '../../raft/sessions/sessions.ts';
import { format1Entry, inFormat1 } from '../../support/format-1.ts';
import { seeds } from '../../support/scale.ts';
import { nextLeader, outcomeOf, runUntil, serverOf, valueAt } from '../../support/sim-scenario.ts';

/** More than a node applies at once: it could take a snapshot in between. */
const OLD_ENTRIES = 1_200;

const ENTRIES: readonly Entry[] = Array.from({ length: OLD_ENTRIES }, (_, i) => ({
  index: logIndex(i + 1),
  term: term(1),
  command:
    i === 0
      ? encodePayload({ kind: 'noop' })
      : format1Entry({
          session: sessionId(i),
          sequence: 1,
          logTimeMs: 10 * i,
          command: `put k${i % 2} ${i}`,
        }),
}));

/** Stops a node that has no log yet, and gives it data of the first release. */
async function giveFormerData(cluster: SimCluster, node: SimNode): Promise<void> {
  cluster.start(node);
  await runUntil(cluster, 10_000, () => getNodeStatus(node) !== undefined);
  const files = inFormat1(node.disk.copyFiles());
  cluster.replaceDisk(node, files.set(getSegmentPath(logIndex(1)), encodeFrames(ENTRIES)));
}

for (const seed of seeds(5, 300))
  it(`a cluster of the first release is upgraded, even if the power fails meanwhile: SEED=${seed} npx vitest run test/testing/sim/format-1`, async () => {
    const prng = createPrng(`format 1 ${seed}`);
    const cluster = new SimCluster({
      seed,
      size: 3,
      network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
      diskMsMax: 1,
      limits: { segmentBytesMax: 65_536, segmentFillBytes: 1024 },
      snapshotLogBytesMin: 500,
      createMachine: () => new KvMachine(),
    });
    for (const node of cluster.nodes) await giveFormerData(cluster, node);
    for (let round = 0; round < 5; round++) {
      for (const node of cluster.nodes) cluster.start(node);
      await cluster.clock.run(cluster.clock.nowMs() + nextInteger(prng, 0, 500));
      for (const node of cluster.nodes) cluster.powerLoss(node);
    }
    for (const node of cluster.nodes) cluster.start(node);
    const leader = await nextLeader(cluster);

    // The client repeats its last command.
    const place = { session: sessionId(OLD_ENTRIES - 1), sequence: 1, acknowledgedBelow: 1, openedAt: 0 };
    const result = await outcomeOf(cluster, serverOf(leader).command(encodeUtf8('put k1 again'), { place }));
    expect(typeof result === 'string' ? result : decodeUtf8(result.response)).toBe('{"ok":true,"index":1200}');
    await runUntil(cluster, 10_000, () =>
      cluster.nodes.every((node) => (getNodeStatus(node)?.lastApplied ?? 0) > OLD_ENTRIES),
    );
    await cluster.clock.run(cluster.clock.nowMs() + 1_000);
    for (const node of cluster.nodes) {
      expect([await valueAt(node, 'k0'), await valueAt(node, 'k1')]).toEqual(['1198', '1199']);
      const paths = [...node.disk.copyFiles().keys()].filter((path) => path.startsWith(SNAPSHOT_DIRECTORY));
      const indexes = paths.flatMap((path) => parseSnapshotName(path.split('/')[1] ?? '') ?? []);
      expect(indexes.length).toBeGreaterThan(0);
      expect(Math.min(...indexes)).toBeGreaterThan(OLD_ENTRIES);
    }
  });
