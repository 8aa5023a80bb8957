import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus } from '../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, runUntil, serverOf, valueAt } from '../../support/sim-scenario.ts';

const KEYS = 20;
const PADDING = 'v'.repeat(20_000);
const MIB = 1024 * 1024;
const CHUNK_BYTES = 32 * 1024;

const isPastFirstChunk = ([path, bytes]: [string, Uint8Array]) =>
  path.endsWith('.incoming') && bytes.length > CHUNK_BYTES;

/** A member returns with a disk so slow that it cannot catch up, while the others write 12 MB to a state of 400 KB. */
async function outpaceMember(leaderDiskBytes: number, snapshotLogBytesMin: number) {
  const lines: string[] = [];
  const cluster = new SimCluster({
    seed: 1,
    size: 3,
    network: { delayMsMin: 0, delayMsMax: 1, lossProbability: 0 },
    diskMsMax: 1,
    limits: { segmentBytesMax: MIB / 4, segmentFillBytes: MIB / 16 },
    coreLimits: { appendBytesMax: CHUNK_BYTES },
    snapshotLogBytesMin,
    log: (node, text) => lines.push(`node${node.id}: ${text}`),
    createMachine: () => new KvMachine(),
  });
  for (const node of cluster.nodes) cluster.start(node);
  const leader = await nextLeader(cluster);
  leader.disk.limitSpace(leaderDiskBytes);
  const member = requirePresent(
    cluster.nodes.find((node) => node !== leader),
    'a follower',
  );
  let count = 0;
  const put = () => serverOf(leader).command(Buffer.from(`put key-${count % KEYS} ${count++}${PADDING}`));
  const write = async (rounds: number) => {
    for (let round = 0; round < rounds; round++)
      expect(await outcomeOf(cluster, Promise.all([put(), put(), put(), put()]))).not.toBeTypeOf('string');
  };
  await cluster.clock.run(cluster.clock.nowMs() + 2_000);
  cluster.kill(member);
  await cluster.clock.run(cluster.clock.nowMs() + 2_000);
  await write(40);
  cluster.start(member);
  await runUntil(cluster, 5_000, () => member.server?.isRunning === true);
  member.diskMsMax = 150;
  // The hold begins once the member has acknowledged a chunk.
  await runUntil(cluster, 5_000, () => [...member.disk.copyFiles()].some(isPastFirstChunk));
  lines.length = 0;
  await write(150);
  const countLines = (text: string) => lines.filter((line) => line.includes(text)).length;
  const snapshotCount = countLines(`node${leader.id}: saved a snapshot`);
  expect(getNodeStatus(member)?.lastApplied).toBeLessThan(count / 2);

  await runUntil(cluster, 120_000, () => getNodeStatus(member)?.lastApplied === getNodeStatus(leader)?.lastApplied);
  expect(await valueAt(member, 'key-0')).toBe(await valueAt(leader, 'key-0'));
  expect(lines.filter((line) => /damaged|missing|could not/i.test(line))).toEqual([]);
  return { snapshotCount, warningCount: countLines('Disk space is low') };
}

it('a leader with enough space keeps its log for a slow member', async () => {
  expect(await outpaceMember(64 * MIB, MIB / 4)).toEqual({ snapshotCount: 0, warningCount: 0 });
});

it.each([
  ['would otherwise have room to spare', 8 * MIB, MIB / 16],
  ['is short of space anyway', 5 * MIB, 16 * MIB],
])('a slow member does not stop writes on a leader that %s, and catches up later', async (_, diskBytes, logBytes) => {
  const { snapshotCount, warningCount } = await outpaceMember(diskBytes, logBytes);
  expect(snapshotCount).toBeGreaterThan(1);
  expect(warningCount).toBe(1);
});
