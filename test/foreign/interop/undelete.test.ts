import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { createEtcd, startEtcd } from '../../interop/etcd.ts';
import { findCommands, readAdvice, runScript, type Shell } from '../../interop/etcd-shell.ts';
import { startApiServer, startControlPlane } from '../../interop/kube.ts';
import { eventually } from '../../support/eventually.ts';
import { put, readKeys } from './etcd-data.ts';

const RESTORE_HEADING = /^To restore them, run:/;

interface KubeObject {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly uid: string; readonly [field: string]: unknown };
}

// etcd takes 128 operations in a transaction, and several transactions need a different command.
it.for([3, 200])('etcdctl restores %i deleted keys', async (count, context) => {
  const etcd = await startEtcd(context);
  const readPairs = async () => (await readKeys(etcd)).map(({ key, value }) => [key, value]);
  await put(
    etcd,
    'app/"é" \\ \n',
    Uint8Array.from({ length: 256 }, (_, i) => i),
  );
  await put(etcd, 'app/empty', '');
  for (let i = 2; i < count; i++) await put(etcd, `app/${i}`, `--value ${i}`);
  const before = await readPairs();
  expect(await etcd.runClient('etcdctl del --prefix app/')).toBe(`${count}\n`);
  await etcd.stop();

  const args = ['log', 'undelete', 'data', '--prefix', 'app/', '--output', 'my keys.txn'];
  const commands = await readAdvice(args, RESTORE_HEADING, etcd);
  await etcd.start();
  await etcd.runClient(commands);
  expect(await readPairs()).toEqual(before);
});

it('the printed raft commands give an overwritten object and an earlier deletion', async (context) => {
  const etcd = await createEtcd(context);
  etcd.settings.ETCD_WAL_DIR = 'wal';
  await etcd.start();
  const putMap = (name: string, data: string, status = {}) =>
    put(
      etcd,
      `/registry/configmaps/shop/${name}`,
      JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data, status }),
    );
  await putMap('a2', 'other');
  for (const data of ['old', 'new']) {
    await putMap('a', data);
    await putMap('b', data);
    await etcd.runClient('etcdctl del /registry/configmaps/shop/b');
  }
  await putMap('a', 'new', { isSeen: true });
  await etcd.runClient('etcdctl compact --physical 9');
  await etcd.stop();
  const followAdvice = async (...args: readonly string[]) => {
    const { stdout, stderr } = await raft(['log', 'undelete', 'data', '--wal-dir', 'wal', ...args], { cwd: etcd.cwd });
    const [, command = ''] = /^ +raft (.*)/m.exec(stdout + stderr) ?? [];
    return (await raft(command.split(' '), { cwd: etcd.cwd })).stdout;
  };

  expect((await followAdvice('cm/a')).match(/^data: .*/gm)).toEqual(['data: old']);
  writeFileSync(join(etcd.cwd, 'b-earlier.yaml'), 'mine');
  expect(await followAdvice('cm/b', '--output', 'b.yaml')).toMatch(/^deleted +what\n.* configmap shop\/b$/m);
  expect(readFileSync(join(etcd.cwd, 'b-earlier2.yaml'), 'utf8')).toContain('data: old');
});

it('the API server serves the same objects after kubectl restores a deleted namespace', async (context) => {
  const etcd = await startEtcd(context);
  const shell = await startApiServer(etcd, context);
  await createObjects(shell);
  const readAll = () => readObjects('-f definitions.yaml -f objects.yaml -f password.json', shell);
  const before = await readAll();
  await deleteObjects(shell);
  await etcd.runClient('etcdctl snapshot save backup.db');

  const args = ['log', 'undelete', 'backup.db', '--namespace', 'shop', '--secrets', '--output', 'shop.yaml'];
  // kubectl validates strictly by default, so an unknown or duplicate field fails here.
  await runScript(await readAdvice(args, RESTORE_HEADING, shell), shell);

  const after = await readAll();
  expect(after.map(omitIdentity)).toEqual(before.map(omitIdentity));
  for (const [i, { metadata }] of after.entries()) {
    expect(metadata.uid).not.toBe(before[i]?.metadata.uid);
    // The garbage collector would delete an object that still names the old UID of its owner.
    expect(metadata).not.toHaveProperty('ownerReferences');
  }
  expect(await readObjects('replicasets -n shop', shell)).toEqual([]);
  const claimRef = JSON.parse(await runScript('kubectl get pv disk -o jsonpath={.spec.claimRef}', shell));
  expect(claimRef).toEqual({ namespace: 'shop', name: 'data' });
});

