// Gives each claim a directory that is tied to the host of its first pod. It enforces neither sizes nor access modes.

import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from 'undici';

const [ca, cert, key] = ['ca.crt', 'admin.crt', 'admin.key'].map((name) => readFileSync(`pki/${name}`));
const server = new Client(`https://${process.argv[2]}:6443`, { connect: { ca, cert, key } });

async function callApi(method, path, object) {
  const headers = { 'content-type': 'application/json' };
  const { body } = await server.request({ method, path: `/api/v1/${path}`, headers, body: JSON.stringify(object) });
  return body.json();
}

async function createVolume({ metadata: { name, namespace, uid }, spec }, host) {
  const path = resolve(`volumes/pvc-${uid}`);
  // A new ext4 file system looks like this.
  mkdirSync(path, { recursive: true, mode: 0o755 });
  mkdirSync(`${path}/lost+found`, { recursive: true, mode: 0o700 });
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [host] }];
  await callApi('POST', 'persistentvolumes', {
    metadata: { name: `pvc-${uid}`, annotations: { 'pv.kubernetes.io/provisioned-by': 'raft-test/directory' } },
    spec: {
      capacity: spec.resources.requests,
      accessModes: spec.accessModes,
      storageClassName: 'standard',
      local: { path },
      persistentVolumeReclaimPolicy: 'Delete',
      claimRef: { name, namespace, uid },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
  });
}

for (; ; await sleep(1_000)) {
  for (const claim of (await callApi('GET', 'persistentvolumeclaims')).items) {
    const host = claim.metadata.annotations?.['volume.kubernetes.io/selected-node'];
    if (host !== undefined && claim.spec.volumeName === undefined) await createVolume(claim, host);
  }
  for (const { metadata, spec, status } of (await callApi('GET', 'persistentvolumes')).items) {
    if (status.phase !== 'Released' || spec.persistentVolumeReclaimPolicy !== 'Delete') continue;
    rmSync(`volumes/${metadata.name}`, { recursive: true, force: true });
    await callApi('DELETE', `persistentvolumes/${metadata.name}`);
  }
}
