import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import { expect, it, vi } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { jsonLines } from '../../e2e/commands/runner.ts';
import { type Etcd, startEtcd } from '../../interop/etcd.ts';
import { runScript } from '../../interop/etcd-shell.ts';
import { startApiServer } from '../../interop/kube.ts';
import { fixturePath } from '../support/fixtures.ts';
import { encodeBase64, put } from './etcd-data.ts';

const FLIPS_PER_OBJECT = 40;
const RETRIES = { timeout: 120_000, interval: 200 };

const { objects } = JSON.parse(gunzipSync(readFileSync(fixturePath('kubernetes-objects/objects.json.gz'))).toString());
const getValue = (kind: string) => Buffer.from(objects[kind].value, 'base64');

const WIDGET = { apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name: 'a' }, spec: { size: 3 } };

const OBJECTS = [
  [getValue('Deployment'), 'deployments', 'apis/apps/v1/namespaces/shop/deployments'],
  [getValue('Pod'), 'pods', 'api/v1/namespaces/shop/pods'],
  [getValue('ConfigMap'), 'configmaps', 'api/v1/namespaces/shop/configmaps'],
  [getValue('Service'), 'services/specs', 'api/v1/namespaces/shop/services'],
  [getValue('Role'), 'roles', 'apis/rbac.authorization.k8s.io/v1/namespaces/shop/roles'],
  [Buffer.from(JSON.stringify(WIDGET)), 'example.com/widgets', 'apis/example.com/v1/namespaces/shop/widgets'],
] as const;

it('the command that verify prints lists the objects that the API server cannot read', async (context) => {
  const etcd = await startEtcd(context);
  // The cache would stop at the first undecodable object of each kind.
  const shell = await startApiServer(etcd, context, '--watch-cache=false');
  await runScript(
    `kubectl apply -f ${join(import.meta.dirname, 'undelete-definitions.yaml')}
    kubectl wait --for=condition=Established --timeout=120s crd --all`,
    shell,
  );
  const unreadable: string[] = [];
  for (const [value, directory, path] of OBJECTS) {
    // A custom resource is served only some time after its definition is established.
    await put(etcd, `/registry/${directory}/shop/intact`, value);
    await waitForIntactRead(etcd, path);
    for (let i = 0; i < FLIPS_PER_OBJECT; i++) {
      const [key, flipped] = [`/registry/${directory}/shop/flip-${i}`, Buffer.from(value)];
      const offset = Math.floor((i * value.length) / FLIPS_PER_OBJECT);
      flipped[offset] = value.readUInt8(offset) ^ (1 << (i % 8));
      await put(etcd, key, flipped);
      if (!(await canRead(etcd, path, `flip-${i}`))) unreadable.push(key);
    }
  }
  // This flip turns v1 into v5, which a later Kubernetes could have.
  const expected = unreadable.filter((key) => key !== '/registry/roles/shop/flip-2').toSorted();
  expect(expected.length).toBeGreaterThan(FLIPS_PER_OBJECT);
  await etcd.runClient('etcdctl snapshot save backup.db');
  await etcd.stop('SIGKILL');

  for (const source of ['backup.db', 'data']) {
    const verify = await raft(['log', 'verify', source], { cwd: etcd.cwd });
    const args = /cannot decode:\s+raft (.*)/.exec(verify.stdout)?.[1]?.split(' ') ?? [];
    const { code, stdout } = await raft(args, { cwd: etcd.cwd });
    expect(code).toBe(65);
    expect(stdout.match(/^\S+(?= = .*Kubernetes cannot decode)/gm)).toEqual(expected);
  }
});