it('the advice restores an overwritten object, and points to blame if it was also deleted', async (context) => {
  const etcd = await startEtcd(context);
  const shell = await startApiServer(etcd, context);
  const runRaft = (command: string) => raft(command.split(' '), { cwd: shell.cwd });
  await runScript(
    `kubectl create cm a --from-literal=uid=good
    kubectl patch cm a -p '{"data":{"uid":"bad"}}'
    kubectl create cm b; kubectl delete cm b; kubectl create cm b`,
    shell,
  );
  await etcd.runClient('etcdctl snapshot save backup.db');
  const { stderr } = await runRaft('log undelete backup.db cm/a');
  const [, state = '', replace] = /raft (log state .*)\n.*\n(.*)/.exec(stderr) ?? [];
  writeFileSync(join(shell.cwd, 'a.yaml'), (await runRaft(state)).stdout);
  await runScript(`cat a.yaml | ${replace}`, shell);
  expect(await runScript('kubectl get cm a -o jsonpath={.data.uid}', shell)).toBe('good');
  expect((await runRaft('log undelete backup.db cm -o b.yaml')).stdout).toContain('or else one example');
  expect((await runRaft('log undelete backup.db cm/b -o b.yaml')).stdout).toContain(
    'blame /registry/configmaps/default/b',
  );
});

it('the advice replaces a live claim only while its volumes are as copied, and restores a bound volume', async (context) => {
  const etcd = await startEtcd(context);
  const shell = await startControlPlane(etcd, context, '');
  const run = (...lines: readonly string[]) => runScript(lines.join('\n'), shell);
  const create = (kind: string, name: string, spec: object) => {
    const object = { apiVersion: 'v1', kind, metadata: { name }, spec: { accessModes: ['ReadWriteOnce'], ...spec } };
    return `echo '${JSON.stringify(object)}' | kubectl create -f -`;
  };
  const size = { storage: '1Gi' };
  const waitUntilBound = 'kubectl wait --timeout=4m --for=jsonpath={.status.phase}=Bound pvc/data';
  const bindClaim = (name: string) =>
    run(
      'kubectl delete pvc/data --ignore-not-found',
      create('PersistentVolume', name, { capacity: size, csi: { driver: 'example.com', volumeHandle: name } }),
      create('PersistentVolumeClaim', 'data', { volumeName: name, resources: { requests: size } }),
      waitUntilBound,
    );
  const readVolumeName = () => run('kubectl get pvc/data -o jsonpath={.spec.volumeName}');
  await bindClaim('old');
  await bindClaim('new');
  await etcd.runClient('etcdctl snapshot save backup.db');
  const { stdout } = await raft('log undelete backup.db pvc/data -o data.yaml'.split(' '), { cwd: shell.cwd });
  const [replace, restore] = [findCommands(stdout, /^To retain both/), findCommands(stdout, RESTORE_HEADING)];
  expect(restore).not.toContain('kubectl delete');
  expect(stdout).toContain('Before you delete a claim, set its volume to Retain');

  await run(replace, restore, waitUntilBound);
  await expect(run(replace)).rejects.toThrow();
  expect(await readVolumeName()).toBe('old');

  await run('kubectl delete pvc/data pv/old pv/new');
  await bindClaim('new');
  await expect(run(replace)).rejects.toThrow();
  expect(await readVolumeName()).toBe('new');

  await run('kubectl delete pv/new --wait=false');
  await etcd.runClient('etcdctl snapshot save bound.db');
  const bound = await raft('log undelete bound.db pv/new -o bound.yaml'.split(' '), { cwd: shell.cwd });
  expect(bound.stdout).toMatch(/keeps working.*undelete the claim.*Claims: default\/data/s);
  await run('kubectl delete pvc/data', 'kubectl wait --timeout=4m --for=delete pv/new');
  await etcd.runClient('etcdctl snapshot save gone.db');
  await run(await readAdvice('log undelete gone.db pvc/data -o gone.yaml'.split(' '), RESTORE_HEADING, shell));
  await run(waitUntilBound);
});

