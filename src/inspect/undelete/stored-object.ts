// Questions about a deleted Kubernetes object.

import { isRecord, type JsonObject } from '../../lib/json.ts';
import { toKubectlObject } from '../systems/etcd/kubernetes/to-yaml.ts';
import type { Deletion } from './deletions.ts';

type Decoded = { object?: JsonObject | undefined; unknownFields?: readonly string[]; problem?: string };

export function readObject(value: Uint8Array | undefined): Decoded {
  return value === undefined ? {} : toKubectlObject(value);
}

export function findField(json: unknown, ...path: readonly string[]): unknown {
  return path.reduce((parent, name) => (isRecord(parent) ? parent[name] : undefined), json);
}

export function findList(json: unknown, ...path: readonly string[]): readonly unknown[] {
  const list = findField(json, ...path);
  return Array.isArray(list) ? list : [];
}

export function findOwners(object: JsonObject | undefined): readonly JsonObject[] {
  return findList(object, 'metadata', 'ownerReferences').filter(isRecord);
}

/** Returns the kind of a built-in object. A custom resource can have the same kind, as Knative's Service does. */
export function findBuiltInKind({ apiVersion, kind }: JsonObject): string | undefined {
  return /^(?:[^.]*|.*\.k8s\.io\/.*)$/.test(String(apiVersion)) ? String(kind) : undefined;
}

/** Whether Kubernetes or an operator creates the object again by itself. */
export function isRecreatedByController(deletion: Deletion): boolean {
  const { object } = readObject(deletion.object && deletion.value);
  if (object === undefined) return false;
  const controller = findOwners(object).find((owner) => owner.controller === true);
  const name = findField(object, 'metadata', 'name');
  const kind = findBuiltInKind(object);
  // A controller would create these with a new password, or with an empty volume.
  if (kind === 'Secret' || (kind === 'PersistentVolumeClaim' && controller?.kind !== 'Pod')) return false;
  if (kind === 'ConfigMap' && (name === 'kube-root-ca.crt' || name === 'openshift-service-ca.crt')) return true;
  if (findField(object.metadata, 'labels', 'kube-aggregator.kubernetes.io/automanaged') !== undefined) return true;
  const managers = findList(object, 'metadata', 'managedFields').map((entry) => findField(entry, 'manager'));
  if (kind === 'ServiceAccount' && name === 'default' && managers.length === 0) return true;
  return controller !== undefined || (kind === 'Endpoints' && managers.includes('kube-controller-manager'));
}

/** Tests whether a Job or Pod has ended with one of the outcomes. */
export function hasFinished(object: JsonObject | undefined, outcomes: readonly unknown[]): boolean {
  const kind = object && findBuiltInKind(object);
  if (kind === 'Pod') return outcomes.includes(findField(object, 'status', 'phase'));
  const isMet = (each: unknown) => outcomes.includes(findField(each, 'type')) && findField(each, 'status') === 'True';
  return kind === 'Job' && findList(object, 'status', 'conditions').some(isMet);
}
