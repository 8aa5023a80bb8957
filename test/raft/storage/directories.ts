import { onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import type { Disk, DiskFile } from '../../../src/raft/storage/disk.ts';
import { NodeDisk } from '../../../src/raft/storage/node-disk.ts';
import { type OpenedStorage, openStorage } from '../../../src/raft/storage/open-storage.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { entriesOf, hardStateOf, STORAGE_OPTIONS } from './workload.ts';

/** A disk in a temporary directory. Files that the test leaves open are closed, so that Windows can remove it. */
export async function createRealDisk(): Promise<Disk> {
  const disk = await NodeDisk.create(temporaryDirectory());
  const openFile = disk.open.bind(disk);
  const files: (DiskFile | undefined)[] = [];
  disk.open = async (path, options) => {
    const file = await openFile(path, options);
    files.push(file);
    return file;
  };
  onTestFinished(async () => {
    for (const file of files) await file?.close();
  });
  return disk;
}

/** Both disks, each made anew for every test. */
export const DISKS = [
  {
    name: 'on the real disk',
    make: (): Promise<Disk> => createRealDisk(),
  },
  { name: 'on the fake disk', make: async (): Promise<Disk> => new FakeDisk({ seed: 1 }).mount() },
];

/** All bytes of a file. */
export async function contentOf(disk: Disk, path: string): Promise<Uint8Array> {
  const file = requirePresent(await disk.open(path, { create: false }), path);
  const content = await file.pread(0, await file.size());
  await file.close();
  return content;
}

/** Overwrites bytes of a file behind the back of storage, durably. */
export async function tamper(disk: Disk, path: string, position: number, bytes: Uint8Array): Promise<void> {
  const file = requirePresent(await disk.open(path, { create: true }), path);
  await file.pwrite(position, bytes);
  await file.fdatasync();
  await file.close();
}

/** Turns one bit over, as rot does. */
export async function flipBit(disk: Disk, path: string, position: number): Promise<void> {
  const byte = requirePresent((await contentOf(disk, path))[position], 'byte');
  await tamper(disk, path, position, Uint8Array.of(byte ^ 0x10));
}

/** A directory with ten entries of term 2, cleanly closed. */
export async function withTenEntries(disk: Disk): Promise<void> {
  const { store } = await openStorage(disk, STORAGE_OPTIONS);
  await store.persist({
    hardState: hardStateOf(2, '1'),
    entries: entriesOf({ from: 1, count: 10, term: 2, bytes: 50 }),
  });
  await store.close();
}

/** A start. */
export async function open(disk: Disk): Promise<OpenedStorage> {
  return await openStorage(disk, STORAGE_OPTIONS);
}
