import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { measureStateFile } from '../../../src/foreign/open/measure-state-file.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { computeLogStats } from '../../../src/inspect/tools/report/stats.ts';
import { concatBytes } from '../../../src/lib/bytes.ts';
import { sum } from '../../../src/lib/math.ts';
import { fixturePath as nativeFixturePath } from '../../logfmt/logs.ts';
import { renderLogStats, renderSpaceReport } from '../../support/piped.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { field, WalWriter } from '../support/etcd-wal.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures');

const statsIn = async (name: string) => await computeLogStats(await locateAnyLog(resolve(FIXTURES, name)));

it('of etcd, users, nodes and members are clients', async () => {
  const stats = await statsIn('etcd/kubernetes');
  expect(stats.clients.map(({ name, entries }) => [name, entries])).toEqual([
    ['via m1', 20],
    ['node-0', 6],
    ['node-1', 6],
    ['via m2', 12],
    ['via m3', 8],
    ['ann', 3],
    ['root', 1],
  ]);
  const leases = stats.prefixes.find(({ name }) => name === '/registry/leases/');
  expect(leases?.clients).toEqual([
    { name: 'node-0', entries: 6, bytes: 1872 },
    { name: 'node-1', entries: 6, bytes: 1872 },
  ]);
  const lease = '/registry/leases/kube-node-lease/node-0';
  expect(stats.keys[0]).toEqual({
    key: lease,
    entries: 6,
    bytes: 1872,
    firstValueBytes: 121,
    lastValueBytes: 122,
  });
  // Its third put only gave it another lease.
  expect(stats.growingKeys).toEqual([
    { key: 'config/b', entries: 3, bytes: 192, firstValueBytes: 3, lastValueBytes: 5 },
    stats.keys[0],
  ]);
  expect(stats).toMatchObject({ keyBytesMissedMax: 0, prefixClientBytesMissedMax: 0 });
  const lines = renderLogStats(stats);
  expect(lines).toMatch(/\n {2}\/registry\/leases\/ .* node-0 6, node-1 6\n/);
  expect(lines).toContain(`\n  ${lease}   6 writes    1.8 KiB  value 121 B -> 122 B\n`);
});

it('of etcd, the keys of a transaction share its bytes, and it counts once in each group', async () => {
  const put = (key: string, valueBytes: number) =>
    field(2, field(2, concatBytes([field(1, Buffer.from(key)), field(2, new Uint8Array(valueBytes))])));
  const transaction = field(6, concatBytes([put('large/a', 9_000), put('small/a', 1), put('small/b', 1)]));
  const path = join(temporaryDirectory(), '0000000000000000-0000000000000000.wal');
  writeFileSync(path, new WalWriter().begin().snapshot(0, 0).entry(1, 1, transaction).state(1, 1).file());
  const { bytes, operations, prefixes, keys } = await computeLogStats(await locateAnyLog(path));
  expect(operations).toEqual([{ name: 'put', entries: 1, bytes }]);
  expect(prefixes).toMatchObject([
    { name: 'large/', entries: 1, bytes: bytes - 16 },
    { name: 'small/', entries: 1, bytes: 16 },
  ]);
  expect(keys.map((key) => key.bytes)).toEqual([bytes - 16, 8, 8]);
});

it('of Consul, nodes are clients, and of Vault its mounts', async () => {
  const clientsOf = async (name: string) =>
    (await statsIn(name)).clients.map((client) => [client.name, client.entries]);
  expect(await clientsOf('raft-boltdb/consul-acl.db')).toEqual([
    ['', 16],
    ['c1', 2],
    ['web', 1],
  ]);
  expect(await clientsOf('vault/v1')).toEqual([
    ['', 37],
    ['logical/5c438585-140f-4d5a-a5e4-ef88f472773d/', 3],
    ['logical/8a0b9c96-ffed-32ab-e5bf-787c95ba7a63/', 3],
  ]);
});

it('the space is that of the log and of each part of the state beside it', async () => {
  const spaceOf = async (name: string) => {
    const space = await createLogSource(await locateAnyLog(resolve(FIXTURES, name))).measureDiskUsage();
    return space?.isExact === true ? Object.fromEntries(space.parts.map((part) => [part.name, part.bytes])) : undefined;
  };
  expect(await spaceOf('etcd/kubernetes')).toEqual({
    log: 16_384,
    currentKeys: 1459,
    oldRevisions: 2670,
    pageOverhead: 20_447,
    freePages: 12_288,
    unusedEnd: 4096,
  });
  expect(await spaceOf('vault/v1')).toEqual({
    log: 73_728,
    currentKeys: 10_943,
    pageOverhead: 25_921,
    freePages: 16_384,
    unusedEnd: 4096,
  });
  expect(await spaceOf('etcd/deposed')).toBeUndefined();
  expect(await spaceOf(nativeFixturePath('damaged-log/zero-tail.log'))).toBeUndefined();
});

it('a backup shows its space, and what frees it', async () => {
  const space = await measureStateFile(join(FIXTURES, 'etcd/backup.db'));
  const etcdctl = 'etcdctl --endpoints=http://127.0.0.1:43030';
  expect(space && renderSpaceReport({ file: 'backup.db', isExact: space.isExact, parts: space.parts })).toBe(
    [
      'disk usage of backup.db',
      '  current keys     1.4 KiB',
      '  old revisions    2.6 KiB',
      `    ${etcdctl} snapshot save before-compact-36.db && ${etcdctl} compact --physical 36`,
      '  page overhead   20.0 KiB',
      '  free pages      12.0 KiB',
      `    ${etcdctl} defrag --cluster`,
    ].join('\n'),
  );
  expect(await measureStateFile(join(FIXTURES, 'raft-boltdb/consul.db'))).toBeUndefined();
});

it('a database of etcd shows which resources, namespaces, keys and programs fill it', async () => {
  const file = join(temporaryDirectory(), 'backup.db');
  writeFileSync(file, brotliDecompressSync(readFileSync(join(FIXTURES, 'etcd/shop-backup.db.br'))));
  const space = await measureStateFile(file);
  const { prefixes = [], namespaces = [], programs = [] } = space?.contents ?? {};
  for (const groups of [prefixes, namespaces, programs])
    expect([sum(groups.map((each) => each.currentBytes)), sum(groups.map((each) => each.oldBytes))]).toEqual([
      301937, 494219,
    ]);
  expect(namespaces.map(({ name }) => name)).toEqual([
    'shop',
    '',
    'kube-system',
    'default',
    'kube-node-lease',
    'kube-public',
  ]);
  const text = space && renderSpaceReport(space);
  expect(text).toContain('resource or key prefix\n   32.7 KiB  100.9 KiB         59        17%  /registry/pods/\n');
  expect(text).toContain('key\n    3.8 KiB   84.5 KiB         24        11%  /registry/deployments/shop/web\n');
  expect(text).toContain('written by\n   58.3 KiB  256.1 KiB        232        40%  kube-controller-manager\n');
});

it('the prefixes of a database skip a leading slash, unless the user chooses a depth', async () => {
  const listPrefixes = async (depth?: number) => {
    const space = await measureStateFile(join(FIXTURES, 'etcd/lagging/m1/member/snap/db'), undefined, { depth });
    return space?.contents?.prefixes.map(({ name }) => name);
  };
  expect(await listPrefixes()).toEqual(['/app/', '/registry/secrets/', '/bin/']);
  expect(await listPrefixes(1)).toEqual(['/']);
});
