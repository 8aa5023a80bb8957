// Runs the manifests and the rollout script against the real StatefulSet controller, with a real node for each pod.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import { blocksOf, readDocument } from '../docs/markdown.ts';
import { eventually } from '../support/eventually.ts';
import { LAST_RELEASE, LAST_RELEASE_COMMIT, loadLastRelease, requireReleaseHistory } from '../support/old-release.ts';
import { startEtcd } from './etcd.ts';
import { runScript } from './etcd-shell.ts';
import { startApiServer, startControlPlane } from './kube.ts';
import { createLocalPods } from './local-pods.ts';

const ROOT = join(import.meta.dirname, '../..');
const WAIT_MS = 180_000;

const listDeletedPods = (output: string) => [...output.matchAll(/^pod "(.*)" deleted/gm)].map(([, pod]) => pod);

it('only the rollout script replaces pods: forward and back, and after failures', async (context) => {
  requireReleaseHistory(context);
  const { program: oldProgram } = await loadLastRelease();
  const shell = await startControlPlane(await startEtcd(context), context, '', ['statefulset']);
  const pods = await createLocalPods(shell, {
    [LAST_RELEASE]: oldProgram,
    old: oldProgram,
    new: join(ROOT, 'bin/run.js'),
  });
  using client = createClient({ servers: pods.urls, timeoutMs: WAIT_MS });
  const run = (script: string) => runScript(script, shell);
  const kubectl = (args: string) => run(`kubectl -n raft ${args}`);
  const listPods = async (field: string) => (await kubectl(`get pods -o jsonpath='{.items[*].${field}}'`)).split(' ');
  const listTags = async () => (await listPods('spec.containers[0].image')).map((image) => image.split(':')[1]);
  const waitForPods = () => eventually('all pods are ready', async () => (await pods.sync()) || undefined, WAIT_MS);
  const guide = readDocument('docs/guides/upgrade.md').split('\n## Kubernetes\n')[1] ?? '';
  const [command = ''] = blocksOf(guide).map(({ text }) => text);
  const rollOut = (tag: string, env = {}) =>
    pods.run(
      `sed -i 's/newTag: .*/newTag: ${tag}/' deploy/kubernetes/kustomization.yaml\nmanifests=deploy/kubernetes\n${command}`,
      env,
    );
  const impatient = { ROLLOUT_TIMEOUT_SECONDS: '10' };

  // Somebody has removed the partition. Changing such an installation while a pod is down replaces no pod.
  const archive = join(shell.cwd, 'old.tar');
  execFileSync('git', ['archive', '--prefix=old/', '--output', archive, LAST_RELEASE_COMMIT, 'deploy'], { cwd: ROOT });
  cpSync(join(ROOT, 'deploy'), join(shell.cwd, 'deploy'), { recursive: true });
  await run('tar -xf old.tar; kubectl create namespace raft');
  await run(`sed -i '/^  updateStrategy:/,/partition: 1000/d' old/deploy/kubernetes/statefulset.yaml`);
  await kubectl('wait --for=create --timeout=3m serviceaccount/default');
  await kubectl('apply -k old/deploy/kubernetes');
  for (const pod of ['raft-1', 'raft-2']) {
    await kubectl(`wait --for=create --timeout=3m pod/${pod}`);
    await pods.markReady(pod);
  }
  await kubectl(`wait --timeout=3m statefulset/raft --for=jsonpath='{.status.readyReplicas}'=2`);
  await expect(run('deploy/kubernetes/rollout --no-apply')).rejects.toThrow('lacks "partition: 1000"');
  const uids = await listPods('metadata.uid');
  for (const change of ['apply -k deploy/kubernetes', 'rollout restart statefulset/raft']) {
    await kubectl(change);
    // The controller reports a generation only after it has deleted any pod that it wants to replace.
    const generation = await kubectl(`get statefulset/raft -o jsonpath='{.metadata.generation}'`);
    await kubectl(`wait --timeout=3m statefulset/raft --for=jsonpath='{.status.observedGeneration}'=${generation}`);
    expect(await listPods('metadata.uid')).toEqual(uids);
  }
  await expect(run('deploy/kubernetes/rollout old/deploy/kubernetes')).rejects.toThrow('Nothing was changed.');
  await waitForPods();
  await client.put('key', 'before');

  // Another operator is about to stop a node.
  await pods.run('raft-0 node may-stop 3 --reserve 10m --wait 3m; raft-0 leader transfer 3');
  await expect(rollOut('new', impatient)).rejects.toThrow('Do not stop');
  await pods.run('raft-0 node may-stop 3 --release');

  // The script is killed while it holds a reservation. In the next run, leadership moves from raft-2 to raft-0.
  await expect(rollOut('new', { BEFORE_DELETE: 'kill -KILL $PPID; exit' })).rejects.toThrow('may stop');
  expect(await listPods('metadata.uid')).toEqual(uids);
  const output = await rollOut('new', { BEFORE_DELETE: '[ $3 != pod/raft-1 ] || pod-bin/raft-0 leader transfer 1' });
  expect(listDeletedPods(output)).toEqual(['raft-1', 'raft-2', 'raft-0']);
  expect(await listTags()).toEqual(['new', 'new', 'new']);
  expect(listDeletedPods(await rollOut('new'))).toEqual([]);

  // A broken image costs one pod. If that is evicted, it returns to the revision of the last complete rollout.
  await pods.run('raft-0 node may-stop 2 --wait 3m; raft-0 leader transfer 3');
  await expect(rollOut('broken', impatient)).rejects.toThrow('raft-1 is not ready after 10 seconds');
  await kubectl('delete pod/raft-1');
  await waitForPods();
  expect(await listTags()).toEqual(['new', 'new', 'new']);

  // Another tool resets the update strategy, so the pod does not get the new template.
  const reset = `kubectl apply -k deploy/kubernetes
    kubectl $1 wait --timeout=3m statefulset/raft --for=jsonpath='{.status.observedGeneration}'=$(
      kubectl $1 get statefulset/raft -o jsonpath='{.metadata.generation}')`;
  await expect(rollOut('old', { BEFORE_DELETE: reset })).rejects.toThrow('raft-1 came back outdated');

  // A rollback begins with the pod that cannot start.
  await expect(rollOut('broken', impatient)).rejects.toThrow('raft-1 is not ready');
  expect(await listTags()).toEqual(['new', 'broken', 'new']);
  await pods.run('raft-0 leader transfer 1');
  // This time, another tool has applied the change.
  await kubectl('set image statefulset/raft raft=localhost/raft:old');
  expect(listDeletedPods(await pods.run('deploy/kubernetes/rollout --no-apply'))).toEqual([
    'raft-1',
    'raft-2',
    'raft-0',
  ]);
  expect(await listTags()).toEqual(['old', 'old', 'old']);
  expect(await client.get('key')).toBe('before');
}, 900_000);

