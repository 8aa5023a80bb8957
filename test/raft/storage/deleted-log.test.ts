import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import { createInitialPosition } from '../../../src/raft/runtime/applier.ts';
import type { Disk } from '../../../src/raft/storage/disk.ts';
import { NodeDisk } from '../../../src/raft/storage/node-disk.ts';
import type { OpenedStorage } from '../../../src/raft/storage/open-storage.ts';
import { openStorage } from '../../../src/raft/storage/open-storage.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';
import { entriesOf, hardStateOf, STORAGE_OPTIONS } from './workload.ts';

it.for(['the first file', 'the last file', 'the directory'])(
  'a store notices that %s of its log is deleted, keeps working, and writes it again',
  async (what, { skip }) => {
    skip(
      process.platform === 'win32' && what !== 'the first file',
      'on Windows, an open file may outlast its deletion',
    );
    const directory = mkdtempSync(join(tmpdir(), 'raft-deleted-log-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const opened = await openStorage(await NodeDisk.create(directory), STORAGE_OPTIONS);
    const { store } = opened;
    const entries = entriesOf({ from: 1, count: 100, term: 1, bytes: 100 });
    await store.persist({ hardState: hardStateOf(1), entries });
    const log = join(directory, 'log');
    const files = readdirSync(log).sort();
    expect(files.length).toBeGreaterThan(1);
    expect(await store.isFindable?.()).toBe(true);

    const file = what === 'the first file' ? files[0] : files.at(-1);
    rmSync(what === 'the directory' ? log : join(log, file ?? ''), { recursive: true });
    expect(await store.isFindable?.()).toBe(false);
    await store.read(logIndex(1), 1, 1);
    await store.persist({ entries: entriesOf({ from: 101, count: 50, term: 1, bytes: 100 }) });
    await restore(opened);
    expect(await store.isFindable?.()).toBe(true);
    await store.close();
  },
);

const FIRST = 'log/00000000000000000001.log';
const MIDDLE = 'log/00000000000000000010.log';
const OPEN = 'log/00000000000000000019.log';

async function openWithLog(seed: number) {
  const device = new FakeDisk({ seed });
  const disk = device.mount();
  const opened = await openStorage(disk, STORAGE_OPTIONS);
  const entries = entriesOf({ from: 1, count: 25, term: 1, bytes: 400 });
  await opened.store.persist({ hardState: hardStateOf(2), entries });
  return { device, disk, opened, store: opened.store };
}

async function restore({ store, snapshots }: OpenedStorage): Promise<void> {
  const info = { ...createInitialPosition(createConfiguration({ voters: [] })), clusterId: 'cluster-a', term: term(1) };
  await store.restoreFiles?.(async (index) => void (await snapshots.save({ ...info, index }, [], { kept: () => 2 })));
}

async function moveAway(disk: Disk, path: string): Promise<void> {
  await disk.rename(path, `${path}.away`);
  await disk.fsyncDir(path.startsWith('log/') ? 'log' : '.');
}

it.for([FIRST, MIDDLE, OPEN, 'log', 'state', 'node.json'])(
  '%s survives a power loss once it is written again or moved back',
  async (path) => {
    for (let seed = 0; seed < 12; seed++) {
      const { device, disk, opened, store } = await openWithLog(seed);
      await moveAway(disk, path);
      expect(await store.isFindable?.()).toBe(false);
      if (seed % 2 === 0) await disk.rename(`${path}.away`, path);

      const entries = entriesOf({ from: 26, count: 1, term: 1, bytes: 10 });
      await Promise.all([restore(opened), store.persist({ entries })]);
      device.powerLoss();

      const { recovered } = await openStorage(device.mount(), STORAGE_OPTIONS);
      expect(recovered).toMatchObject({ lastIndex: 26, hardState: hardStateOf(2), startCount: 2 });
    }
  },
);

it.for([FIRST, OPEN])('%s is left alone if it was overwritten, until it is moved away', async (path) => {
  const { disk, opened, store } = await openWithLog(1);
  await (await disk.open(path, { create: false }))?.truncate(5);
  expect(await store.isFindable?.()).toBe(false);

  await expect(restore(opened)).rejects.toThrow(`${path} is not what the node wrote`);
  await moveAway(disk, path);
  await restore(opened);

  expect(await store.isFindable?.()).toBe(true);
});

it('nothing is written to a mount point whose file system is gone', async () => {
  const { disk, opened } = await openWithLog(1);
  await moveAway(disk, 'log');
  await disk.mkdir('log');
  vi.spyOn(disk, 'stat').mockResolvedValueOnce({ bytes: 0, device: 7 });

  await expect(restore(opened)).rejects.toThrow('no longer on its file system');
  expect(await disk.list('log')).toEqual([]);
});
