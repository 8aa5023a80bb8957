import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/runner.ts';
import { startEtcd } from '../../interop/etcd.ts';
import { findCommands, readAdvice, runScript } from '../../interop/etcd-shell.ts';
import { startControlPlane } from '../../interop/kube.ts';
import { requireProgram } from '../../support/programs.ts';

const RESTORE_HEADING = /^To restore them, run:/;
const WAIT = 'kubectl wait -n shop --timeout=4m';

const ENCRYPTION = {
  apiVersion: 'apiserver.config.k8s.io/v1',
  kind: 'EncryptionConfiguration',
  resources: [
    {
      resources: ['secrets'],
      providers: [{ aescbc: { keys: [{ name: 'one', secret: Buffer.alloc(32, 'key').toString('base64') }] } }],
    },
  ],
};

const VOLUME = {
  apiVersion: 'v1',
  kind: 'PersistentVolume',
  metadata: { name: 'disk' },
  spec: {
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: '1Gi' },
    csi: { driver: 'example.com', volumeHandle: 'disk' },
  },
};

const formatCreate = (object: object) => `echo '${JSON.stringify(object)}' | kubectl create -f -`;

function buildOwnedSecret(name: string, uid: string) {
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'Deployment', name: 'web', uid }];
  const metadata = { name, namespace: 'shop', ownerReferences };
  return { apiVersion: 'v1', kind: 'Secret', metadata, stringData: { password: 'generated' } };
}

it('Helm upgrades an uninstalled release after the printed commands restore it', async (context) => {
  requireProgram('helm', context);
  const etcd = await startEtcd(context);
  writeFileSync(join(etcd.cwd, 'keys.json'), JSON.stringify(ENCRYPTION));
  cpSync(join(import.meta.dirname, 'undelete-chart'), join(etcd.cwd, 'chart'), { recursive: true });
  const shell = await startControlPlane(etcd, context, '--encryption-provider-config=keys.json');
  const run = (...lines: readonly string[]) => runScript(lines.join('\n'), shell);
  const read = async (what: string) =>
    JSON.parse(await run(`kubectl get -n shop ${what} -o json --show-managed-fields`));
  await run(
    formatCreate(VOLUME),
    'helm install web ./chart -n shop --create-namespace',
    `kubectl set env -n shop deployment/web BY_HAND=1 --field-manager="Zoë's shell"`,
    `${WAIT} --for=jsonpath={.status.phase}=Bound pvc/data`,
  );
  const { uid, managedFields } = (await read('deployment/web')).metadata;
  await run(formatCreate(buildOwnedSecret('owned', uid)), 'helm uninstall web -n shop');
  await run(`${WAIT} --for=delete secret/owned`, `${WAIT} --for=delete pvc/data`);
  await etcd.runClient('etcdctl snapshot save backup.db');

  const args = 'log undelete backup.db -n shop --secrets --encryption-config keys.json -o shop.yaml'.split(' ');
  const { stdout } = await raft(args, { cwd: shell.cwd });
  await run(findCommands(stdout, RESTORE_HEADING));
  const [, ...clusterWideArgs] = findCommands(stdout, /^To write them too:/)
    .trim()
    .split(' ');
  await run(await readAdvice(clusterWideArgs, RESTORE_HEADING, shell));

  // Once a later Secret with the old owner is gone, the garbage collector has seen the restored ones.
  await run(formatCreate(buildOwnedSecret('canary', uid)), `${WAIT} --for=delete secret/canary`);
  expect((await read('secrets password owned')).items).toMatchObject(
    ['original', 'generated'].map((password) => ({ data: { password: btoa(password) } })),
  );
  expect((await read('deployment/web')).metadata.managedFields).toEqual(managedFields);
  expect((await read('clusterrole/web:reader')).metadata.managedFields).toMatchObject([{ manager: 'helm' }]);
  await run(`${WAIT} --for=jsonpath={.status.phase}=Bound pvc/data`);

  await run('helm upgrade web ./chart -n shop --set image=example.com/web:2,debug=false');
  expect((await read('deployment/web')).spec.template.spec.containers).toMatchObject([
    { image: 'example.com/web:2', env: [{ name: 'MODE' }, { name: 'BY_HAND' }] },
  ]);
});
