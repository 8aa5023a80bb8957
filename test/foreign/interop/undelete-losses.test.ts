import { join } from 'node:path';
import { expect, it, type TestContext } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { jsonLines } from '../../e2e/commands/runner.ts';
import { type Etcd, startEtcd } from '../../interop/etcd.ts';
import { findCommands, runScript } from '../../interop/etcd-shell.ts';
import { startControlPlane } from '../../interop/kube.ts';
import { eventually } from '../../support/eventually.ts';
import { requireProgram } from '../../support/programs.ts';
import { encodeBase64, put, readHeader, readKeys } from './etcd-data.ts';

const undelete = ({ cwd }: Etcd, args = '') => raft(`log undelete data ${args}`.trim().split(' '), { cwd });
const readJson = async (etcd: Etcd, args: string) => jsonLines((await undelete(etcd, `${args} --json`)).stdout);

/** A restore stands in for a purged log: no entry has the keys that exist now. */
async function purgeLog(etcd: Etcd): Promise<void> {
  await etcd.runClient('etcdctl snapshot save old.db');
  await etcd.stop();
  const member = `--name m1 --initial-cluster m1=${etcd.peerUrl} --initial-advertise-peer-urls ${etcd.peerUrl}`;
  await etcd.runClient(`rm -r data; etcdutl snapshot restore old.db --data-dir data ${member}`);
  await etcd.start();
}

/** A defragmentation stands in for reused pages. */
async function compactAndStop(etcd: Etcd): Promise<void> {
  await etcd.call('kv/compaction', { revision: (await readHeader(etcd)).revision, physical: true });
  await etcd.call('maintenance/defragment');
  await etcd.stop();
}

async function startWithOldKeys(context: TestContext, keys: readonly string[]): Promise<Etcd> {
  const etcd = await startEtcd(context);
  for (const key of keys) await put(etcd, key, 'old');
  await purgeLog(etcd);
  await put(etcd, 'before', '');
  return etcd;
}

it('shows each request whose keys are unknown, under the selections that overlap it', async (context) => {
  const etcd = await startWithOldKeys(context, ['a/1', 'b/1', 'c/1', 'd', 'e', 'z/1', '/registry/secrets/shop/db']);
  const range = (key: string, end = '') => ({
    requestDeleteRange: { key: encodeBase64(key), range_end: encodeBase64(end) },
  });
  const isOld = (key: string) => [{ key: encodeBase64(key), target: 'VALUE', value: encodeBase64('old') }];
  await put(etcd, 'b/2', 'new');
  await etcd.runClient(
    `etcdctl del --prefix a/; etcdctl del --prefix a/; etcdctl del --prefix b/; etcdctl del e
    etcdctl del --prefix /registry/secrets/shop/; etcdctl del --prefix /registry/events/; etcdctl del --from-key y`,
  );
  await putObject(etcd, 'secrets/blog/found', 'Secret');
  await remove(etcd, ['secrets/blog/found']);
  await etcd.call('kv/txn', { compare: isOld('c/1'), success: [range('c/', 'c/5')] });
  await etcd.call('kv/txn', { compare: isOld('d'), success: [range('d')] });
  await put(etcd, 'after', '');
  await compactAndStop(etcd);

  const rows = {
    a: 'request to delete prefix a/, keys may be incomplete',
    b: 'request to delete prefix b/, keys may be incomplete',
    secrets: 'request to delete prefix /registry/secrets/shop/, keys may be incomplete',
    y: 'request to delete keys from y on, keys may be incomplete',
    c: 'conditional request to delete keys from c/ up to c/5, keys may be incomplete',
    d: 'conditional request to delete d, outcome unknown',
  };
  const cases: [args: string, code: number, rows: string[]][] = [
    ['', 0, Object.values(rows)],
    ['--prefix a', 3, [rows.a]],
    ['--prefix a/1 -o none.txn', 3, [rows.a]],
    ['z/1', 3, [rows.y]],
    ['--prefix c/', 3, [rows.c]],
    ['d', 3, [rows.d]],
    ['-n shop', 3, [rows.secrets]],
    ['secret/db', 3, [rows.secrets]],
    ['--prefix a --since 1h', 3, [rows.a]],
    ['--prefix a --until 2000-01-01T00:00:00Z', 3, []],
    ['secret/found', 0, []],
    ['secret/found secrets', 0, [rows.secrets]],
    ['-n other', 3, []],
    ['cm/db', 3, []],
    ['--prefix c/6', 3, []],
  ];
  for (const [args, code, expected] of cases) {
    const result = await undelete(etcd, args);
    expect([args, result.code, result.stdout.match(/(?:conditional )?request to .*/g) ?? []]).toEqual([
      args,
      code,
      expected,
    ]);
    expect(/no (?:such )?deletion/.test(result.stderr), args).toBe(code === 3 && expected.length === 0);
  }
  expect((await undelete(etcd, '--prefix b/ -o b.txn')).stdout).toMatch(
    /^Wrote 1 key to b.txn; an unknown number may be lost.\n.*prefix b\//,
  );
  expect((await undelete(etcd, 'e -o e.txn')).stdout).toMatch(
    /^Wrote 0 keys; 1 possibly lost.\nLost: e \(if it existed\)/,
  );
  const ranges = [{ key: 'b/', rangeEnd: 'b0', isConditional: false }];
  expect(await readJson(etcd, '--prefix b/')).toMatchObject([{ type: 'deletion', key: 'b/2', ranges }]);
  expect(await readJson(etcd, '--prefix b/ -o b2.txn')).toMatchObject([{ written: ['b/2'], ranges }]);
  expect(await readJson(etcd, 'b/1')).toMatchObject([{ error: { code: 'answered-no' }, ranges }]);
  expect((await undelete(etcd, '--backup old.db')).stdout).not.toContain('request');
});

