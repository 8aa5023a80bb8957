import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { NodeDisk } from '../../../src/raft/storage/node-disk.ts';
import { openStorage } from '../../../src/raft/storage/open-storage.ts';
import { entriesOf, hardStateOf, STORAGE_OPTIONS } from './workload.ts';

it.for(['the first file', 'the last file', 'the directory'])(
  'a store knows that a start would not find its log any more: %s is deleted',
  async (what, { skip }) => {
    skip(
      process.platform === 'win32' && what !== 'the first file',
      'on Windows, an open file may outlast its deletion',
    );
    const directory = mkdtempSync(join(tmpdir(), 'raft-deleted-log-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const { store } = await openStorage(await NodeDisk.create(directory), STORAGE_OPTIONS);
    const entries = entriesOf({ from: 1, count: 100, term: 1, bytes: 100 });
    await store.persist({ hardState: hardStateOf(1), entries });
    const log = join(directory, 'log');
    const files = readdirSync(log).sort();
    expect(files.length).toBeGreaterThan(1);
    expect(await store.isFindable?.()).toBe(true);

    const file = what === 'the first file' ? files[0] : files.at(-1);
    rmSync(what === 'the directory' ? log : join(log, file ?? ''), { recursive: true });
    expect(await store.isFindable?.()).toBe(false);
    await store.close().catch(() => {});
  },
);
