import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { raft } from '../../e2e/commands/in-process.ts';
import { jsonLines } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { unpackFixture } from '../support/fixtures.ts';

const WAL = gunzipSync(readFileSync(join(import.meta.dirname, '../../../examples/etcd/namespace-deleted.wal.gz')));

function undelete(...args: readonly string[]) {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, '0000000000000000-0000000000000000.wal'), WAL);
  return raft(['log', 'undelete', directory, ...args]);
}

const readObjects = (path: string) => parseAllDocuments(readFileSync(path, 'utf8')).map((each) => each.toJS());

it('lists what users deleted, and groups the objects of a namespace', async () => {
  expect((await undelete()).stdout).toMatch(
    /^deleted +what\n~.*:05 {2}deployment default\/api\n~.*:18 {2}namespace shop, with 21 objects\n$/,
  );
  const earlier = await undelete('--until', '2026-12-25T20:36:10Z', '--json');
  expect(jsonLines(earlier.stdout)).toMatchObject([{ key: '/registry/deployments/default/api', existsAgain: false }]);
});

it.each(['deployment/nothing', '--namespace=nothing'])('suggests an older and a newer source for %s', async (arg) => {
  const { code, stderr } = await undelete(arg);
  expect(code).toBe(3);
  expect(stderr).toContain('--backup FILE');
  expect(stderr).toContain('If this is a copy from before the deletion, copy the data again');
});

it('says that listing restores nothing, and what to add', async () => {
  const [all, one] = await Promise.all([undelete(), undelete('deployment/api')]);
  expect(all.stderr).toContain('name what you need and add --output FILE.');
  expect(one.stderr).toContain('Nothing was restored. To get a file that you can apply, add --output FILE.');
});

it('writes a namespace as it was before its deletion began, in an order that works', async () => {
  const path = join(temporaryDirectory(), 'shop.yaml');
  const { stdout } = await undelete('--namespace', 'shop', '--secrets', '--output', path);

  expect(
    readObjects(path)
      .map(({ kind }) => kind)
      .join(' '),
  ).toBe(
    'Namespace ServiceAccount Secret Secret Secret ConfigMap PersistentVolumeClaim Role RoleBinding NetworkPolicy ' +
      'Service LimitRange Widget HorizontalPodAutoscaler Ingress Deployment DaemonSet StatefulSet CronJob ' +
      'PodDisruptionBudget ResourceQuota',
  );
  expect(readFileSync(path, 'utf8')).not.toMatch(/ (?:uid|deletionTimestamp|clusterIP|managedFields):|bind-completed/);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(stdout).toContain('Left out: job shop/migrate.');
  expect(stdout).toMatch(/^Wrote 21 objects .*; 0 lost, 1 left out.\nWritten: secret \(3\),.*: pod \(10\)/s);
  expect(stdout).not.toMatch(/^Left out: .*(?:pod|replicaset) /m);
  expect(stdout).toMatch(/old tokens.*\n.*contents of volumes/);
  expect(stdout).toMatch(/kubectl patch pv pv-db .*\n {2}kubectl apply /);
});

it('writes Secrets only with --secrets, and adds the namespace that an object needs', async () => {
  const path = join(temporaryDirectory(), 'some.yaml');
  const { stdout } = await undelete('deploy/web', 'secrets/db', '--output', path, '--json');
  expect(jsonLines(stdout)).toMatchObject([
    { remarks: { needed: ['/registry/namespaces/shop'], 'needs-secrets': ['/registry/secrets/shop/db'] } },
  ]);
  expect(readObjects(path)).toMatchObject([{ kind: 'Namespace' }, { kind: 'Deployment', spec: { replicas: 5 } }]);
});

it('reports a name that matches nothing', async () => {
  const { code, stdout, stderr } = await undelete('deployment', 'api');
  expect([code, stdout]).toEqual([3, '']);
  expect(stderr).toMatch(/no deletion of api\.\n.*KIND\/NAME/);
});

it('explains only what applies', async () => {
  const { stdout } = await undelete('deployment/api', '--output', join(temporaryDirectory(), 'api.yaml'));
  expect(stdout).toContain('rollout history');
  expect(stdout).not.toMatch(/tokens|volumes|duplicate/);
  expect((await undelete()).stderr).toContain('~ marks an estimated time.');
});

it('never overwrites a file', async () => {
  const directory = temporaryDirectory();
  const path = join(directory, 'api.yaml');
  writeFileSync(path, 'mine');
  expect((await undelete('deployment/api', '--output', path)).code).toBe(73);
  expect([readdirSync(directory), readFileSync(path, 'utf8')]).toEqual([['api.yaml'], 'mine']);
});

it('lists objects that controllers create again if the user asks for their kind', async () => {
  expect((await undelete('replicasets')).stdout).toContain('replicaset default/api-');
});

it('prints a command for an overwritten value that only a backup from before a gap has', async () => {
  const cwd = temporaryDirectory();
  unpackFixture('etcd/purged-history.tar.br', cwd);
  const { code, stderr } = await raft(
    ['log', 'undelete', 'm1', '/app/services/ns-7/item-7', '--backup', 'backup-1.db'],
    { cwd },
  );
  const [, command = ''] = /raft (log state .*)/.exec(stderr) ?? [];
  expect(code).toBe(3);
  expect((await raft(command.split(' '), { cwd })).stdout).toBe('{"n":3594,"state":"gone","pad":""}');
});

it.each([
  ['--since=2100-01-01T00:00:00Z', 'First try without --since'],
  [import.meta.dirname, 'put --member before each path'],
])('points to the argument that selects nothing: %#', async (arg, advice) => {
  expect((await undelete(arg)).stderr).toContain(advice);
});
