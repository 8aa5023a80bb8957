import { copyFile, mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodeCommitHint } from '../../../src/logfmt/records.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { fixturePath, plainLog } from '../../logfmt/logs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft, startRaft } from './runner.ts';

const MIXED = fixturePath('seed-log/mixed.log');
const DAMAGED = fixturePath('damaged-log/two-bitflips.log');

/** Writes a log of `puts` entries, with a bit of one of them flipped, and gives its path and its bytes. */
async function damagedLog(puts: number, damagedIndex: number) {
  const entries = entriesOf(Array.from({ length: puts }, (_, i) => [1, `put key-${i} value`] as const));
  const bytes = encodeFrames(entries);
  bytes[encodeFrames(entries.slice(0, damagedIndex)).length - 1] = 0xff;
  const path = join(temporaryDirectory(), 'x.log');
  await writeFile(path, bytes);
  return { path, bytes, before: encodeFrames(entries.slice(0, damagedIndex - 1)) };
}

describe('a file that is no log', () => {
  it.each([['stats'], ['state'], ['diff', MIXED]])('is refused by raft log %s', async (command, ...more) => {
    const file = fixturePath('damaged-log/not-a-log.log');
    const { code, stdout, stderr } = await raft(['log', command, file, ...more]);

    expect({ code, stdout }).toEqual({ code: 65, stdout: '' });
    expect(stderr).toContain(`${file} is not a Raft log`);
  });
});

describe('raft log verify', () => {
  it('says that a file holds no entries, on which a node starts all the same', async () => {
    const file = join(temporaryDirectory(), 'zeros.log');
    await writeFile(file, Buffer.alloc(512));

    const { code, stdout } = await raft(['log', 'verify', file]);

    expect(code).toBe(0);
    expect(stdout).toContain(`${file}: ok, no entries in 512 bytes\n`);
  });

  it('ends with 65 if the log of a data directory is gone, and if it begins too late', async () => {
    const path = temporaryDirectory();
    await mkdir(join(path, 'log'));
    expect((await raft(['log', 'verify', path])).code).toBe(66);

    await writeFile(join(path, 'commit'), encodeCommitHint(logIndex(3)));
    const gone = await raft(['log', 'verify', path]);
    expect(gone.code).toBe(65);
    expect(gone.stderr).toMatch(/All segments .* are gone, but entries up to 3 are known to be committed/);

    await writeFile(join(path, 'log/00000000000000000003.log'), encodeFrames(plainLog(4, 100).slice(2)));
    const late = await raft(['log', 'verify', path]);
    expect(late.code).toBe(65);
    expect(late.stdout).toContain('index-gap at offset 0, 0 bytes: index 3 follows 0: 1 to 2 are missing');
    expect(late.stdout).toContain(`\nraft log repair ${path}\n`);
  });

  it('names the missing node if it is given a cluster that has never run', async () => {
    const cwd = temporaryDirectory();
    await createCluster(join(cwd, 'raft-data'), { machine: 'kv', ports: [7600, 7601, 7602] });

    const { code, stderr } = await raft(['log', 'verify', 'raft-data'], { cwd });

    expect(code).toBe(66);
    expect(stderr).toContain('raft-data/node1 does not exist.');
  });

  it('reads a log whose lock cannot be read, and leaves the writer unknown', async () => {
    const path = temporaryDirectory();
    await mkdir(join(path, 'log'));
    await copyFile(fixturePath('damaged-log/torn-tail.log'), join(path, 'log', '00000000000000000001.log'));
    // A file that this user may not read would do as well, but root may read every file.
    await mkdir(join(path, 'lock'));

    const { code, stdout, stderr } = await raft(['log', 'verify', path, '--json']);

    expect(code).toBe(0);
    expect(stderr).toMatch(/^Cannot tell whether a node is writing to .*\. Cannot read .*lock: /);
    expect(stdout).toContain('torn-tail');
  });
});