async function createObjects(shell: Shell): Promise<void> {
  for (const name of ['definitions.yaml', 'objects.yaml'])
    copyFileSync(join(import.meta.dirname, `undelete-${name}`), join(shell.cwd, name));
  await runScript('kubectl create -f definitions.yaml', shell);
  await eventually('widgets are served', () => runScript('kubectl get widgets', shell));
  await runScript('kubectl apply -f objects.yaml', shell);
  await createDependents(shell);
}

/** Creates what controllers would: a Secret for the Widget, a ReplicaSet for the Deployment, a volume for the claim. */
async function createDependents(shell: Shell): Promise<void> {
  const [widget, deployment, claim] = await readObjects('-n shop widget/blue deployment/api pvc/data', shell);
  const buildMetadata = (apiVersion: string, owner: KubeObject | undefined) => ({
    name: 'owned',
    namespace: 'shop',
    ownerReferences: [
      { apiVersion, kind: owner?.kind, name: owner?.metadata.name, uid: owner?.metadata.uid, controller: true },
    ],
  });
  const labels = { app: 'api' };
  const files = {
    'password.json': {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: buildMetadata('example.com/v1', widget),
      stringData: { password: 'generated' },
    },
    'replicas.json': {
      apiVersion: 'apps/v1',
      kind: 'ReplicaSet',
      metadata: buildMetadata('apps/v1', deployment),
      spec: {
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { containers: [{ name: 'api', image: 'example.com/api:1.2' }] } },
      },
    },
    'volume.json': {
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: 'disk' },
      spec: {
        accessModes: ['ReadWriteOnce'],
        capacity: { storage: '1Gi' },
        hostPath: { path: '/mnt/disk' },
        claimRef: { namespace: 'shop', name: 'data', uid: claim?.metadata.uid },
      },
    },
  };
  for (const [name, object] of Object.entries(files)) writeFileSync(join(shell.cwd, name), JSON.stringify(object));
  await runScript(`kubectl create -f ${Object.keys(files).join(',')}`, shell);
}

/** Deletes the namespace in the steps of the namespace controller, and then the definition of Widget. */
async function deleteObjects(shell: Shell): Promise<void> {
  const finalized = JSON.stringify({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop' } });
  await runScript(
    `kubectl delete namespace shop --wait=false
    kubectl delete -f objects.yaml -f password.json -f replicas.json --wait=false
    echo '${finalized}' | kubectl replace --raw /api/v1/namespaces/shop/finalize -f -
    kubectl delete -f definitions.yaml --ignore-not-found`,
    shell,
  );
}

async function readObjects(selection: string, shell: Shell): Promise<readonly KubeObject[]> {
  return JSON.parse(await runScript(`kubectl get ${selection} -o json`, shell)).items;
}

/** Drops only what must differ in a new object. A Job also has its UID in its labels and its selector. */
function omitIdentity(object: KubeObject): object {
  const copy = JSON.parse(JSON.stringify(object).replaceAll(object.metadata.uid, 'UID'));
  for (const field of ['resourceVersion', 'creationTimestamp', 'ownerReferences']) delete copy.metadata[field];
  delete copy.status?.conditions;
  return copy;
}
