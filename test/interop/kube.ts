import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { requireProgram } from '../support/programs.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import type { Etcd } from './etcd.ts';
import { runScript, type Shell, startJob } from './etcd-shell.ts';

/** Only a controller removes this plugin's finalizers. */
const WITHOUT_CONTROLLERS = '--disable-admission-plugins=StorageObjectInUseProtection';

/** Starts a real API server without controllers, and returns a shell in which `kubectl` reaches it. */
export async function startApiServer(
  { cwd, url }: Etcd,
  context: TestContext,
  extraFlags = WITHOUT_CONTROLLERS,
): Promise<Shell> {
  for (const program of ['kube-apiserver', 'kubectl']) requireProgram(program, context);
  const [port] = await reservePorts(1);
  const token = randomUUID();
  const cluster = { server: `https://127.0.0.1:${port}`, 'certificate-authority': 'pki/apiserver.crt' };
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    'current-context': 'test',
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'admin', user: { token } }],
  };
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(join(cwd, 'kubeconfig'), JSON.stringify(config));
  writeFileSync(join(cwd, 'tokens.csv'), `${token},admin,admin,system:masters\n`);
  writeFileSync(join(cwd, 'accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }));
  const flags = [
    `--bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port=${port} --endpoint-reconciler-type=none`,
    `--etcd-servers=${url} --etcd-compaction-interval=0`,
    '--cert-dir=pki --token-auth-file=tokens.csv --anonymous-auth=false --service-cluster-ip-range=10.96.0.0/16',
    '--service-account-issuer=test --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key',
    extraFlags,
  ];
  const shell = { cwd, env: { KUBECONFIG: join(cwd, 'kubeconfig') } };
  const server = startJob(`kube-apiserver ${flags.join(' ')}`, shell);
  await server.waitUntil(async () => (await runScript('kubectl get --raw /readyz', shell)) === 'ok');
  return shell;
}

/** Starts an API server, and the controllers that delete objects and bind claims. */
export async function startControlPlane(
  etcd: Etcd,
  context: TestContext,
  apiServerFlags: string,
  extraControllers: readonly string[] = [],
): Promise<Shell> {
  requireProgram('kube-controller-manager', context);
  const shell = await startApiServer(etcd, context, apiServerFlags);
  const flags = [
    '--kubeconfig=kubeconfig --secure-port=0 --leader-elect=false --flex-volume-plugin-dir=plugins',
    '--controllers=garbagecollector,namespace,serviceaccount,persistentvolume-binder,pvc-protection,pv-protection',
    ...extraControllers.map((name) => `--controllers=${name}`),
    // With one worker, the garbage collector handles objects in order.
    '--concurrent-gc-syncs=1 --pvclaimbinder-sync-period=1s',
  ];
  const manager = startJob(`kube-controller-manager ${flags.join(' ')}`, shell);
  await manager.waitUntil(async () => (await runScript('kubectl get serviceaccount default', shell)) !== '');
  return shell;
}
