import { describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { BLOCK_BYTES_MAX } from '../../../src/logfmt/snapshot.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import type { SnapshotInfo } from '../../../src/raft/model/snapshot.ts';
import { getSnapshotPath } from '../../../src/raft/storage/layout.ts';
import { SnapshotFiles } from '../../../src/raft/storage/snapshots.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';

const voters = [{ id: nodeId('1'), url: 'http://127.0.0.1:7600', incarnation: null }];

const MIB = 1024 * 1024;

function infoAt(index: number): SnapshotInfo {
  const configuration = { index: logIndex(0), configuration: createConfiguration({ voters }) };
  return { clusterId: 'cluster', index: logIndex(index), term: term(3), timeMs: null, configuration };
}

async function newestOn(disk: FakeDisk) {
  const warnings: string[] = [];
  const snapshot = await new SnapshotFiles(disk.mount()).newest(warnings);
  return { snapshot, warnings };
}

describe('a saved snapshot', () => {
  it('is read as it was given, however its chunks were cut', async () => {
    const disk = new FakeDisk({ seed: 1 });
    const state = Uint8Array.from({ length: 2.5 * BLOCK_BYTES_MAX }, (_, i) => i * 7);
    const cuts = [0, 1, 5, 5, BLOCK_BYTES_MAX + 5, state.length];
    const chunks = cuts.slice(1).map((end, i) => state.subarray(cuts[i], end));
    const { bytes } = await new SnapshotFiles(disk.mount()).save(infoAt(7), chunks, { kept: () => 2 });
    const { snapshot } = await newestOn(disk);
    expect(snapshot?.info).toEqual(infoAt(7));
    expect(Buffer.compare(snapshot?.state ?? encodeUtf8(''), state)).toBe(0);
    expect(snapshot?.bytes).toBe(bytes);
  });

  it('stays with the one before it, which is used if it is damaged', async () => {
    const disk = new FakeDisk({ seed: 1 });
    const files = new SnapshotFiles(disk.mount());
    for (const index of [7, 8, 9]) await files.save(infoAt(index), [encodeUtf8(`state ${index}`)], { kept: () => 2 });
    expect([...disk.copyFiles().keys()]).toEqual([getSnapshotPath(logIndex(8)), getSnapshotPath(logIndex(9))]);
    const newest = await disk.mount().open(getSnapshotPath(logIndex(9)), { create: false });
    const size = (await newest?.size()) ?? 0;
    for (let at = 0; at < size; at++) {
      const byte = (await newest?.pread(at, 1))?.[0] ?? 0;
      await newest?.pwrite(at, Uint8Array.of(byte ^ 1));
      const { snapshot, warnings } = await newestOn(disk);
      expect([snapshot?.info.index, warnings.length]).toEqual([8, 1]);
      await newest?.pwrite(at, Uint8Array.of(byte));
    }
    await newest?.truncate(size - 1);
    expect((await newestOn(disk)).snapshot?.info.index).toBe(8);
  });

  it('is not displaced by a newer one, which may be damaged, and does not displace it either', async () => {
    const disk = new FakeDisk({ seed: 1 });
    const files = new SnapshotFiles(disk.mount());
    for (const index of [7, 9]) await files.save(infoAt(index), [encodeUtf8(`state ${index}`)], { kept: () => 2 });
    await (await disk.mount().open(getSnapshotPath(logIndex(9)), { create: false }))?.truncate(1);

    const { coveredThrough } = await files.save(infoAt(8), [encodeUtf8('state 8')], { kept: () => 1 });

    expect(coveredThrough).toBe(8);
    expect([...disk.copyFiles().keys()].sort()).toEqual([8, 9].map((index) => getSnapshotPath(logIndex(index))));
  });

  it('is scrubbed only until a newer one replaces it, so that its space is freed', async () => {
    const files = new SnapshotFiles(new FakeDisk({ seed: 1 }).mount());
    await files.save(infoAt(7), [new Uint8Array(5 * MIB)], { kept: () => 1 });
    let pauseCount = 0;

    const isIntact = await files.scrub(async () => {
      if (++pauseCount === 1) await files.save(infoAt(8), [encodeUtf8('state 8')], { kept: () => 1 });
    });

    expect([isIntact, pauseCount]).toEqual([true, 1]);
  });

  it('stays if there is no room for the next one, which leaves nothing behind', async () => {
    const disk = new FakeDisk({ seed: 1 });
    const files = new SnapshotFiles(disk.mount());
    await files.save(infoAt(7), [encodeUtf8('state 7')], { kept: () => 2 });
    disk.limitSpace(disk.getUsedBytes() + 100);
    await expect(files.save(infoAt(8), [new Uint8Array(BLOCK_BYTES_MAX)], { kept: () => 2 })).rejects.toMatchObject({
      code: 'disk-full',
    });
    expect((await newestOn(disk)).snapshot?.info.index).toBe(7);
    disk.limitSpace(Number.POSITIVE_INFINITY);
    await files.save(infoAt(9), [encodeUtf8('state 9')], { kept: () => 2 });
    expect([...disk.copyFiles().keys()]).toEqual([getSnapshotPath(logIndex(7)), getSnapshotPath(logIndex(9))]);
  });

  it('is synced every few megabytes, so that the log does not wait long for the disk', async () => {
    const disk = new FakeDisk({ seed: 1 }).mount();
    let unsyncedBytes = 0;
    let mostBytes = 0;
    const open = disk.open.bind(disk);
    disk.open = async (path, options) => {
      const file = await open(path, options);
      if (file === undefined) return undefined;
      const [pwrite, fdatasync] = [file.pwrite.bind(file), file.fdatasync.bind(file)];
      file.pwrite = async (position, bytes) => {
        await pwrite(position, bytes);
        unsyncedBytes += bytes.length;
        mostBytes = Math.max(mostBytes, unsyncedBytes);
      };
      file.fdatasync = async () => {
        await fdatasync();
        unsyncedBytes = 0;
      };
      return file;
    };
    await new SnapshotFiles(disk).save(infoAt(7), [new Uint8Array(20 * MIB)], { kept: () => 2 });
    expect([unsyncedBytes, mostBytes < 6 * MIB]).toEqual([0, true]);
  });

  it('is there as a whole or not at all, wherever power fails while it is saved', async () => {
    let saved = false;
    const found = new Set<number | undefined>();
    for (let nth = 1; !saved; nth++) {
      const disk = new FakeDisk({ seed: nth });
      await new SnapshotFiles(disk.mount()).save(infoAt(7), [encodeUtf8('state 7')], { kept: () => 2 });
      const files = new SnapshotFiles(disk.mount());
      disk.scheduleInterruption({ nth, by: 'powerLoss' });
      saved = await files.save(infoAt(8), [encodeUtf8('state 8')], { kept: () => 2 }).then(
        () => true,
        () => false,
      );
      disk.powerLoss();
      const { snapshot, warnings } = await newestOn(disk);
      expect(warnings).toEqual([]);
      expect(Buffer.from(snapshot?.state ?? '').toString()).toBe(`state ${snapshot?.info.index}`);
      found.add(snapshot?.info.index);
    }
    expect([...found].sort()).toEqual([7, 8]);
  });
});
