// Questions about a deleted Kubernetes object.

import { isRecord, type JsonObject } from '../../../lib/json.ts';
import { toKubectlObject } from '../../kubernetes/to-yaml.ts';
import type { Deletion } from './deletions.ts';
import type { ObjectKey } from './object-key.ts';

type Decoded = { object?: JsonObject | undefined; unknownFields?: readonly string[]; problem?: string };

export function readObject(value: Uint8Array | undefined): Decoded {
  return value === undefined ? {} : toKubectlObject(value);
}

export function isTerminating({ end }: Deletion): boolean {
  return !Number.isFinite(end);
}

export function formatResource({ resource, group }: ObjectKey): string {
  return group === undefined ? resource : `${resource}.${group}`;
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

export function findController(object: JsonObject): JsonObject | undefined {
  return findOwners(object).find((owner) => owner.controller === true);
}

/** Whether this is the account `default` as Kubernetes creates it. Its `managedFields` do not record later changes. */
export function isPlainDefaultAccount(object: JsonObject | undefined): boolean {
  if (object?.kind !== 'ServiceAccount' || findField(object.metadata, 'name') !== 'default') return false;
  const secrets = findList(object, 'secrets').map((each) => String(findField(each, 'name')));
  return (
    (object.imagePullSecrets ?? object.automountServiceAccountToken) === undefined &&
    (findField(object.metadata, 'labels') ?? findField(object.metadata, 'annotations')) === undefined &&
    secrets.every((name) => name.startsWith('default-token-'))
  );
}

const CHILD_KINDS = /^(?:Pod|ReplicaSet|ControllerRevision|Job|EndpointSlice|PersistentVolumeClaim|ResourceClaim)$/;

/** Whether Kubernetes creates the object again by itself. Nothing shows whether an operator does. */
export function isRecreatedByController(deletion: Deletion): boolean {
  const { object } = readObject(deletion.object && deletion.value);
  if (object === undefined) return false;
  const controller = findController(object);
  const name = findField(object, 'metadata', 'name');
  const kind = findBuiltInKind(object);
  // A StatefulSet would create its claim with an empty volume.
  if (kind === 'PersistentVolumeClaim' && controller?.kind !== 'Pod') return false;
  if (kind === 'ConfigMap' && (name === 'kube-root-ca.crt' || name === 'openshift-service-ca.crt')) return true;
  if (findField(object.metadata, 'labels', 'kube-aggregator.kubernetes.io/automanaged') !== undefined) return true;
  const managers = findList(object, 'metadata', 'managedFields').map((entry) => findField(entry, 'manager'));
  if (isPlainDefaultAccount(object) || (kind === 'Endpoints' && managers.includes('kube-controller-manager')))
    return true;
  return controller !== undefined && findBuiltInKind(controller) !== undefined && CHILD_KINDS.test(kind ?? '');
}

/** Tests whether a Job or Pod has ended with one of the outcomes. */
export function hasFinished(object: JsonObject | undefined, outcomes: readonly unknown[]): boolean {
  const kind = object && findBuiltInKind(object);
  if (kind === 'Pod') return outcomes.includes(findField(object, 'status', 'phase'));
  const isMet = (each: unknown) => outcomes.includes(findField(each, 'type')) && findField(each, 'status') === 'True';
  return kind === 'Job' && findList(object, 'status', 'conditions').some(isMet);
}
