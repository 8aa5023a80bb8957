// Turns a stored Kubernetes object into one that the API server accepts as new, and that means the same.

import { isRecord, type JsonObject } from '../../../lib/json.ts';
import { findBuiltInKind, findField, findList } from './stored-object.ts';

const SERVER_METADATA = `uid resourceVersion generation selfLink creationTimestamp deletionTimestamp
  deletionGracePeriodSeconds managedFields ownerReferences`.split(/\s+/);

const SERVER_ANNOTATIONS = `deployment.kubernetes.io/revision deprecated.daemonset.template.generation
  pv.kubernetes.io/bind-completed pv.kubernetes.io/bound-by-controller volume.kubernetes.io/selected-node
  volume.kubernetes.io/storage-provisioner volume.beta.kubernetes.io/storage-provisioner
  kubernetes.io/service-account.uid`.split(/\s+/);

const SERVER_FINALIZERS = `orphan foregroundDeletion kubernetes.io/pvc-protection kubernetes.io/pv-protection
  customresourcecleanup.apiextensions.k8s.io service.kubernetes.io/load-balancer-cleanup`.split(/\s+/);

const JOB_LABELS = ['controller-uid', 'job-name', 'batch.kubernetes.io/controller-uid', 'batch.kubernetes.io/job-name'];

function removeFields(json: unknown, ...names: readonly string[]): void {
  if (isRecord(json)) for (const name of names) Reflect.deleteProperty(json, name);
}

/** Returns a copy of the object without what the server and its controllers have set. */
export function buildManifest(object: JsonObject): JsonObject {
  const manifest = structuredClone(object);
  const { metadata, spec } = manifest;
  // `managedFields` tells an address that a user chose from one that the server allocated.
  const clientFields = findList(object, 'metadata', 'managedFields').filter((each) => !findField(each, 'subresource'));
  const removeUnlessChosen = (json: unknown, path: readonly string[], ...names: readonly string[]) => {
    if (!clientFields.some((entry) => names.some((name) => findField(entry, 'fieldsV1', ...path, `f:${name}`))))
      removeFields(json, ...names);
  };
  removeUnlessChosen(manifest, [], 'status');
  removeFields(metadata, ...SERVER_METADATA);
  removeFields(findField(metadata, 'annotations'), ...SERVER_ANNOTATIONS);
  if (Object.keys(findField(metadata, 'annotations') ?? {}).length === 0) removeFields(metadata, 'annotations');
  const finalizers = findList(metadata, 'finalizers').filter((name) => !SERVER_FINALIZERS.includes(String(name)));
  if (finalizers.length === 0) removeFields(metadata, 'finalizers');
  else Object.assign(metadata as JsonObject, { finalizers });
  const kind = findBuiltInKind(object);
  if (kind === 'Service') {
    if (findField(spec, 'clusterIP') !== 'None') removeUnlessChosen(spec, ['f:spec'], 'clusterIP', 'clusterIPs');
    removeUnlessChosen(spec, ['f:spec'], 'healthCheckNodePort');
    for (const port of findList(spec, 'ports').filter(isRecord))
      removeUnlessChosen(
        port,
        ['f:spec', 'f:ports', `k:{"port":${port.port},"protocol":"${port.protocol}"}`],
        'nodePort',
      );
  } else if (kind === 'Job' && findField(spec, 'manualSelector') !== true) {
    removeFields(spec, 'selector');
    for (const holder of [manifest, findField(spec, 'template')])
      removeFields(findField(holder, 'metadata', 'labels'), ...JOB_LABELS);
  } else if (kind === 'Pod') {
    removeUnlessChosen(spec, ['f:spec'], 'nodeName');
    removeFields(spec, 'ephemeralContainers');
  } else if (kind === 'PersistentVolume') removeFields(findField(spec, 'claimRef'), 'uid', 'resourceVersion');
  // The token names the old uid of its account. Kubernetes fills in a new one.
  else if (kind === 'Secret' && object.type === 'kubernetes.io/service-account-token') removeFields(manifest, 'data');
  return manifest;
}

/** Server-side apply rejects a list with two items of one key, such as a repeated variable, which other writes allow. */
export function hasDuplicateEntries(json: unknown): boolean {
  if (!Array.isArray(json)) return isRecord(json) && Object.values(json).some(hasDuplicateEntries);
  const keys = json.filter(isRecord).flatMap(({ containerPort, port, protocol, mountPath, ip, name }) => {
    const key = containerPort ?? port ?? mountPath ?? ip ?? name;
    return key === undefined ? [] : JSON.stringify([key, protocol]);
  });
  return new Set(keys).size < keys.length || json.some(hasDuplicateEntries);
}

/**
 * What an object needs comes before it; `*` stands for workloads and all other kinds. A LimitRange must give its defaults
 * to new pods. A new quota, or a webhook whose server is not back yet, would reject the objects after it.
 */
const KIND_ORDER = `Namespace PriorityClass StorageClass ServiceAccount Secret ConfigMap PersistentVolume
  PersistentVolumeClaim ClusterRole Role ClusterRoleBinding RoleBinding NetworkPolicy Service LimitRange * ResourceQuota
  APIService MutatingWebhookConfiguration ValidatingWebhookConfiguration`.split(/\s+/);

export function rankForApply(manifest: JsonObject): number {
  const rank = KIND_ORDER.indexOf(findBuiltInKind(manifest) ?? '*');
  return rank < 0 ? KIND_ORDER.indexOf('*') : rank;
}
