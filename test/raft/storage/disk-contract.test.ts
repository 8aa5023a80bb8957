import fs from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import type { Disk, DiskFile } from '../../../src/raft/storage/disk.ts';
import { NodeDisk } from '../../../src/raft/storage/node-disk.ts';
import { syncNodeFiles } from '../../../src/raft/storage/sync-files.ts';
import { FakeDisk } from '../../../src/testing/sim/world/disk.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { createRealDisk } from './directories.ts';

afterEach(() => {
  vi.restoreAllMocks();
});

async function create(disk: Disk, path: string): Promise<DiskFile> {
  return requirePresent(await disk.open(path, { create: true }), path);
}

const DISKS = [
  {
    name: 'the real disk',
    make: createRealDisk,
  },
  { name: 'the fake disk', make: async (): Promise<Disk> => new FakeDisk({ seed: 1 }).mount() },
];

describe.each(DISKS)('$name', ({ make }) => {
  it('says that a file is missing, and makes it only when asked', async () => {
    const disk = await make();
    expect(await disk.open('state', { create: false })).toBeUndefined();
    await (await create(disk, 'state')).close();
    expect(await disk.open('state', { create: false })).toBeDefined();
    expect(await disk.list('.')).toEqual(['state']);
  });

  it('gives back what was written, and less at the end of the file', async () => {
    const file = await create(await make(), 'data');
    await file.pwrite(0, encodeUtf8('hello world'));
    await file.pwrite(6, encodeUtf8('there'));
    await file.fdatasync();
    expect(await file.size()).toBe(11);
    expect(await file.pread(0, 11)).toEqual(encodeUtf8('hello there'));
    expect(await file.pread(6, 100)).toEqual(encodeUtf8('there'));
    expect(await file.pread(11, 5)).toEqual(new Uint8Array(0));
    expect(await file.pread(500, 5)).toEqual(new Uint8Array(0));
  });

  it('keeps what it was given when the caller changes its array afterwards', async () => {
    const file = await create(await make(), 'data');
    const bytes = encodeUtf8('before');
    await file.pwrite(0, bytes);
    bytes.fill(0);
    expect(await file.pread(0, 6)).toEqual(encodeUtf8('before'));
  });

  it('fills with zeros what lies between the old end and a write, and after a cut', async () => {
    const file = await create(await make(), 'data');
    await file.pwrite(0, encodeUtf8('abcdef'));
    await file.truncate(2);
    await file.truncate(4);
    expect(await file.pread(0, 10)).toEqual(Uint8Array.of(97, 98, 0, 0));
    await file.pwrite(6, encodeUtf8('z'));
    expect(await file.pread(0, 10)).toEqual(Uint8Array.of(97, 98, 0, 0, 0, 0, 122));
  });

  it('replaces a file by another in one step, while readers of the old one keep it', async ({ skip }) => {
    const disk = await make();
    skip(process.platform === 'win32' && disk instanceof NodeDisk, 'Windows cannot replace an open file');
    const old = await create(disk, 'state');
    await old.pwrite(0, encodeUtf8('old'));
    const fresh = await create(disk, 'state.new');
    await fresh.pwrite(0, encodeUtf8('new'));
    await disk.rename('state.new', 'state');
    await disk.fsyncDir('.');
    expect(await disk.list('.')).toEqual(['state']);
    expect(await (await create(disk, 'state')).pread(0, 3)).toEqual(encodeUtf8('new'));
    expect(await old.pread(0, 3)).toEqual(encodeUtf8('old'));
  });

  it('lists a directory in order, and a missing one as empty', async () => {
    const disk = await make();
    expect(await disk.list('log')).toEqual([]);
    await disk.mkdir('log');
    await disk.mkdir('log');
    for (const name of ['b', 'a', 'c']) await (await create(disk, `log/${name}`)).close();
    await disk.unlink('log/c');
    await disk.fsyncDir('log');
    expect(await disk.list('log')).toEqual(['a', 'b']);
  });

  it('fails with a sentence where a name is missing', async () => {
    const disk = await make();
    await expect(disk.unlink('nothing')).rejects.toMatchObject({ code: 'disk-failed' });
    await expect(disk.rename('nothing', 'something')).rejects.toMatchObject({ code: 'disk-failed' });
    await expect(disk.fsyncDir('nothing')).rejects.toMatchObject({ code: 'disk-failed' });
    await expect(disk.open('nothing/file', { create: true })).rejects.toMatchObject({ code: 'disk-failed' });
  });

  it.each(['../escape', '/etc/passwd', 'log/../../escape', '', 'log//x', 'a\0b'])(
    'refuses the path %j, which leaves the root or is none',
    async (path) => {
      const disk = await make();
      await expect(disk.open(path, { create: false })).rejects.toThrow('Not a path below the root');
      await expect(disk.unlink(path)).rejects.toThrow('Not a path below the root');
      await expect(disk.list(path)).rejects.toThrow('Not a path below the root');
    },
  );

  it('moves a directory into another, and removes both', async () => {
    const disk = await make();
    for (const name of ['log', 'old copy']) await disk.mkdir(name);
    await (await create(disk, 'log/first')).close();
    await disk.move('log', 'old copy/log');
    expect([await disk.list('.'), await disk.list('old copy/log')]).toEqual([['old copy'], ['first']]);
    for (const name of ['old copy', 'missing']) await disk.removeTree(name);
    expect(await disk.list('.')).toEqual([]);
  });

  it('refuses a rename into another directory', async () => {
    const disk = await make();
    await disk.mkdir('log');
    await (await create(disk, 'state')).close();
    await expect(disk.rename('state', 'log/state')).rejects.toThrow('leaves its directory');
  });

  it('refuses to use a file that was closed', async () => {
    const file = await create(await make(), 'data');
    await file.close();
    await file.close();
    await expect(file.pread(0, 1)).rejects.toThrow('is closed');
  });
});