it('the rollout script applies no manifests that would lower the number of replicas', async (context) => {
  const shell = await startApiServer(await startEtcd(context), context);
  const kubectl = (args: string) => runScript(`kubectl -n other ${args}`, shell);
  const readField = (field: string) => kubectl(`get statefulset/raft -o jsonpath='{.${field}}'`);
  cpSync(join(ROOT, 'deploy/kubernetes'), join(shell.cwd, 'base'), { recursive: true });
  mkdirSync(join(shell.cwd, 'overlay'));
  await kubectl('create namespace other');

  function rollOut(replicas: number | undefined): Promise<string> {
    const change = { op: replicas === undefined ? 'remove' : 'replace', path: '/spec/replicas', value: replicas };
    const patches = [{ target: { kind: 'StatefulSet' }, patch: JSON.stringify([change]) }];
    const overlay = { namespace: 'other', resources: ['../base'], patches };
    writeFileSync(join(shell.cwd, 'overlay/kustomization.yaml'), JSON.stringify(overlay));
    return runScript('ROLLOUT_TIMEOUT_SECONDS=1 base/rollout overlay', shell);
  }

  async function expectApplied(replicas: number | undefined, expected: string): Promise<void> {
    // No controller runs, so the script gives up after it has applied the manifests.
    await expect(rollOut(replicas)).rejects.toThrow('The rollout is incomplete.');
    expect(await readField('spec.replicas')).toBe(expected);
  }

  // Without the field, Kubernetes keeps the number, unless the last applied manifests had one.
  await expectApplied(undefined, '1');
  await kubectl('scale statefulset/raft --replicas 3');
  await expectApplied(undefined, '3');
  await expectApplied(5, '5');

  await kubectl('scale statefulset/raft --replicas 11');
  const version = await readField('metadata.resourceVersion');
  for (const replicas of [5, 0, undefined])
    await expect(rollOut(replicas)).rejects.toThrow(new RegExp(`from 11 to ${replicas ?? 1}\\b.*"replicas: 11"`, 's'));
  expect(await readField('metadata.resourceVersion')).toBe(version);
  await expectApplied(11, '11');
}, 900_000);
