// Runs the manifests and the upgrade guide against the real StatefulSet controller. There is no kubelet, so the test
// sets the status of the pods, and decides the result of `kubectl exec`.

import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { blocksOf, readDocument } from '../docs/markdown.ts';
import { eventually } from '../support/eventually.ts';
import { requireReleaseHistory } from '../support/old-release.ts';
import { startEtcd } from './etcd.ts';
import { runScript } from './etcd-shell.ts';
import { startControlPlane } from './kube.ts';

const ROOT = join(import.meta.dirname, '../..');
const RELEASE_0_4_0 = 'ece0def8';
const WAIT_MS = 180_000;

it('only the steps of the upgrade guide replace a pod, even in an installation of 0.4.0', async (context) => {
  requireReleaseHistory(context);
  const shell = await startControlPlane(await startEtcd(context), context, '', ['statefulset']);
  const run = (script: string) => runScript(script, shell);
  const listPods = async (field: string) =>
    (await run(`kubectl get pods -o jsonpath='{.items[*].${field}}'`)).split(' ');
  const listImages = () => listPods('spec.containers[0].image');
  /** The controller reports a generation only after it has deleted any pod that it wants to replace. */
  const waitForController = (readyCount: number) =>
    eventually(
      'the controller has seen every change',
      async () => {
        const { metadata, status } = JSON.parse(await run('kubectl get statefulset/raft -o json'));
        return (status.observedGeneration === metadata.generation && status.readyReplicas === readyCount) || undefined;
      },
      WAIT_MS,
    );
  const markReady = (pod: string) =>
    run(`kubectl wait --for=create --timeout=3m pod/${pod}
      kubectl patch pod/${pod} --subresource status \\
        --patch '{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}'`);
  const guide = readDocument('docs/guides/upgrade.md').split('\n## Kubernetes\n')[1] ?? '';
  const [begin = '', replace = '', finish = ''] = blocksOf(guide).map(({ text }) => text);
  const replacePod = (pod: string, mayStopCode: number) =>
    run(`kubectl() { if [ "$1" = exec ]; then return ${mayStopCode}; fi; command kubectl "$@"; }
      ${replace.replace('raft-2', pod)}`);

  const archive = join(shell.cwd, 'old.tar');
  execFileSync('git', ['archive', '--prefix=old/', '--output', archive, RELEASE_0_4_0, 'deploy'], { cwd: ROOT });
  cpSync(join(ROOT, 'deploy'), join(shell.cwd, 'deploy'), { recursive: true });
  await run(`tar -xf old.tar
    kubectl create namespace raft
    kubectl config set-context --current --namespace raft
    kubectl wait --for=create --timeout=3m serviceaccount/default
    kubectl apply -k old/deploy/kubernetes`);
  for (const pod of ['raft-1', 'raft-2']) await markReady(pod);
  await waitForController(2);
  const uids = await listPods('metadata.uid');
  const [oldImage] = await listImages();

  for (const change of ['kubectl apply -k deploy/kubernetes', 'kubectl rollout restart statefulset/raft', begin]) {
    await run(change);
    await run(`kubectl wait --timeout=3m statefulset/raft \\
      --for=jsonpath='{.status.observedGeneration}'=$(kubectl get statefulset/raft -o jsonpath='{.metadata.generation}')`);
    expect(await listPods('metadata.uid')).toEqual(uids);
  }
  await expect(replacePod('raft-2', 3)).rejects.toThrow('failed');
  expect(await listPods('metadata.uid')).toEqual(uids);

  for (const pod of ['raft-0', 'raft-2', 'raft-1']) {
    await replacePod(pod, 0);
    await markReady(pod);
  }
  await waitForController(3);
  await run(finish);
  const images = await listImages();
  expect(images).toHaveLength(3);
  expect(images).not.toContain(oldImage);

  // A pod that is evicted later must not return to the old version.
  await run('kubectl delete pod/raft-1');
  await markReady('raft-1');
  expect(await listImages()).toEqual(images);
}, 600_000);