it('shows a request whose revision is the last one that was compacted', async (context) => {
  const etcd = await startWithOldKeys(context, ['a/1', 'a/2']);
  await etcd.runClient('etcdctl del --prefix a/');
  await compactAndStop(etcd);
  expect((await undelete(etcd, '--prefix a/')).stdout).toContain('prefix a/');
});

it('names the other keys of a lease or a request, and its command restores them', async (context) => {
  const etcd = await startEtcd(context);
  await etcd.call('lease/grant', { ID: '1', TTL: 7200 });
  for (const key of ['held/a', 'held/b', 'other/c']) await put(etcd, key, key, '1');
  for (const key of ['app/a/1', 'app/b/1']) await put(etcd, key, key);
  const before = (await readKeys(etcd)).map(({ key, value }) => [key, value]);
  await etcd.runClient('etcdctl lease revoke 1; etcdctl del --prefix app/');
  await etcd.stop();

  const { code, stderr } = await undelete(etcd, '--prefix held/');
  expect([code, stderr]).toEqual([3, expect.stringContaining('Not selected: held/a, held/b.')]);
  expect(stderr).not.toContain('no such deletion');
  for (const args of ['held/a -o 1.txn', '--prefix app/a/ -o 2.txn']) {
    const { stdout } = await undelete(etcd, args);
    expect(stdout).not.toContain('request to delete');
    await raft(
      findCommands(stdout, /^To select them:/)
        .trim()
        .split(' ')
        .slice(1),
      { cwd: etcd.cwd },
    );
  }
  await etcd.start();
  await etcd.runClient('for file in *.txn; do etcdctl txn < $file; done');
  expect((await readKeys(etcd)).map(({ key, value }) => [key, value])).toEqual(before);
});

const DEFINITION = 'apiextensions.k8s.io/customresourcedefinitions/widgets.example.com';
const TERMINATING = { deletionTimestamp: '2026-12-25T20:36:18Z' };

/** `path` is the key below `/registry`. */
function putObject(etcd: Etcd, path: string, kind: string, metadata = {}, fields = {}): Promise<void> {
  const object = {
    apiVersion: 'v1',
    kind,
    metadata: { name: path.split('/').at(-1), uid: path, ...metadata },
    ...fields,
  };
  return put(etcd, `/registry/${path}`, JSON.stringify(object));
}

const remove = (etcd: Etcd, paths: readonly string[]) =>
  etcd.runClient(paths.map((path) => `etcdctl del /registry/${path}`).join('\n'));

