import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { requireProgram } from '../support/programs.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import type { Etcd } from './etcd.ts';
import { runScript, type Shell, startJob } from './etcd-shell.ts';

/** Starts a real API server without controllers, and returns a shell in which `kubectl` reaches it. */
export async function startApiServer({ cwd, url }: Etcd, context: TestContext): Promise<Shell> {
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
    // No controller runs that would remove this plugin's finalizers.
    '--disable-admission-plugins=StorageObjectInUseProtection',
  ];
  const shell = { cwd, env: { KUBECONFIG: join(cwd, 'kubeconfig') } };
  const server = startJob(`kube-apiserver ${flags.join(' ')}`, shell);
  await server.waitUntil(async () => (await runScript('kubectl get --raw /readyz', shell)) === 'ok');
  return shell;
}
