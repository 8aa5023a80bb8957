// Runs the first step of the guide's recovery against the real StatefulSet controller and garbage collector.

import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { blocksOf, ROOT, readDocument } from '../docs/markdown.ts';
import { startEtcd } from './etcd.ts';
import { runScript } from './etcd-shell.ts';
import { startControlPlane } from './kube.ts';

it('stopping the pods for a recovery keeps every claim, and activates no template unasked', async (context) => {
  const shell = await startControlPlane(await startEtcd(context), context, '', ['statefulset']);
  const run = (script: string) => runScript(script, shell);
  const wait = (args: string) => run(`kubectl wait --timeout=3m ${args}`);
  const list = (kind: string, field: string) =>
    run(`kubectl get ${kind} -l app.kubernetes.io/name=raft -o jsonpath='{.items[*].${field}}'`);
  const setFinalizers = (json: string) =>
    run(`kubectl patch pod/raft-0 pod/raft-1 pod/raft-2 --type merge --patch '{"metadata":{"finalizers":${json}}}'`);
  const start = async () => {
    await run('kubectl apply -k deploy/kubernetes');
    await wait(`statefulset/raft --for=jsonpath='{.status.replicas}'=3`);
  };
  const [block] = blocksOf(
    readDocument('docs/guides/containers.md').split('# Recover from a lost majority\n')[1] ?? '',
  );
  const [stop = ''] = block?.text.split(' &&') ?? [];
  async function refusePendingImage(): Promise<readonly string[]> {
    await run('kubectl set image statefulset/raft raft=localhost/raft:pending');
    const refusal = await run(stop).catch(String);
    expect(refusal).toContain('Nothing was changed.');
    return refusal.match(/^ {2}(kubectl|export) .*/gm) ?? [];
  }
  cpSync(join(ROOT, 'deploy'), join(shell.cwd, 'deploy'), { recursive: true });
  await run('kubectl create namespace raft; kubectl config set-context --current --namespace raft');
  await wait('--for=create serviceaccount/default');
  await start();
  const claims = await list('pvc', 'metadata.uid');
  const images = await list('pods', 'spec.containers[0].image');

  // Without a kubelet, pods vanish at once. The finalizer holds up a scale-down, as a dead host does.
  await setFinalizers('["example.com/stopping"]');
  const spec = { replicas: 2, persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete', whenDeleted: 'Delete' } };
  await run(`kubectl patch statefulset/raft --patch '${JSON.stringify({ spec })}'`);
  await wait(`pvc/data-raft-2 --for=jsonpath='{.metadata.ownerReferences[0].kind}'=Pod`);
  const [undo] = await refusePendingImage();
  await run(`${undo}\n${stop}`);
  await wait(`pod/raft-0 --for=jsonpath='{.metadata.deletionTimestamp}'`);
  expect(await list('pvc', 'metadata.ownerReferences[*].kind')).not.toContain('Pod');
  await setFinalizers('null');
  await wait(`statefulset/raft --for=jsonpath='{.status.replicas}'=0`);
  await start();
  expect(await list('pvc', 'metadata.uid')).toBe(claims);
  expect(await list('pods', 'spec.containers[0].image')).toBe(images);

  await run(`kubectl patch pvc/data-raft-1 --patch '{"metadata":{"finalizers":["example.com/in-use"]}}'`);
  await run('kubectl delete pvc/data-raft-1 --wait=false');
  const [, accept] = await refusePendingImage();
  expect(await run(`${accept}\n${stop}`)).toMatch(/^data-raft-1 was deleted earlier.*\n.* scaled/);
}, 900_000);