it('state and blame mark an object, and state also if only the database has the damage', async (context) => {
  const etcd = await startEtcd(context);
  const key = '/registry/deployments/shop/web';
  const intact = getValue('Deployment');
  const damaged = Buffer.from(intact);
  const image = objects.Deployment.object.spec.template.spec.containers[0].image;
  const imageField = Buffer.concat([Buffer.of(0x12, image.length), Buffer.from(image)]);
  damaged[intact.indexOf(imageField)] = 0x16;
  for (const value of [intact, damaged, intact]) await put(etcd, key, value);
  await put(etcd, '/registry/secrets/shop/a', 'k8s:enc:aescbc:v1:key:\0');
  const cutKey = '/registry/example.com/widgets/a';
  await put(etcd, cutKey, '{"apiVersion":"ex');
  await etcd.call('kv/deleterange', { key: encodeBase64(cutKey) });
  // If the database's last write differs from the log's, a plain replay does not use the database.
  await put(etcd, key, intact);
  await etcd.stop();
  const run = (...args: string[]) => raft(['log', ...args], { cwd: etcd.cwd });

  const blame = await run('blame', key, 'data');
  expect(blame.stdout).toMatch(/ written: [\d,]+ bytes, Kubernetes cannot decode this value\n/);
  expect(blame.stdout).toMatch(/ written: Deployment, .*, Kubernetes could not decode the old value\n/);
  const changes = jsonLines((await run('blame', key, 'data', '--json')).stdout);
  expect(changes.map((each) => Object(each).undecodable)).toEqual([undefined, true, undefined, undefined]);

  const cutPreview = /\{.+apiVersion.+ex.*, Kubernetes cannot decode this value/;
  expect((await run('blame', cutKey, 'data')).stdout).toMatch(cutPreview);
  expect((await run('state', 'data', '--revision', '6')).stdout).toMatch(cutPreview);

  const state = (...args: string[]) => run('state', 'data', '--revision', '3', ...args);
  expect(jsonLines((await state('--json', '--secrets')).stdout)[1]).toMatchObject({
    undecodable: true,
    base64: encodeBase64(damaged),
  });
  expect(await state('--value', key, '--secrets')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('cannot decode'),
  });
  expect(await state('--format', 'yaml', '--secrets')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^---\n# Kubernetes cannot decode this value\.\napiVersion: apps\/v1\n/),
    stderr: expect.stringContaining(`The YAML of ${key} may lack fields, because its value is damaged.`),
  });

  expect((await run('state', 'data', '--undecodable')).stdout).toBe(
    'Checked 1 object, and found none that Kubernetes cannot decode. 1 value could not be checked: 1 encrypted, 0 of an unknown kind.\n',
  );
  const database = readFileSync(etcd.getPath('snap/db'));
  while (database.includes(imageField)) database[database.indexOf(imageField)] = 0x16;
  writeFileSync(etcd.getPath('snap/db'), database);
  expect((await run('state', 'data', '--undecodable')).stdout).toContain(`${key} = Kubernetes cannot decode`);
  const lastChange = jsonLines((await run('blame', key, 'data', '--json', '--secrets')).stdout).at(-1);
  expect(lastChange).toMatchObject({ afterBase64: encodeBase64(intact) });
});

async function waitForIntactRead(etcd: Etcd, path: string): Promise<void> {
  await vi.waitFor(async () => expect(await request(etcd, `${path}/intact`)).toMatchObject({ status: 200 }), RETRIES);
}

/** Decoding errors have no common text, so one counts only if it recurs although an intact object can be read. */
async function canRead(etcd: Etcd, path: string, name: string): Promise<boolean> {
  return await vi.waitFor(async () => {
    const answer = await request(etcd, `${path}/${name}`);
    if (answer.status === 200) return true;
    // The API server closes the connection if an object makes it panic.
    expect(`${answer.status ?? ''}${answer.body}`).toMatch(/^500(?!.*(etcdserver|deadline))|^Error: socket hang up/);
    await waitForIntactRead(etcd, path);
    expect(await request(etcd, `${path}/${name}`)).toEqual(answer);
    return false;
  }, RETRIES);
}

/** Requests JSON, as kubectl does. Starting kubectl for each object would take minutes. */
async function request({ cwd }: Etcd, path: string): Promise<{ status?: number | undefined; body: string }> {
  const { clusters, users } = JSON.parse(readFileSync(join(cwd, 'kubeconfig'), 'utf8'));
  const headers = { authorization: `Bearer ${users[0].user.token}` };
  const options = { headers, agent: false, ca: readFileSync(join(cwd, 'pki/apiserver.crt')) };
  try {
    const [response] = await once(get(`${clusters[0].cluster.server}/${path}`, options), 'response');
    return { status: response.statusCode, body: await text(response) };
  } catch (error) {
    return { body: String(error) };
  }
}
