import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { checkLinkedData } from '../../../src/node/membership/linked-data.ts';
import { createDiskError } from '../../../src/raft/storage/disk-error.ts';
import * as layout from '../../../src/raft/storage/layout.ts';
import { NodeDisk } from '../../../src/raft/storage/node-disk.ts';
import { openStorage } from '../../../src/raft/storage/open-storage.ts';
import { findFate } from '../../../src/raft/storage/own-files.ts';
import { createStaging, finishReplacement, replaceNodeFiles } from '../../../src/raft/storage/replace-files.ts';
import { simulate } from '../../../src/testing/sim/simulation.ts';
import { MountedDisk } from '../../../src/testing/sim/world/mounted-disk.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { STORAGE_OPTIONS } from './workload.ts';

const INDEX = '1'.padStart(20, '0');
const SEGMENT = `log/${INDEX}.log`;
const NODE_FILES = [
  'node.json',
  'state',
  'state.0a1b2c3d.new',
  'peers.new',
  SEGMENT,
  `${SEGMENT}.cut-1`,
  `${SEGMENT}.damaged-2`,
  `${SEGMENT}.0a1b2c3d.new`,
  `snapshots/${INDEX}.snapshot`,
];
const OPERATORS_FILES = [
  'node.pem',
  'exports/keys.json',
  'state.bak',
  'log.new',
  'lock.txt',
  'log/README',
  `${SEGMENT}.copy`,
  'snapshots/monday.snapshot',
  'snapshots/notes.new',
  'snapshots/mail.incoming',
];

function createFiles(paths: readonly string[], directory = temporaryDirectory()): string {
  for (const path of paths) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), '');
  }
  return directory;
}

/** Includes links, without following them. */
function listFiles(directory: string): readonly string[] {
  return readdirSync(directory, { withFileTypes: true })
    .flatMap((entry) =>
      entry.isDirectory() ? listFiles(join(directory, entry.name)).map((path) => `${entry.name}/${path}`) : entry.name,
    )
    .sort();
}

const prefix = (directory: string, paths: readonly string[]) => paths.map((path) => `${directory}/${path}`);

async function rejoin(directory: string, times = 1): Promise<void> {
  for (let i = 0; i < times; i++) {
    if (i > 0) createFiles(['node.json'], directory);
    await replaceNodeFiles(await NodeDisk.create(directory), { type: 'rejoin' });
  }
}

describe('the list of own files', () => {
  it('has every name of the layout', () => {
    const names = Object.entries(layout).flatMap(([key, name]) => (/_(FILE|DIRECTORY)$/.test(key) ? `${name}` : []));
    expect(names).toContain('node.json');
    expect(names.filter((name) => findFate(name) === undefined)).toEqual([]);
  });

  it('has every name that simulated nodes write', async () => {
    using open = vi.spyOn(MountedDisk.prototype, 'open');
    using rename = vi.spyOn(MountedDisk.prototype, 'rename');
    for (const seed of [1, 6]) await simulate({ seed, nodes: 3, durationMs: 5_000 });
    const created = open.mock.calls.flatMap(([path, { create }]) => (create ? path : []));
    const paths = [...new Set([...created, ...rename.mock.calls.flat()])];
    expect(paths).toContainEqual(expect.stringMatching(/\.snapshot$/));
    expect(paths.filter((path) => findFate(path) === undefined)).toEqual([]);
  });
});

