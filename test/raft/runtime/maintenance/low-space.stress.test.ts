import { expect, it } from 'vitest';
import { requirePresent } from '../../../../src/lib/assert.ts';
import { DISK_FLOOR_BYTES, DISK_RESERVE_BYTES } from '../../../../src/lib/limits.ts';
import { defineMachine } from '../../../../src/machines/defined/definition.ts';
import { encodeCall } from '../../../../src/machines/defined/protocol.ts';
import { KvMachine } from '../../../../src/machines/kv/kv-machine.ts';
import { toDefinedType } from '../../../../src/machines/machine-type.ts';
import { SimCluster } from '../../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, serverOf } from '../../../support/sim-scenario.ts';

const KIB = 1024;
const MIB = 1024 * KIB;

const BLOB = defineMachine({
  name: 'blob',
  state: () => ({ text: '' }),
  commands: {
    resize: (state, length: number) => {
      state.text = 'x'.repeat(length);
    },
  },
});
const createBlob = () => toDefinedType(BLOB).create();

async function startCluster(options: Partial<ConstructorParameters<typeof SimCluster>[0]> = {}) {
  const lines: string[] = [];
  const cluster = new SimCluster({
    seed: 1,
    size: 1,
    diskMsMax: 1,
    limits: {},
    network: { delayMsMin: 0, delayMsMax: 1, lossProbability: 0 },
    createMachine: () => new KvMachine(),
    log: (_, text) => lines.push(text),
    ...options,
  });
  for (const node of cluster.nodes) cluster.start(node);
  const leader = await nextLeader(cluster);
  const send = (command: string | Uint8Array) =>
    outcomeOf(
      cluster,
      serverOf(leader)
        .command(Buffer.from(command))
        .then(() => 'done'),
    );
  return {
    cluster,
    leader,
    send,
    resize: (length: number) => send(encodeCall('blob', 'resize', length)),
    /** Writes 4 MiB of log, in values of 128 KiB. */
    fill: async (keyCount: number) => {
      for (let n = 0; n < 32; n++) await send(`put ${n % keyCount} ${'v'.repeat(128 * KIB)}`);
    },
    /** Returns the least free space that `node` had meanwhile. */
    run: async (ms: number, node = leader) => {
      let freeBytesMin = Number.POSITIVE_INFINITY;
      await cluster.clock.run(cluster.clock.nowMs() + ms, () => {
        freeBytesMin = Math.min(freeBytesMin, node.disk.getFreeBytes());
        return false;
      });
      return freeBytesMin;
    },
    countLines: (text: string) => lines.filter((line) => line.includes(text)).length,
  };
}

function leaveFree({ disk }: SimNode, bytes: number): void {
  disk.limitSpace(disk.getUsedBytes() + bytes);
}

it('a snapshot that cannot fit leaves the reserve, backs off, and is saved as soon as the state is small', async () => {
  const { leader, send, fill, run, countLines } = await startCluster();
  await fill(32);
  leaveFree(leader, 3 * MIB);
  for (let n = 0; n < 40; n++) {
    expect(await run(1_000)).toBeGreaterThanOrEqual(DISK_RESERVE_BYTES);
    expect(await send('delete other')).toBe('done');
  }
  expect(countLines('was not saved')).toBe(6);
  expect(await send('put a b')).toBe('disk-full');

  for (let n = 0; n < 24; n++) expect(await send(`delete ${n}`)).toBe('done');
  await run(3_000);
  expect(await send('put a b')).toBe('done');
});

it.for([1024, 520, 200])('a tiny state is compacted with %i KiB free', async (freeKib) => {
  const { leader, send, fill, run } = await startCluster();
  await fill(1);
  leaveFree(leader, freeKib * KIB);
  await run(3_000);
  expect(await send('put a b')).toBe('done');
});

it('deletes succeed beyond the preallocated part of the log', async () => {
  const { leader, send, fill } = await startCluster();
  await fill(32);
  await send(`put last ${'v'.repeat(MIB - 10 * KIB)}`);
  leaveFree(leader, 900 * KIB);
  for (let n = 0; n < 100; n++) expect(await send(`delete ${'k'.repeat(200)}`)).toBe('done');
});

it.for([1, 3])('deletes succeed throughout a snapshot that barely fits, on %i nodes', async (size) => {
  const { cluster, send, fill, countLines } = await startCluster({ size, diskMsMax: 30 });
  await fill(16);
  // Leaves little preallocated space for closing the segment to free.
  for (let n = 0; n < 8; n++) await send(`put 0 ${'v'.repeat(124 * KIB)}`);
  for (const node of cluster.nodes) leaveFree(node, 2 * MIB + 300 * KIB);
  for (let n = 0; n < 150; n++) expect(await send('delete other')).toBe('done');
  expect(countLines('saved a snapshot')).toBeGreaterThan(0);
});

it('a defined machine that has shrunk since its last snapshot takes writes again', async () => {
  const { cluster, leader, resize, run } = await startCluster({ createMachine: createBlob });
  await resize(4 * MIB);
  await outcomeOf(cluster, serverOf(leader).stop());
  cluster.kill(leader);
  cluster.start(leader);
  await run(3_000);
  expect(leader.disk.getUsedBytes()).toBeGreaterThan(4 * MIB);
  expect(await resize(1)).toBe('done');
  leaveFree(leader, MIB);
  await run(3_000);
  expect(await resize(2)).toBe('done');
});

it('the snapshot at a stop leaves the reserve, even if the state is larger than estimated', async () => {
  const { cluster, leader, resize, countLines } = await startCluster({ createMachine: createBlob });
  await resize(4 * MIB);
  leaveFree(leader, 5 * MIB);
  await outcomeOf(cluster, serverOf(leader).stop());
  expect(countLines('was not saved')).toBe(1);
});

it('the log behind the newest snapshot is freed even if no entry follows', async () => {
  const { leader, send, fill, run, countLines } = await startCluster({ snapshotLogBytesMin: 4 * MIB });
  await fill(1);
  await run(1_000);
  expect(countLines('saved a snapshot')).toBe(1);
  leaveFree(leader, MIB);
  await run(5_000);
  expect(countLines('saved a snapshot')).toBe(2);
  expect(await send('put a b')).toBe('done');
});

it("a follower gives up the leader's snapshot, backs off, and takes it as soon as there is room", async () => {
  const { cluster, leader, fill, run, countLines } = await startCluster({ size: 3, snapshotLogBytesMin: MIB });
  const follower = requirePresent(
    cluster.nodes.find((node) => node !== leader),
    'follower',
  );
  cluster.kill(follower);
  await run(2_000);
  for (let round = 0; round < 3; round++) {
    await fill(32);
    await run(2_000);
  }
  cluster.start(follower);
  leaveFree(follower, 3 * MIB + 100 * KIB);
  // Ten seconds without a partial file are part of a delay of sixteen.
  for (let seconds = 0, idleSeconds = 0; idleSeconds < 10; seconds++) {
    const freeBytesMin = await run(1_000, follower);
    expect(freeBytesMin).toBeGreaterThan(DISK_FLOOR_BYTES);
    expect(seconds).toBeLessThan(60);
    idleSeconds = freeBytesMin > 3 * MIB ? idleSeconds + 1 : 0;
  }
  expect(countLines('could not be stored')).toBe(1);

  leaveFree(follower, 100 * MIB);
  await run(3_000);
  expect(countLines('received a snapshot')).toBe(1);
});