/** Runs the command for a remark, and returns the keys that it writes, without the containers that it adds. */
async function followRemark(etcd: Etcd, args: string, remark: string): Promise<readonly string[]> {
  const [{ alternatives }] = (await readJson(etcd, args)) as [{ alternatives: Record<string, string> }];
  const output = alternatives[remark]?.includes('--output') ? '' : ' -o listed.yaml';
  const command = `${alternatives[remark]}${output}`.replace('raft log undelete data ', '');
  const [{ written, remarks }] = (await readJson(etcd, command)) as [
    { written: string[]; remarks: { needed?: string[] } },
  ];
  return written.filter((key) => !remarks.needed?.includes(key)).map((key) => key.replace('/registry/', ''));
}

it('names what a CRD took with it in other namespaces, and counts all its objects', async (context) => {
  const etcd = await startEtcd(context);
  const [own, other, lost] = ['example.com/widgets/blog/a', 'example.com/widgets/team/b', 'example.com/widgets/team/c'];
  await putObject(etcd, lost, 'Widget');
  await purgeLog(etcd);
  await putObject(etcd, DEFINITION, 'CustomResourceDefinition');
  for (const path of [own, other, 'configmaps/team/unrelated']) await putObject(etcd, path, 'Widget');
  await putObject(etcd, DEFINITION, 'CustomResourceDefinition', TERMINATING);
  await remove(etcd, [own, other, lost, 'configmaps/team/unrelated', DEFINITION]);
  await put(etcd, 'after', '');
  await compactAndStop(etcd);

  const { stdout } = await undelete(etcd, '-n blog -o blog.yaml');
  expect(stdout).toMatch(/^Wrote 2 objects .*\nLost outside the selection: widgets team\/c/);
  expect(stdout).toMatch(/with 1 of its 3 objects.*Not selected: widget team\/b\./s);
  expect(await followRemark(etcd, '-n blog -o again.yaml', 'related')).toEqual([other]);
  expect(await followRemark(etcd, '-n blog', 'related')).toEqual([own, other, DEFINITION]);
});

it('names the rest of a Helm release', async (context) => {
  const etcd = await startEtcd(context);
  const paths = ['configmaps/a/web', 'roles/kube-system/web', 'roles/kube-system/mail'];
  for (const path of paths) {
    const annotations = { 'meta.helm.sh/release-name': path.split('/')[2], 'meta.helm.sh/release-namespace': 'a' };
    await putObject(etcd, path, 'Any', { annotations });
  }
  const record = 'secrets/a/sh.helm.release.v1.web.v1';
  await putObject(etcd, record, 'Secret', { namespace: 'a', labels: { owner: 'helm', name: 'web' } });
  await remove(etcd, [...paths, record]);
  await etcd.stop();
  expect(await followRemark(etcd, 'cm/web -o web.yaml', 'related')).toEqual(['roles/kube-system/web', record]);
});

it('names what an owner had in other namespaces', async (context) => {
  const etcd = await startEtcd(context);
  const [owner, ...dependents] = ['example.com/tenants/one', 'configmaps/b/tenant', 'configmaps/c/tenant'] as const;
  for (const path of [owner, 'configmaps/c/unrelated']) await putObject(etcd, path, 'Any');
  for (const path of dependents) await putObject(etcd, path, 'ConfigMap', { ownerReferences: [{ uid: owner }] });
  await remove(etcd, [owner, ...dependents, 'configmaps/c/unrelated']);
  await etcd.stop();
  expect(await followRemark(etcd, '-n b -o b.yaml', 'related')).toEqual(['configmaps/c/tenant']);
});

it('names the rest of a namespace, and keeps a finished Job out of the first command', async (context) => {
  const etcd = await startEtcd(context);
  await putObject(etcd, 'namespaces/shop', 'Namespace');
  await putObject(etcd, 'configmaps/shop/one', 'ConfigMap');
  await putObject(etcd, 'secrets/shop/two', 'Secret');
  await putObject(
    etcd,
    'jobs/shop/done',
    'Job',
    {},
    { status: { conditions: [{ type: 'Complete', status: 'True' }] } },
  );
  await putObject(etcd, 'namespaces/shop', 'Namespace', TERMINATING);
  await remove(etcd, ['configmaps/shop/one', 'secrets/shop/two', 'jobs/shop/done', 'namespaces/shop']);
  await etcd.stop();
  expect(await followRemark(etcd, 'cm/one -o 1.yaml', 'related')).toEqual(['secrets/shop/two']);
  expect(await followRemark(etcd, 'cm/one -o 2.yaml', 'related-skipped')).toEqual(['jobs/shop/done']);
});

