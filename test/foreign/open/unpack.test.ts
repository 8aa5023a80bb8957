import { createHash } from 'node:crypto';
import fs, { readFileSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { constants, gunzipSync, gzipSync, zstdCompressSync } from 'node:zlib';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { checkStateFile, readStateFileKeys } from '../../../src/foreign/open/state-file.ts';
import { unpackFile } from '../../../src/inspect/open/unpack.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

const read = (name: string) => readFileSync(fixturePath(name));
const [ETCD, ZIP, NOMAD] = [read('etcd/backup.db'), read('etcd/backup.db.zip'), read('backups/nomad.snap')];
/** With a checksum, as the zstd program writes it. */
const zstd = (bytes: Uint8Array) => zstdCompressSync(bytes, { params: { [constants.ZSTD_c_checksumFlag]: 1 } });
const SKIPPABLE_FRAME = Buffer.from('502a4d180400000000000000', 'hex');
/** Longer than one read. */
const ZEROS = Buffer.alloc(200_000);

function save(bytes: Uint8Array): string {
  const path = join(temporaryDirectory(), 'backup');
  writeFileSync(path, bytes);
  return path;
}

function flipByte(bytes: Buffer, offset: number): Buffer {
  const copy = Buffer.from(bytes);
  copy.writeUInt8(copy.readUInt8(offset) ^ 0x11, offset);
  return copy;
}

describe('unpacking', () => {
  it.each([
    ['a plain backup', ETCD, ETCD, []],
    ['gzip', gzipSync(ETCD), ETCD, ['gzip -dc']],
    ['zstd', zstd(ETCD), ETCD, ['zstd -dc']],
    [
      'the frames of pzstd',
      Buffer.concat([ETCD.subarray(0, 5_000), ETCD.subarray(5_000)].flatMap((part) => [SKIPPABLE_FRAME, zstd(part)])),
      ETCD,
      ['zstd -dc'],
    ],
    ['zstd that ends with a skippable frame', Buffer.concat([zstd(ETCD), SKIPPABLE_FRAME]), ETCD, ['zstd -dc']],
    ['two gzip members, padded with zeros', Buffer.concat([gzipSync(''), gzipSync(ETCD), ZEROS]), ETCD, ['gzip -dc']],
    ['a backup of Nomad in zstd', zstd(NOMAD), NOMAD, ['zstd -dc']],
    ['zip', ZIP, ETCD, ['unzip -p']],
    ['a gzipped zip', gzipSync(ZIP), ETCD, ['gzip -dc', 'funzip']],
    ['a backup of Nomad', NOMAD, NOMAD, []],
    ['a backup of Nomad that was compressed again', gzipSync(NOMAD), NOMAD, ['gzip -dc']],
  ])('gives what a restore needs from %s', async (_, packed, content, commands) => {
    const file = await unpackFile(save(packed), 'NAME');
    expect(file.commands).toEqual(commands);
    expect(readFileSync(file.path).equals(content)).toBe(true);
  });

  it.each([
    ['a cut gzip', gzipSync(ETCD).subarray(0, 2_000)],
    ['a cut zstd', zstd(ETCD).subarray(0, -100)],
    ['a zstd with a wrong byte', flipByte(zstd(ETCD), 500)],
    ['a zstd whose second frame has a wrong start', Buffer.concat([zstd(ETCD), flipByte(zstd(ETCD), 1)])],
    ['a zstd that is cut in the start of a frame', Buffer.concat([zstd(ETCD), zstd(ETCD).subarray(0, 2)])],
    ['a zstd whose second frame is zeroed', Buffer.concat([zstd(ETCD), ZEROS])],
    ['a gzip whose second member has a zeroed start', Buffer.concat([gzipSync(ETCD), gzipSync(ETCD).fill(0, 0, 4)])],
    ['a gzip with garbage after many zeros', Buffer.concat([gzipSync(ETCD), ZEROS, Buffer.from('garbage')])],
    ['a cut zip', ZIP.subarray(0, 2_000)],
    ['a gzip with a wrong byte', flipByte(gzipSync(ETCD), 1_000)],
    ['a zip with a wrong byte', flipByte(ZIP, 1_000)],
    ['a zip with a wrong checksum', flipByte(ZIP, ZIP.indexOf('PK\x01\x02') + 16)],
  ])('reports %s as damaged', async (_, packed) => {
    await expect(unpackFile(save(packed), 'NAME')).rejects.toMatchObject({ code: 'damaged' });
  });

  it.each([
    ['encrypted', Buffer.from('age-encryption.org/v1\n')],
    ['a decompressed backup of Consul, Nomad or Vault', gunzipSync(NOMAD)],
    ['a tar archive', gzipSync(flipByte(gunzipSync(NOMAD), 0))],
  ])('names a file that is %s', async (description, bytes) => {
    await expect(unpackFile(save(bytes), 'NAME')).rejects.toMatchObject({
      code: 'unsupported',
      message: expect.stringContaining(`NAME is ${description}.`),
    });
  });

  it('does not call a file from zstd --long=31 damaged', async () => {
    await expect(unpackFile(save(Buffer.from('28b52ffd04a8010000', 'hex')), 'NAME')).rejects.toMatchObject({
      code: 'unsupported',
      suggestions: ['Unpack it first: zstd -d --long=31 NAME'],
    });
  });
});

describe('a large archive', () => {
  const MIB = 2 ** 20;
  const LOG = Buffer.from(
    encodeFrames(
      entriesOf([
        [1, 'put a 1'],
        [1, 'put b 2'],
        [1, 'put c 3'],
      ]),
    ),
  );
  const PADDING: readonly Buffer[] = Array(20).fill(gzipSync(Buffer.alloc(MIB)));
  const pack = (start: Uint8Array) => Buffer.concat([gzipSync(start), ...PADDING]);

  function setFreeBytes(getBytes: () => number): void {
    const stats = fs.statfsSync('.');
    const spy = vi
      .spyOn(fs, 'statfsSync')
      .mockImplementation(() => ({ ...stats, bsize: 1, frsize: 1, bavail: getBytes() }));
    syncBuiltinESMExports();
    onTestFinished(() => {
      spy.mockRestore();
      syncBuiltinESMExports();
    });
  }

  it.each([
    ['text', 'damaged', () => pack(Buffer.from('text'))],
    ['a large gzip of text', 'damaged', () => gzipSync(gzipSync(Buffer.alloc(17 * MIB, 'a'), { level: 0 }))],
    [
      'a large zstd of noise',
      'damaged',
      () => gzipSync(zstd(createHash('shake128', { outputLength: 17 * MIB }).digest()), { level: 0 }),
    ],
    ['tar', 'unsupported', () => pack(flipByte(gunzipSync(NOMAD), 0))],
  ])('of %s is refused before it takes any disk space', async (_, code, create) => {
    setFreeBytes(() => 0);
    await expect(unpackFile(save(create()), 'NAME')).rejects.toMatchObject({ code });
  });

  it.each([
    ['a database', ETCD],
    ['a database without its meta pages', Buffer.from(ETCD).fill(0, 0, 8_192)],
    ['a log whose first header is lost', Buffer.from(LOG).fill(0xff, 0, 24)],
  ])('of %s is unpacked', async (_, start) => {
    const { path } = await unpackFile(save(pack(start)), 'NAME');
    expect(readFileSync(path).equals(gunzipSync(pack(start)))).toBe(true);
  });

  it('with a valid start stops short of the free space', async () => {
    const shrinking = [100 * MIB, 100 * MIB];
    setFreeBytes(() => shrinking.shift() ?? 20 * MIB);
    await expect(unpackFile(save(pack(ETCD)), 'NAME')).rejects.toMatchObject({ code: 'disk-full' });
  });
});

describe('a file beside the log of a server', () => {
  const catalog = read('vault/v2/raft/wal/wal-meta.db');

  it('is not called damaged only because it is no log', async () => {
    await expect(checkStateFile(save(catalog), 'NAME')).rejects.toMatchObject({
      code: 'unsupported',
      message: expect.stringContaining('Its buckets: stable, wal-meta.'),
    });
  });

  it('is damaged if its pages are', async () => {
    const check = await checkStateFile(save(Buffer.from(catalog).fill(0, 8_192)), 'NAME');
    expect(check?.report.ok).toBe(false);
  });

  it.each(['', '/state.bin'])('is checked as a snapshot: SNAPSHOT%s', async (file) => {
    const path = fixturePath(`consul/raft/snapshots/2-40-1798119119572${file}`);
    expect(await readStateFileKeys(path, () => true)).toMatchObject({ index: 40n, term: 2n });
    const check = await checkStateFile(path, 'NAME');
    expect(check?.report).toMatchObject({ ok: true, metadata: { index: 40n } });
  });
});