describe('the real disk', () => {
  it('makes its root, and can be opened again', async () => {
    const root = join(temporaryDirectory(), 'cluster', 'node1');
    await (await create(await NodeDisk.create(root), 'state')).close();
    expect(await (await NodeDisk.create(root)).list('.')).toEqual(['state']);
  });

  it('asks the system for each sync', async () => {
    const disk = await createRealDisk();
    const file = await create(disk, 'data');
    const fdatasync = vi.spyOn(fs, 'fdatasync');
    const fsync = vi.spyOn(fs, 'fsync');
    await file.fdatasync();
    expect(fdatasync).toHaveBeenCalledTimes(1);
    expect(fsync).toHaveBeenCalledTimes(0);
    await disk.fsyncDir('.');
    expect(fsync).toHaveBeenCalledTimes(1);
  });

  // Other systems write and then flush: see `getDurableWriteFlags`.
  it.runIf(process.platform === 'linux')('writes durably through a descriptor that returns only then', async () => {
    const disk = await createRealDisk();
    const file = await create(disk, 'data');
    const open = vi.spyOn(fs, 'open');
    const write = vi.spyOn(fs, 'write');
    await file.pwriteDurably(2, encodeUtf8('durable'));
    const flags = Number(open.mock.calls[0]?.[1]);
    expect(flags & fs.constants.O_DSYNC).toBe(fs.constants.O_DSYNC);
    expect(write).toHaveBeenCalledTimes(1);
    expect(Buffer.from(await file.pread(0, 100)).toString()).toBe('\0\0durable');
    await file.close();
  });

  it('syncs the directories above its root, except one that it may not open', async () => {
    const parent = fs.realpathSync(temporaryDirectory());
    const synced: number[] = [];
    vi.spyOn(fs, 'fsync').mockImplementation((fd, done) => {
      synced.push(fs.fstatSync(fd).ino);
      done(null);
    });
    const disk = await NodeDisk.create(join(parent, 'cluster', 'node1'));
    const parents = expect.arrayContaining([parent, join(parent, 'cluster')].map((path) => fs.statSync(path).ino));
    expect(synced.splice(0)).toEqual(parents);
    await syncNodeFiles(disk);
    expect(synced).toEqual(parents);

    const failOpen = (code: string) =>
      vi.spyOn(fs, 'open').mockImplementation(() => {
        throw Object.assign(new Error(code), { code });
      });
    failOpen('EACCES');
    await disk.fsyncParents();
    failOpen('EIO');
    await expect(disk.fsyncParents()).rejects.toMatchObject({ code: 'disk-failed' });
  });

  it('waits with closing for the reads that are under way', async () => {
    const file = await create(await createRealDisk(), 'data');
    await file.pwrite(0, new Uint8Array(1024 * 1024).fill(7));
    const reads = Array.from({ length: 20 }, () => file.pread(0, 1024 * 1024));
    await file.close();
    for (const bytes of await Promise.all(reads)) expect(bytes.every((byte) => byte === 7)).toBe(true);
  });

  it.runIf(process.platform !== 'win32')('continues a write that the system took only in part', async () => {
    const file = await create(await createRealDisk(), 'data');
    const write = fs.write.bind(fs);
    const sizes: number[] = [];
    const short = (fd: number, bytes: Uint8Array, from: number, length: number, at: number, done: () => void) => {
      sizes.push(length);
      write(fd, bytes, from, Math.min(length, 4), at, done);
    };
    vi.spyOn(fs, 'write').mockImplementation(short as typeof fs.write);
    await file.pwrite(0, encodeUtf8('hello world'));
    expect(sizes).toEqual([11, 7, 3]);
    expect(await file.pread(0, 11)).toEqual(encodeUtf8('hello world'));
  });

  it.runIf(fs.existsSync('/dev/full'))('calls a device without space disk-full', async () => {
    const root = temporaryDirectory();
    fs.symlinkSync('/dev/full', join(root, 'data'));
    const file = await create(await NodeDisk.create(root), 'data');
    await expect(file.pwrite(0, encodeUtf8('x'))).rejects.toMatchObject({
      code: 'disk-full',
      message: expect.stringContaining(join(root, 'data')),
    });
  });

  it.runIf(process.platform === 'linux')('calls every other failure disk-failed, and says what to do', async () => {
    const root = temporaryDirectory();
    // A device cannot be synced.
    fs.symlinkSync('/dev/null', join(root, 'data'));
    const file = await create(await NodeDisk.create(root), 'data');
    const error = await file.fdatasync().catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ code: 'disk-failed', message: expect.stringContaining('EINVAL') });
    expect(error).toHaveProperty('suggestions', expect.arrayContaining([expect.stringContaining('dmesg')]));
  });
});

it('the syncs of a start overlap', async () => {
  const files = new Map(
    Array.from({ length: 20 }, (_, n) => [`log/${String(n + 1).padStart(20, '0')}.log`, encodeUtf8('')]),
  );
  const waiting: (() => void)[] = [];
  const waitForAll = () =>
    new Promise<void>((resolve) => {
      if (waiting.push(resolve) === files.size) for (const release of waiting) release();
    });
  const fake = new FakeDisk({
    seed: 1,
    files,
    complete: ({ kind }) => (kind === 'fdatasync' ? waitForAll() : undefined),
  });
  await syncNodeFiles(fake.mount());
  expect(waiting).toHaveLength(files.size);
});
