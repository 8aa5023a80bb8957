// Keeps the storage of claims, and binds restored claims to it again. A storage driver erases a volume with the reclaim
// policy Delete as soon as its claim is gone.

import type { JsonObject } from '../../../lib/json.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import type { Deletion, DeletionHistory } from './deletions.ts';
import { findField, findOwners, isTerminating, readObject } from './stored-object.ts';

/** The claims and volumes that are still in the cluster, terminating or not. */
export interface Storage {
  readonly claimsByKey: ReadonlyMap<string, JsonObject>;
  readonly volumesByName: ReadonlyMap<string, JsonObject>;
}

export function isStorageKey(key: string): boolean {
  return /\/persistentvolume(?:claim)?s\//.test(key);
}

export function readStorage({ existing, deletions }: DeletionHistory): Storage {
  const storage = { claimsByKey: new Map<string, JsonObject>(), volumesByName: new Map<string, JsonObject>() };
  const terminating = deletions.filter(isTerminating).map(({ key, lastValue }) => [key, { value: lastValue }] as const);
  for (const [key, { value }] of [...existing, ...terminating]) {
    const { object } = readObject(isStorageKey(key) ? value : undefined);
    if (object?.kind === 'PersistentVolumeClaim') storage.claimsByKey.set(key, object);
    if (object?.kind === 'PersistentVolume') storage.volumesByName.set(key.slice(key.lastIndexOf('/') + 1), object);
  }
  return storage;
}

export function findVolumeName(claim: JsonObject | undefined): string | undefined {
  const name = claim?.kind === 'PersistentVolumeClaim' && findField(claim.spec, 'volumeName');
  return typeof name === 'string' ? name : undefined;
}

/** Returns NAMESPACE/NAME if the deletion is that of a volume which is still bound. */
export function findBoundClaim({ lastValue }: Deletion): string | undefined {
  const { object } = readObject(lastValue);
  if (object?.kind !== 'PersistentVolume' || findField(object.status, 'phase') !== 'Bound') return undefined;
  return ['namespace', 'name'].map((each) => findField(object.spec, 'claimRef', each)).join('/');
}

export function isReclaimed(volume: JsonObject | undefined): boolean {
  return ['Delete', 'Recycle'].includes(String(findField(volume?.spec, 'persistentVolumeReclaimPolicy')));
}

/** Lists the volumes that may be erased with a deleted volume, claim, namespace, or owner of claims. */
export function listVolumesAtRisk({ claimsByKey, volumesByName }: Storage, deletion: Deletion): readonly string[] {
  const { object } = readObject(deletion.lastValue);
  const { resource, namespace, name } = deletion.object ?? {};
  const uid = findField(object?.metadata, 'uid');
  const isAffected = (claim: unknown) =>
    resource === 'persistentvolumeclaims'
      ? findField(claim, 'namespace') === namespace && findField(claim, 'name') === name
      : object?.kind === 'Namespace' && findField(claim, 'namespace') === name;
  const volumes = [...volumesByName].filter(([volumeName, { spec }]) =>
    resource === 'persistentvolumes' ? volumeName === name : isAffected(findField(spec, 'claimRef')),
  );
  // A volume that is older than a log is known only through its claim, and may have any policy.
  const claims = [...claimsByKey.values()].filter(
    (claim) => isAffected(claim.metadata) || findOwners(claim).some((owner) => owner.uid === uid),
  );
  const names = [...volumes.map(([each]) => each), ...claims.flatMap((claim) => findVolumeName(claim) ?? [])];
  return names.filter((each) => !volumesByName.has(each) || isReclaimed(volumesByName.get(each)));
}

export function formatRetainCommand(volumeName: string): string {
  return `kubectl patch pv ${quoteShellArg(volumeName)} -p '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'`;
}

/** The cluster may have changed since the copy, and a shell continues after an error, so the steps are chained. */
export function formatReplaceCommand(claim: string, oldVolume: string, newVolume: string): string {
  const test = `test "$(kubectl get ${claim} -o 'jsonpath={.spec.volumeName}')" = ${quoteShellArg(newVolume)}`;
  return [...[oldVolume, newVolume].map(formatRetainCommand), test, `kubectl delete ${claim}`].join(' && ');
}

/** Returns the commands that let a claim bind its volume again, or undefined if it needs a new volume. */
export function planBinding(storage: Storage, claim: Deletion, volumeName: string): readonly string[] | undefined {
  const volume = storage.volumesByName.get(volumeName);
  const current = storage.claimsByKey.get(claim.key);
  const holder = findVolumeName(current) === volumeName ? current?.metadata : undefined;
  const reference = volume === undefined ? holder : findField(volume.spec, 'claimRef');
  const [uid, namespace, name] = ['uid', 'namespace', 'name'].map((each) => findField(reference, each));
  if (volume !== undefined && name === undefined) return [];
  // The uid can differ, because the volume may have belonged to a later claim of the same name.
  if (namespace !== claim.object?.namespace || name !== claim.object?.name) return undefined;
  if (typeof uid !== 'string') return [];
  // The test keeps the command from taking the volume from a claim that has bound it since.
  const patch = JSON.stringify([
    { op: 'test', path: '/spec/claimRef/uid', value: uid },
    { op: 'remove', path: '/spec/claimRef/uid' },
  ]);
  return [`kubectl patch pv ${quoteShellArg(volumeName)} --type=json -p ${quoteShellArg(patch)}`];
}
