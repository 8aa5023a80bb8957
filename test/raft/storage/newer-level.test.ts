import { describe, expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { encodeSnapshot } from '../../../src/logfmt/snapshot.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import { encodePayload } from '../../../src/raft/model/entry.ts';
import type { SnapshotInfo } from '../../../src/raft/model/snapshot.ts';
import type { Disk } from '../../../src/raft/storage/disk.ts';
import { getInstallingSnapshotPath, getReceivedSnapshotPath } from '../../../src/raft/storage/layout.ts';
import { type OpenedStorage, openStorage } from '../../../src/raft/storage/open-storage.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';
import { entriesOf, hardStateOf, STORAGE_OPTIONS } from './workload.ts';

const INFO: SnapshotInfo = {
  clusterId: 'cluster-a',
  index: logIndex(20),
  term: term(2),
  timeMs: null,
  configuration: { index: logIndex(0), configuration: createConfiguration({ voters: [] }) },
  level: 1,
};

async function receive({ snapshots }: OpenedStorage): Promise<void> {
  let offset = 0;
  for (const part of encodeSnapshot(INFO, [encodeUtf8('state')])) {
    await snapshots.receive(INFO.index, offset, part);
    offset += part.length;
  }
}

const CASES: readonly { readonly what: string; write(opened: OpenedStorage, disk: Disk): Promise<void> }[] = [
  {
    what: 'a snapshot',
    write: async ({ snapshots }) => {
      await snapshots.save(INFO, [encodeUtf8('state')], { kept: () => 2 });
    },
  },
  {
    what: 'an entry that raises the level',
    write: async ({ store }) => {
      const command = encodePayload({ kind: 'level', timeMs: 0, level: 1 });
      await store.persist({ entries: [{ index: logIndex(11), term: term(2), command }] });
    },
  },
  {
    what: 'a snapshot that was replacing the log',
    write: async (opened, disk) => {
      await receive(opened);
      await opened.snapshots.received(INFO.index);
      await disk.rename(getReceivedSnapshotPath(INFO.index), getInstallingSnapshotPath(INFO.index));
    },
  },
];

describe('data of a level that the program does not know', () => {
  it.each(CASES)('is refused without a change: $what', async ({ write }) => {
    const disk = new FakeDisk({ seed: 1 });
    const mounted = disk.mount();
    const opened = await openStorage(mounted, { ...STORAGE_OPTIONS, levelMax: 1 });
    const entries = entriesOf({ from: 1, count: 10, term: 2, bytes: 50 });
    await opened.store.persist({ hardState: hardStateOf(2), entries });
    await write(opened, mounted);
    // A leader was sending another snapshot when the node stopped.
    await opened.snapshots.receive(logIndex(30), 0, encodeUtf8('part'));
    const files = disk.copyFiles();

    const start = openStorage(disk.mount(), { ...STORAGE_OPTIONS, levelMax: 0 });

    await expect(start).rejects.toMatchObject({ code: 'unsupported' });
    expect(disk.copyFiles()).toEqual(files);
  });

  it('is opened by the program that knows it, without what was not complete', async () => {
    const disk = new FakeDisk({ seed: 1 });
    const opened = await openStorage(disk.mount(), { ...STORAGE_OPTIONS, levelMax: 1 });
    await receive(opened);

    await openStorage(disk.mount(), { ...STORAGE_OPTIONS, levelMax: 1 });

    expect([...disk.copyFiles().keys()].filter((path) => path.startsWith('snapshots/'))).toEqual([]);
  });
});
