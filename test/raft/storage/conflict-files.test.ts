import { expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { openStorage } from '../../../src/raft/storage/open-storage.ts';
import { replaceFile } from '../../../src/raft/storage/small-file.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';
import { MountedDisk } from '../../../src/testing/sim/world/mounted-disk.ts';
import { STORAGE_OPTIONS } from './workload.ts';

const CONFLICT = { leaderId: nodeId('2'), term: term(2), index: logIndex(1) };
const measureSpareBytes = async () => Number.POSITIVE_INFINITY;
const createEntry = (index: number) => ({ index: logIndex(index), term: term(1), command: encodeUtf8('a') });

async function openWithEntry(seed: number) {
  const disk = new FakeDisk({ seed });
  const { store, conflicts } = await openStorage(disk.mount(), STORAGE_OPTIONS);
  const hardState = { currentTerm: term(1), votedFor: null, abstainThrough: logIndex(0) };
  await store.persist({ hardState, entries: [createEntry(1)] });
  await conflicts?.record(CONFLICT);
  return { disk, store, copy: async () => await conflicts?.copyData(CONFLICT, measureSpareBytes) };
}

async function expectOneCopy(disk: FakeDisk): Promise<void> {
  const copied = [...disk.copyFiles()].filter(([path]) => path.startsWith('conflict-'));
  expect(copied.filter(([path]) => !path.startsWith('conflict-1/'))).toEqual([]);
  const files = new Map(copied.map(([path, bytes]) => [path.replace('conflict-1/', ''), bytes]));
  const { recovered } = await openStorage(new FakeDisk({ seed: 1, files }).mount(), STORAGE_OPTIONS);
  expect(recovered).toMatchObject({ lastIndex: 1, warnings: [] });
}

it('ends with one complete copy after a power loss at any point', async () => {
  for (let nth = 1, isDone = false; !isDone; nth++) {
    const { disk, copy } = await openWithEntry(nth);
    disk.scheduleInterruption({ nth, by: 'powerLoss' });
    isDone = (await copy().catch(() => undefined)) !== undefined;
    disk.powerLoss();
    const { recovered, conflicts } = await openStorage(disk.mount(), STORAGE_OPTIONS);
    expect(recovered.conflict).toMatchObject(CONFLICT);
    if (recovered.conflict?.copy === undefined) await conflicts?.copyData(CONFLICT, measureSpareBytes);
    await expectOneCopy(disk);
  }
});

it('frees the space of a failed copy, and holds back writes during the next', async () => {
  const { disk, store, copy } = await openWithEntry(1);
  const usedBytes = disk.getUsedBytes();
  disk.scheduleFault({ kind: 'fdatasync', nth: 2, error: 'EIO' });
  await expect(copy()).rejects.toThrow('EIO');
  expect(disk.getUsedBytes()).toBe(usedBytes);
  await Promise.all([copy(), store.persist({ entries: [createEntry(2)] })]);
  await expectOneCopy(disk);
});

it.each(['succeeds', 'fails'])('closes every file of a copy that %s', async (outcome) => {
  const { disk, copy } = await openWithEntry(1);
  if (outcome === 'fails') disk.scheduleFault({ kind: 'fdatasync', nth: 2, error: 'EIO' });
  using open = vi.spyOn(MountedDisk.prototype, 'open');
  expect(await copy().catch(() => undefined)).toBe(outcome === 'fails' ? undefined : 'conflict-1');

  expect(open).toHaveBeenCalledWith('conflict-partial/node.json', { create: true });
  for (const [i, [path]] of open.mock.calls.entries()) {
    const file = await open.mock.results[i]?.value;
    await expect(async () => await file.size(), path).rejects.toThrow('closed');
  }
});

it('starts with a warning if the record is damaged', async () => {
  const { disk } = await openWithEntry(1);
  await replaceFile(disk.mount(), 'conflict.json', encodeUtf8('{'));
  const { recovered } = await openStorage(disk.mount(), STORAGE_OPTIONS);
  expect(recovered).toMatchObject({ conflict: undefined, warnings: [expect.stringContaining('conflict.json')] });
});