describe('raft log diff', () => {
  it('ends with 3 if nothing was compared, and with 65 if that is for damage, or if Raft cannot bring it about', async () => {
    const directory = temporaryDirectory();
    const entries = plainLog(6, 100);
    // A segment that is named by its path does not end where a later one stands beside it.
    const early = '00000000000000000001.log';
    const logs = {
      [early]: encodeFrames(entries.slice(0, 3)),
      '00000000000000000004.log': encodeFrames(entries.slice(3)),
      late: encodeFrames(entries.slice(3)),
      damaged: encodeFrames(entries.slice(2)).fill(0xff, 40, 50),
      one: encodeFrames(entriesOf([[1, 'one']])),
      two: encodeFrames(entriesOf([[1, 'two']])),
    };
    for (const [name, bytes] of Object.entries(logs)) await writeFile(join(directory, name), bytes);
    const diff = (...names: readonly string[]) => raft(['log', 'diff', ...names], { cwd: directory });

    const apart = await diff(early, 'late');
    const hidden = await diff(early, 'damaged');
    const conflict = await diff('one', 'two', '--json');

    expect([apart.code, hidden.code, conflict.code]).toEqual([3, 65, 65]);
    expect(apart.stdout).toContain('so nothing was compared');
    expect(JSON.parse(conflict.stdout)).toMatchObject({ conflicts: 1 });
  });
});

describe('raft log repair', () => {
  it('says that there is no room, leaves the log as it is, and comes to its end once there is room', async () => {
    const directory = temporaryDirectory();
    const path = join(directory, 'x.log');
    await copyFile(DAMAGED, path);
    const repair = ['log', 'repair', path, '--from', MIXED, '--apply'];
    // No file may get longer than eight blocks of the shell's, which are less than the log.
    const { code, stderr } = await raft(repair, { fileBlocksMax: 8 });

    expect(code).toBe(1);
    expect(stderr).toContain('failed: file too large');
    expect(stderr).toContain('  Free as much space as the log takes');
    expect(await readdir(directory)).toEqual(['x.log']);
    expect((await readFile(path)).equals(await readFile(DAMAGED))).toBe(true);
    expect((await raft(repair)).code).toBe(0);
  });

  it('sums up what it would lose, and says of a bare file that no node may have it then', async () => {
    const { path } = await damagedLog(9, 3);

    const { code, stdout } = await raft(['log', 'repair', path]);

    expect(code).toBe(0);
    expect(stdout).toContain('do not copy the repaired file into a data directory');
    expect(stdout).toMatch(/\ntotal: 6 entries, index 4 to 9; 1 damaged range\n$/);
    expect(stdout).toContain('\nwhat would be lost:\n');
    expect((await raft(['log', 'repair', path, '--apply'])).stdout).toContain('\nthis will be lost:\n');
  });

  it('comes to its end if its reader goes away', async () => {
    // More lines than a pipe holds are lost.
    const { path, bytes, before } = await damagedLog(5000, 2);

    const { child, ended } = startRaft(['log', 'repair', path, '--apply']);
    child.stdout?.once('data', () => child.stdout?.destroy());

    expect(await ended).toMatchObject({ code: 0, stderr: '' });
    expect(await readFile(path)).toEqual(Buffer.from(before));
    expect((await readFile(`${path}.damaged-1`)).equals(bytes)).toBe(true);
  });

  it('takes nothing from the log itself', async () => {
    const { code, stderr } = await raft(['log', 'repair', DAMAGED, '--from', DAMAGED]);

    expect([code, stderr]).toEqual([2, expect.stringContaining('must be the log of another node')]);
  });
});

describe('raft log state', () => {
  it('says how many of the keys begin as asked, and ends with 65 behind damage', async () => {
    const { path } = await damagedLog(4, 3);

    const none = await raft(['log', 'state', path, '--at', '2', '--prefix', 'nope']);
    const behind = await raft(['log', 'state', path]);

    expect(none).toMatchObject({
      code: 0,
      stdout: '0 of 2 keys start with "nope" as of index 2 (term 1).\n',
    });
    expect(behind).toMatchObject({ code: 65, stderr: expect.stringContaining('raft log repair') });
  });
});