describe('a replacement', () => {
  it("moves all files of the node, and none of the operator's", async () => {
    const staying = [...OPERATORS_FILES, 'startup.json', 'lock', 'conflict-1/state'];
    const directory = createFiles([...NODE_FILES, ...staying]);
    await rejoin(directory);
    expect(listFiles(directory)).toEqual([...prefix('before-rejoin-1', NODE_FILES), ...staying].sort());
  });

  it("is followed by a start that keeps the operator's files", async () => {
    const directory = createFiles([...NODE_FILES, ...OPERATORS_FILES]);
    await rejoin(directory);
    await (await openStorage(await NodeDisk.create(directory), STORAGE_OPTIONS)).store.close();
    expect(listFiles(directory)).toEqual(expect.arrayContaining(OPERATORS_FILES));
  });

  it("prunes around the operator's files that an earlier release has moved aside", async () => {
    const kept = prefix('before-rejoin-1', [...OPERATORS_FILES, 'conflict-1/state']);
    const directory = createFiles([...kept, ...prefix('before-rejoin-1', NODE_FILES), 'node.json']);
    await rejoin(directory, 4);
    expect(listFiles(directory)).toEqual([...kept, ...[3, 4, 5].map((n) => `before-rejoin-${n}/node.json`)].sort());
  });

  it.skipIf(process.platform === 'win32')('warns of a link, and deletes nothing through one', async () => {
    const elsewhere = createFiles(NODE_FILES);
    const directory = createFiles(['node.json']);
    symlinkSync(join(elsewhere, 'log'), join(directory, 'log'));
    symlinkSync(elsewhere, join(directory, 'before-rejoin-1'));
    expect(await checkLinkedData(directory)).toEqual([expect.stringContaining(`is a link to ${elsewhere}/log,`)]);
    await rejoin(directory, 5);
    expect(listFiles(elsewhere)).toEqual(NODE_FILES.toSorted());
    expect(listFiles(directory).slice(0, 3)).toEqual([
      'before-rejoin-1',
      'before-rejoin-2/log',
      'before-rejoin-4/node.json',
    ]);
  });

  it('never prunes a copy with missing writes, and keeps three others beside it', async () => {
    const directory = createFiles(['node.json', 'before-rejoin-1/node.json', 'before-rejoin-1/missing-writes']);
    await rejoin(directory, 5);
    expect(listFiles(directory).filter((path) => path.endsWith('node.json'))).toEqual(
      [1, 4, 5, 6].map((number) => `before-rejoin-${number}/node.json`),
    );
  });

  it("passes over the operator's file or link in place of the directory for old data", async () => {
    const [elsewhere, directory] = [createFiles([]), createFiles(['node.json', 'before-rejoin-1'])];
    symlinkSync(elsewhere, join(directory, 'before-rejoin-2'), 'junction');
    await rejoin(directory);
    expect(listFiles(directory)).toEqual(['before-rejoin-1', 'before-rejoin-2', 'before-rejoin-3/node.json']);
  });

  it("builds nothing among the operator's files", async () => {
    const directory = createFiles(['prepared/mine']);
    await expect(createStaging(await NodeDisk.create(directory))).rejects.toThrow("has files that are not raft's");
    expect(listFiles(directory)).toEqual(['prepared/mine']);
  });

  it('is refused beforehand if the log is a mount point', async () => {
    const directory = createFiles([`my data/${SEGMENT}`]);
    const mountTable = join(directory, 'mounts');
    writeFileSync(mountTable, `/dev/sdb ${join(directory, 'my data/log').replaceAll(' ', '\\040')} ext4 rw 0 0\n`);
    await expect(checkLinkedData(join(directory, 'my data'), mountTable)).rejects.toThrow('log is a mount point');
    expect(await checkLinkedData(directory, mountTable)).toEqual([]);
  });

  it('that was killed before its marker is cleared by the next start', async () => {
    const directory = createFiles(['node.json', ...prefix('prepared', NODE_FILES)]);
    await finishReplacement(await NodeDisk.create(directory));
    expect(readdirSync(directory)).toEqual(['node.json']);
  });
});

it('a file system without directory syncs is named as the cause', () => {
  const error = createDiskError('sync the directory', '/vagrant', Object.assign(new Error(), { code: 'EINVAL' }));
  expect(error.message).toContain('The file system of /vagrant cannot sync directories');
  expect(requirePresent(error.suggestions[0], 'a suggestion')).toContain('local file system');
});
