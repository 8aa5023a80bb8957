import { join } from 'node:path';
import { expect, it } from 'vitest';
import { renderLogStats, renderSpaceReport } from '../../../../src/cli/log/stats-lines.ts';
import { computeLogStats } from '../../../../src/inspect/report/stats.ts';
import { createLogSource } from '../../../../src/inspect/source/create-source.ts';
import { measureStateFile } from '../../../../src/inspect/source/foreign/disk-usage.ts';
import { locateAnyLog } from '../../../../src/inspect/source/locate-any.ts';

const FIXTURES = join(import.meta.dirname, '../../../fixtures');

const statsIn = async (name: string) => await computeLogStats(await locateAnyLog(join(FIXTURES, name)));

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
    const space = await createLogSource(await locateAnyLog(join(FIXTURES, name))).measureDiskUsage();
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
  expect(await spaceOf('damaged-log/zero-tail.log')).toBeUndefined();
});

it('a backup shows its space, and what frees it', async () => {
  const space = await measureStateFile(join(FIXTURES, 'etcd/backup.db'));
  const etcdctl = 'etcdctl --endpoints=http://127.0.0.1:43030';
  expect(space && renderSpaceReport({ ...space, file: 'backup.db' })).toBe(
    [
      'space of backup.db',
      '  current keys     1.4 KiB',
      `  old revisions    2.6 KiB  ${etcdctl} snapshot save before-compact-36.db && ${etcdctl} compact --physical 36`,
      '  page overhead   20.0 KiB',
      `  free pages      12.0 KiB  ${etcdctl} defrag --cluster`,
    ].join('\n'),
  );
  expect(await measureStateFile(join(FIXTURES, 'raft-boltdb/consul.db'))).toBeUndefined();
});
