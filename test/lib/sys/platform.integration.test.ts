import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { createServerFiles } from '../../../src/inspect/log/foreign/server-files.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { writeFileAtomic } from '../../../src/lib/sys/atomic-write.ts';
import { formatZonedTime } from '../../../src/lib/sys/format-time.ts';
import { PS_SOURCE } from '../../../src/lib/sys/platform/processes.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { addToClusterFile } from '../../../src/operate/local/node-list.ts';
import { NodeDisk } from '../../../src/raft/storage/node-disk.ts';
import { stubPlatform } from '../../support/other-platform.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

afterEach(() => {
  vi.restoreAllMocks();
  syncBuiltinESMExports();
  vi.unstubAllEnvs();
});

const createError = (code: string) => Object.assign(new Error(code), { code });

function failFsync(code: string): void {
  vi.spyOn(fs, 'fsync').mockImplementation((_, done) => done(createError(code)));
}

it.each(['darwin', 'win32'] as const)('a durable write on %s depends on a flush after it', async (platform) => {
  stubPlatform(platform);
  const root = temporaryDirectory();
  const file = requirePresent(await (await NodeDisk.create(root)).open('log', { create: true }), 'log');
  let flushed = '';
  vi.spyOn(fs, 'fdatasync').mockImplementation((_, done) => {
    flushed = fs.readFileSync(join(root, 'log'), 'utf8');
    done(createError('EIO'));
  });
  const write = file.pwriteDurably(0, Buffer.from('entry')).finally(() => file.close());
  await expect(write).rejects.toMatchObject({ code: 'disk-failed' });
  expect(flushed).toBe('entry');
});

describe('on Windows', () => {
  /** Lets a directory be opened for writing, and refuses to flush any other handle. Returns the flushed paths. */
  function simulateDirectoryHandles(): readonly string[] {
    stubPlatform('win32');
    const flushed: string[] = [];
    const writable = new Map<number, string>();
    vi.spyOn(fs, 'open').mockImplementation(((path: string, flags: string, done: (error: null, fd: number) => void) => {
      const fd = fs.openSync(path, 'r');
      if (flags === 'r+') writable.set(fd, path);
      done(null, fd);
    }) as typeof fs.open);
    vi.spyOn(fs, 'fsync').mockImplementation((fd, done) => {
      const path = writable.get(fd);
      if (path !== undefined) flushed.push(path);
      done(writable.delete(fd) || fs.fstatSync(fd).isFile() ? null : createError('EPERM'));
    });
    return flushed;
  }

  it('new names are flushed through a writable handle of their directory', async () => {
    const root = temporaryDirectory();
    const flushed = simulateDirectoryHandles();
    await NodeDisk.create(join(root, 'data'));
    await writeFileAtomic(join(root, 'data/file'), ['text']);
    expect(flushed.filter((path) => String(path).startsWith(root))).toEqual([root, join(root, 'data')]);
  });

  it('a directory flush may be refused, but must not fail', async () => {
    const disk = await NodeDisk.create(temporaryDirectory());
    simulateDirectoryHandles();
    failFsync('EPERM');
    await disk.fsyncDir('.');
    failFsync('EIO');
    await expect(disk.fsyncDir('.')).rejects.toMatchObject({ code: 'disk-failed' });
  });

  it('a file is replaced once its reader has closed it', async () => {
    stubPlatform('win32');
    const root = temporaryDirectory();
    fs.writeFileSync(join(root, 'state.new'), '');
    vi.spyOn(fs, 'rename').mockImplementationOnce((_from, _to, done) => done(createError('EPERM')));
    await (await NodeDisk.create(root)).rename('state.new', 'state');
    expect(fs.readdirSync(root)).toEqual(['state']);
  });

  it("the parsers of other systems' logs get paths with slashes", () => {
    stubPlatform('win32');
    expect(createServerFiles('data\\member\\wal')).toMatchObject({
      directory: 'data/member/wal',
      absoluteDirectory: expect.stringMatching(/\/data\/member\/wal$/),
    });
  });

  it('local times need no zone files', () => {
    stubPlatform('win32');
    vi.stubEnv('TZDIR', temporaryDirectory()).stubEnv('TZ', 'Africa/Nairobi');
    expect(formatZonedTime(Date.UTC(2026, 0, 1))).toBe('2026-01-01 03:00:00 +03:00');
  });
});

it('outside Windows, a refused directory flush is reported as it is', async () => {
  stubPlatform('darwin');
  const root = temporaryDirectory();
  failFsync('EPERM');
  await expect(NodeDisk.create(join(root, 'data'))).rejects.toMatchObject({ code: 'not-permitted' });
  await expect(createCluster(root, { machine: 'kv', ports: [1] })).rejects.toMatchObject({ code: 'not-permitted' });
});

it.each(['kill -9 $$', 'echo denied >&2'])('a ps that fails (%s) does not make a process count as exited', (script) => {
  const directory = temporaryDirectory();
  fs.writeFileSync(join(directory, 'ps'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  vi.stubEnv('PATH', directory);
  expect(() => PS_SOURCE.find(process.pid)).toThrow(/Cannot tell/);
});

it("a new node cannot take another's directory on a file system that ignores case", async () => {
  const cluster = await createCluster(temporaryDirectory(), { machine: 'kv', ports: [1] });
  fs.mkdirSync(join(cluster.dir, 'node1'));
  const { existsSync } = fs;
  vi.spyOn(fs, 'existsSync').mockImplementation((path) => existsSync(String(path).replace(/Node1$/, 'node1')));
  syncBuiltinESMExports();
  await expect(addToClusterFile(cluster, { name: 'Node1', joins: 'voter' })).rejects.toThrow(/already contains Node1/);
});