it.for([
  ['lease', 200],
  ['range', 251],
] as const)('has a short command for the other 250 keys of a %s', async ([cause, count], context) => {
  const etcd = await startEtcd(context);
  await etcd.call('lease/grant', { ID: '1', TTL: 7200 });
  for (let i = 0; i <= 250; i++) await put(etcd, `app/${i}`, '', '1');
  await etcd.runClient(cause === 'lease' ? 'etcdctl lease revoke 1' : 'etcdctl del --prefix app/');
  await etcd.stop();
  expect(await followRemark(etcd, 'app/0 -o one.txn', 'related')).toHaveLength(count);
  expect((await undelete(etcd, 'app/0 -o two.txn')).stdout.includes('the first 200:')).toBe(cause === 'lease');
});

it('accounts for a namespace of 50 objects with 3 lost in 40 lines of 80 columns', async (context) => {
  requireProgram('helm', context);
  const etcd = await startEtcd(context);
  const shell = await startControlPlane(etcd, context, '', ['deployment', 'replicaset', 'endpointslice']);
  const run = (...lines: readonly string[]) => runScript(lines.join('\n'), shell);
  await run(
    'kubectl create namespace shop',
    'kubectl create -n shop serviceaccount ledger; kubectl create -n shop configmap rates',
    'kubectl wait -n shop --timeout=4m --for=create serviceaccount/default',
  );
  await purgeLog(etcd);
  await eventually('the API server is back', () => run('kubectl label namespace shop team=shop --overwrite'));
  const create = (count: number, args: string) =>
    `for i in $(seq ${count}); do kubectl create -n shop ${args} --dry-run=client -o yaml; echo ---; done >> all.yaml`;
  await run(
    `helm install web ${join(import.meta.dirname, 'undelete-chart')} -n shop`,
    create(9, 'configmap settings-$i'),
    create(8, 'secret generic token-$i --from-literal=a=b'),
    create(4, 'deployment api-$i --image=example.com/api'),
    create(4, 'service clusterip api-$i --tcp=80'),
    create(3, 'serviceaccount api-$i'),
    create(3, 'role api-$i --verb=get --resource=pods'),
    create(3, 'rolebinding api-$i --role=api-$i --user=dave'),
    create(2, 'ingress api-$i --rule=example.com/$i=api-$i:80'),
    create(2, 'cronjob report-$i --image=example.com/api --schedule=@daily'),
    create(2, 'pdb api-$i --selector=app=api-$i --min-available=1'),
    create(1, 'quota limits'),
    create(1, 'job migrate --image=example.com/api'),
    'kubectl create -f all.yaml',
  );
  // The text counts what controllers have created, so all of that must exist before the deletion.
  await run(
    'for name in $(kubectl get -n shop deployments -o name); do',
    "  kubectl wait -n shop --timeout=4m --for=jsonpath='{.status.replicas}' $name",
    'done',
    'until [ $(kubectl get -n shop endpointslices -o name | wc -l) -ge 4 ]; do sleep 0.2; done',
    'kubectl delete namespace shop --timeout=4m',
  );
  await put(etcd, 'after', '');
  await compactAndStop(etcd);

  const { stdout, stderr } = await undelete(etcd, '-n shop --secrets -o shop.yaml');
  expect(stdout).toMatch(/^Wrote 47 objects to shop.yaml; 3 lost.*\nLost: /);
  for (const name of ['shop/ledger', 'shop/rates', 'shop/default', 'secret (10)', 'kubectl apply'])
    expect(stdout).toContain(name);
  const lines = (stderr + stdout).trimEnd().split('\n');
  expect(lines.reduce((rows, line) => rows + Math.max(1, Math.ceil(line.length / 80)), 0)).toBeLessThanOrEqual(40);
});
