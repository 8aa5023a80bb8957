import { resolve } from 'node:path';
import { expect, it } from 'vitest';
import { throwIfDifferentClusters, throwIfDifferentPrograms } from '../../../src/inspect/log/cluster-id.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { fixturePath as nativeFixturePath } from '../../logfmt/logs.ts';

const locate = (names: readonly string[]) =>
  Promise.all(names.map((name) => locateAnyLog(resolve(import.meta.dirname, '../fixtures', name))));

it.each([
  ['etcd', 'Consul', ['etcd/kubernetes', 'raft-boltdb/consul.db']],
  ['Consul', 'Nomad', ['raft-boltdb/consul.db', 'raft-boltdb/server-1.db', 'raft-boltdb/nomad-jobs.db']],
  ['raft', 'hashicorp/raft', [nativeFixturePath('seed-log/mixed.log'), 'raft-boltdb/server-1.db']],
])('logs of %s and %s are not compared', async (one, other, names) => {
  await expect(throwIfDifferentPrograms(await locate(names))).rejects.toMatchObject({
    code: 'usage',
    message: expect.stringMatching(new RegExp(`is a log of ${one}, but .* is a log of ${other}\\.$`)),
  });
});

it('a log that does not show its program is compared with those that do', async () => {
  await throwIfDifferentPrograms(await locate(['raft-boltdb/consul.db', 'raft-boltdb/server-1.db']));
});

it('members of different clusters of etcd are not compared', async () => {
  await expect(throwIfDifferentClusters(await locate(['etcd/kubernetes', 'etcd/other']))).rejects.toMatchObject({
    code: 'configuration',
  });
});
