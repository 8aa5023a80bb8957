import { describe, expect, it } from 'vitest';
import { encodeOutdatedMark } from '../../../src/logfmt/outdated-record.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import type { Disk } from '../../../src/raft/storage/disk.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';
import { flipBit, open, tamper, withTenEntries } from './directories.ts';
import { hardStateOf } from './workload.ts';

const FINDER = nodeId('7');

async function markOutdated(disk: Disk) {
  const opened = await open(disk);
  await opened.store.persist({ hardState: { ...hardStateOf(1, '1'), outdatedBy: FINDER }, entries: [] });
  return opened;
}

async function readFinder(disk: Disk) {
  const { store, recovered } = await open(disk);
  await store.close();
  return recovered.hardState.outdatedBy;
}

describe('the mark of an outdated node', () => {
  it.each([1, 2, 3, 4, 5])('survives a power failure right after it was written (seed %i)', async (seed) => {
    const disk = new FakeDisk({ seed });
    await markOutdated(disk.mount());
    disk.powerLoss();

    expect(await readFinder(disk.mount())).toBe(FINDER);
  });

  it.each([
    ['is damaged', (disk: Disk) => flipBit(disk, 'outdated', 25)],
    ['is missing, as after an upgrade from 0.2.0', (disk: Disk) => disk.unlink('outdated')],
  ])('still holds if its file %s', async (_, change) => {
    const disk = new FakeDisk({ seed: 1 }).mount();
    const { store, identity } = await markOutdated(disk);
    await store.close();
    await change(disk);

    expect(await readFinder(disk)).toBe(identity.id);
    await disk.unlink('peers');
    expect(await readFinder(disk)).toBe(identity.id);
  });

  it('is void in another data directory', async () => {
    const disk = new FakeDisk({ seed: 1 }).mount();
    await withTenEntries(disk);
    await tamper(disk, 'outdated', 0, encodeOutdatedMark('before-the-rejoin', FINDER));

    expect(await readFinder(disk)).toBeUndefined();
  });
});
