import { describe, expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { encodeSnapshot } from '../../../src/logfmt/snapshot.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import type { SnapshotInfo } from '../../../src/raft/model/snapshot.ts';
import type { Disk } from '../../../src/raft/storage/disk.ts';
import type { OpenedStorage } from '../../../src/raft/storage/open-storage.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';
import { latch } from '../../support/latch.ts';
import { seeds } from '../../support/scale.ts';
import { DISKS, open } from './directories.ts';
import { entriesOf, hardStateOf } from './workload.ts';

const INITIAL = { index: logIndex(0), configuration: createConfiguration({ voters: [] }) };

function snapshotAt(index: number, ofTerm: number): SnapshotInfo {
  return {
    clusterId: 'cluster-a',
    index: logIndex(index),
    term: term(ofTerm),
    timeMs: null,
    configuration: INITIAL,
  };
}

/** A log with entries 1 to 25 of term 2 in three segments, which begin with 1, 10 and 19. */
async function withLog(disk: Disk): Promise<OpenedStorage> {
  const opened = await open(disk);
  const entries = entriesOf({ from: 1, count: 25, term: 2, bytes: 400 });
  await opened.store.persist({ hardState: hardStateOf(2), entries });
  return opened;
}

/** Everything that a leader sends arrives, in parts. */
async function receive({ snapshots }: OpenedStorage, info: SnapshotInfo, state: string): Promise<void> {
  let offset = 0;
  for (const part of encodeSnapshot(info, [encodeUtf8(state)])) {
    await snapshots.receive(info.index, offset, part);
    offset += part.length;
  }
  expect(await snapshots.received(info.index)).toEqual(info);
}

async function indexesIn({ store }: OpenedStorage, lastIndex: number): Promise<readonly number[]> {
  const indexes: number[] = [];
  for (let from = store.firstIndex(); from <= lastIndex; from = logIndex((indexes.at(-1) ?? 0) + 1))
    indexes.push(...(await store.read(from, 1_000, 7)).map(({ index }) => index));
  return indexes;
}

describe.each(DISKS)('a log $name', ({ make }) => {
  it('loses whole files once a snapshot has their entries, and starts without them', async () => {
    const disk = await make();
    const first = await withLog(disk);
    await first.snapshots.save(snapshotAt(20, 2), [encodeUtf8('state 20')], { kept: () => 2 });
    await first.store.persist({ entries: [], compactThrough: logIndex(18) });
    expect(await first.store.read(logIndex(18), 1_000, 1)).toEqual([]);
    await first.store.close();
    const second = await open(disk);
    expect(second.recovered).toMatchObject({
      lastIndex: 25,
      commitHint: 20,
      termRuns: [{ firstIndex: 19, term: 2 }],
      configurations: [INITIAL],
    });
    expect(await indexesIn(second, 25)).toEqual([19, 20, 21, 22, 23, 24, 25]);
    await second.store.close();
  });

  it('is not read without the snapshot that has its beginning', async () => {
    const disk = await make();
    const { store, snapshots } = await withLog(disk);
    await snapshots.save(snapshotAt(20, 2), [encodeUtf8('state 20')], { kept: () => 2 });
    await store.persist({ entries: [], compactThrough: logIndex(20) });
    await store.close();
    await disk.unlink('snapshots/00000000000000000020.snapshot');
    await expect(open(disk)).rejects.toMatchObject({
      code: 'damaged',
      message: expect.stringContaining('starts at entry 19, and no intact snapshot has the entries before it'),
    });
  });

  it.each([
    ['a snapshot', { hardState: hardStateOf(3), snapshot: snapshotAt(100, 3) }],
    ['a truncation', { truncateFrom: logIndex(3) }],
    ['a compaction', { compactThrough: logIndex(25) }],
  ])('does not take the files that %s deletes for lost', async (_, change) => {
    const disk = await make();
    const opened = await withLog(disk);
    await receive(opened, snapshotAt(100, 3), 'state 100');
    await opened.snapshots.save(snapshotAt(25, 2), [], { kept: () => 2 });
    const checks: unknown[] = [];
    const unlink = disk.unlink.bind(disk);
    vi.spyOn(disk, 'unlink').mockImplementation(async (path) => {
      checks.push(opened.store.isFindable?.());
      await unlink(path);
      checks.push(opened.store.isFindable?.());
      await disk.list('log');
    });
    const list = disk.list.bind(disk);
    const changed = latch();
    // This check lists the files only after the change.
    vi.spyOn(disk, 'list').mockImplementationOnce((path) => changed.opened.then(() => list(path)));
    checks.push(opened.store.isFindable?.());

    await opened.store.persist({ ...change, entries: [] });
    changed.open();

    expect(new Set(await Promise.all(checks))).toEqual(new Set([true]));
    await opened.store.close();
  });

  it("makes room for a leader's snapshot, and continues after it", async () => {
    const disk = await make();
    const first = await withLog(disk);
    const reading = first.store.read(logIndex(3), 1_000, 7);
    await receive(first, snapshotAt(100, 3), 'state 100');
    await first.store.persist({
      hardState: hardStateOf(3),
      snapshot: snapshotAt(100, 3),
      entries: entriesOf({ from: 101, count: 2, term: 3, bytes: 10 }),
    });
    expect(await reading).toSatisfy((entries: readonly unknown[]) => entries.length === 0 || entries.length > 1);
    await first.store.close();
    const second = await open(disk);
    expect(second.recovered).toMatchObject({
      lastIndex: 102,
      commitHint: 100,
      termRuns: [{ firstIndex: 100, term: 3 }],
    });
    expect(Buffer.from(second.recovered.snapshot?.state ?? '').toString()).toBe('state 100');
    expect(await indexesIn(second, 102)).toEqual([101, 102]);
    await second.store.close();
  });
});

it('a log has no gap, wherever power fails while its beginning is deleted', async () => {
  for (const seed of seeds(5, 50)) {
    let isDone = false;
    for (let nth = 1; !isDone; nth++) {
      const disk = new FakeDisk({ seed: `${seed}/${nth}` });
      const { store, snapshots } = await withLog(disk.mount());
      await snapshots.save(snapshotAt(20, 2), [encodeUtf8('state 20')], { kept: () => 2 });
      disk.scheduleInterruption({ nth, by: 'powerLoss' });
      isDone = await store.persist({ entries: [], compactThrough: logIndex(20) }).then(
        () => true,
        () => false,
      );
      disk.powerLoss();
      expect((await open(disk.mount())).recovered.lastIndex).toBe(25);
    }
  }
});

describe("a leader's snapshot", () => {
  it("is installed even if the next leader's begins to arrive before that", async () => {
    const opened = await withLog(new FakeDisk({ seed: 1 }).mount());
    await receive(opened, snapshotAt(100, 3), 'state 100');
    await opened.snapshots.receive(logIndex(200), 0, encodeUtf8('the first part'));
    await opened.store.persist({
      hardState: hardStateOf(3),
      snapshot: snapshotAt(100, 3),
      entries: [],
    });
    expect((await opened.snapshots.newest())?.info.index).toBe(100);
    await opened.store.close();
  });

  it('that arrives damaged is deleted', async () => {
    const { snapshots, store } = await withLog(new FakeDisk({ seed: 1 }).mount());
    await snapshots.receive(logIndex(100), 0, encodeUtf8('not a snapshot'));
    expect(await snapshots.received(logIndex(100))).toBeUndefined();
    expect(await snapshots.newest()).toBeUndefined();
    await store.close();
  });

  it('replaces the log as a whole or not at all, wherever power fails', async () => {
    const found = new Set<string>();
    for (const seed of seeds(3, 30)) {
      let installed = false;
      for (let nth = 1; !installed; nth++) {
        const disk = new FakeDisk({ seed: `${seed}/${nth}` });
        const before = await withLog(disk.mount());
        await receive(before, snapshotAt(20, 3), 'state 20');
        const entries = entriesOf({ from: 21, count: 2, term: 3, bytes: 10 });
        disk.scheduleInterruption({ nth, by: 'powerLoss' });
        installed = await before.store
          .persist({ hardState: hardStateOf(3), snapshot: snapshotAt(20, 3), entries: [] })
          .then(() => before.store.persist({ entries }))
          .then(
            () => true,
            () => false,
          );
        disk.powerLoss();
        const after = await open(disk.mount());
        const { lastIndex, snapshot } = after.recovered;
        const indexes = await indexesIn(after, lastIndex);
        found.add(`${snapshot?.info.index ?? 'no snapshot'}, log ${indexes[0]} to ${indexes.at(-1)}`);
        if (installed) expect([lastIndex, snapshot?.info.index]).toEqual([22, 20]);
      }
    }
    expect(found).toContain('no snapshot, log 1 to 25');
    expect(found).toContain('20, log 21 to 22');
    expect([...found].filter((each) => each.startsWith('20, log 1'))).toEqual([]);
  });
});

describe('a process is killed, and power fails after the next start', () => {
  /** Kills the process at each operation of `work`, and gives the disk as the next process finds it. */
  async function* killedDuring(work: (opened: OpenedStorage) => Promise<unknown>): AsyncGenerator<FakeDisk> {
    for (const seed of seeds(8, 50)) {
      let isDone = false;
      for (let nth = 1; !isDone; nth++) {
        const disk = new FakeDisk({ seed: `${seed}/${nth}` });
        const opened = await withLog(disk.mount());
        disk.scheduleInterruption({ nth, by: 'processDeath' });
        isDone = await work(opened).then(
          () => true,
          () => false,
        );
        if (!isDone) yield disk;
      }
    }
  }

  it('an installation is not repeated over later entries', async () => {
    const install = async (opened: OpenedStorage) => {
      await receive(opened, snapshotAt(20, 2), 'state 20');
      await opened.store.persist({ snapshot: snapshotAt(20, 2), entries: [] });
    };
    const found = new Set<string>();
    for await (const disk of killedDuring(install)) {
      const { store, recovered } = await open(disk.mount());
      await store.persist({
        entries: entriesOf({ from: recovered.lastIndex + 1, count: 2, term: 2, bytes: 10 }),
      });
      disk.powerLoss();
      found.add(`${recovered.lastIndex}, then ${(await open(disk.mount())).recovered.lastIndex}`);
    }
    expect([...found]).toEqual(['25, then 27', '20, then 22']);
  });

  it('a snapshot that the start has found is still there', async () => {
    const save = ({ snapshots }: OpenedStorage) =>
      snapshots.save(snapshotAt(20, 2), [encodeUtf8('state 20')], { kept: () => 2 });
    const found = new Set<number | undefined>();
    for await (const disk of killedDuring(save)) {
      if ((await open(disk.mount())).recovered.snapshot === undefined) continue;
      disk.powerLoss();
      found.add((await open(disk.mount())).recovered.snapshot?.info.index);
    }
    expect([...found]).toEqual([20]);
  });
});
