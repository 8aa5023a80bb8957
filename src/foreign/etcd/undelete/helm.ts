// Helm keeps a record of each revision of a release in a Secret or ConfigMap. `helm uninstall` changes the status in the
// last record before it deletes anything, and Helm refuses to upgrade a release with that status.

import { gunzipSync, gzipSync } from 'node:zlib';
import type { JsonObject } from '../../../lib/json.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { findField } from './stored-object.ts';

const RELEASE_BYTES_MAX = 64 * 1024 * 1024;

export interface UninstalledRelease {
  readonly record: JsonObject;
  /** One of the manifests that belong to the release. */
  readonly member: JsonObject;
  readonly statusBefore: 'deployed' | 'failed';
}

export function isHelmRecordKey(key: string): boolean {
  return key.includes('/sh.helm.release.v1.');
}

const findLabel = (object: JsonObject, name: string) => findField(object.metadata, 'labels', name);
const findAnnotation = (object: JsonObject, name: string) => findField(object.metadata, 'annotations', name);
const formatReleaseId = (record: JsonObject) =>
  `${findField(record.metadata, 'namespace')}/${findLabel(record, 'name')}`;
const formatOwningReleaseId = (member: JsonObject) =>
  ['namespace', 'name'].map((part) => findAnnotation(member, `meta.helm.sh/release-${part}`)).join('/');

export function findReleaseNamespace(object: JsonObject = {}): unknown {
  return findAnnotation(object, 'meta.helm.sh/release-namespace');
}

/** Identifies the release of a record, or of an object that Helm installed. */
export function findReleaseId(object: JsonObject = {}): string | undefined {
  if (findLabel(object, 'owner') === 'helm') return formatReleaseId(object);
  return findReleaseNamespace(object) === undefined ? undefined : formatOwningReleaseId(object);
}

export function isHelmHook(object: JsonObject): boolean {
  return findAnnotation(object, 'helm.sh/hook') !== undefined;
}

/** A new installation counts its revisions from 1 again, so it has a younger record with a lower number. */
export function isReinstalled(record: JsonObject, existing: readonly JsonObject[]): boolean {
  const findCreation = (each: JsonObject) => Date.parse(String(findField(each.metadata, 'creationTimestamp')));
  return existing.some(
    (each) =>
      formatReleaseId(each) === formatReleaseId(record) &&
      Number(findLabel(each, 'version')) < Number(findLabel(record, 'version')) &&
      findCreation(each) > findCreation(record),
  );
}

/** Lists the uninstalled releases that the manifests bring back. `existing` has the records that were not deleted. */
export function listUninstalledReleases(
  manifests: readonly JsonObject[],
  existing: readonly JsonObject[],
): readonly UninstalledRelease[] {
  // An object with a resource policy may have outlived a release that was uninstalled on purpose.
  const members = manifests.filter((each) => findAnnotation(each, 'helm.sh/resource-policy') === undefined);
  const membersById = new Map(members.map((each) => [formatOwningReleaseId(each), each]));
  const records = [...existing, ...manifests]
    .filter((each) => findLabel(each, 'owner') === 'helm')
    .sort((a, b) => Number(findLabel(a, 'version')) - Number(findLabel(b, 'version')));
  const deployedIds = new Set(records.filter((each) => findLabel(each, 'status') === 'deployed').map(formatReleaseId));
  return [...new Map(records.map((each) => [formatReleaseId(each), each]))].flatMap(([id, record]) => {
    const status = findLabel(record, 'status');
    const isRestored = membersById.has(id) || (status === 'uninstalling' && manifests.includes(record));
    if (!isRestored || (status !== 'uninstalling' && status !== 'uninstalled')) return [];
    // A revision that succeeds supersedes the one that was deployed.
    return { record, member: membersById.get(id) ?? record, statusBefore: deployedIds.has(id) ? 'failed' : 'deployed' };
  });
}

/**
 * Sets the status back in the record itself, because `helm rollback` would also undo what was changed without Helm,
 * such as a rotated password. Returns false if the record cannot be decoded.
 */
export function resetReleaseStatus({ record, statusBefore: status }: UninstalledRelease): boolean {
  // The release is JSON in gzip in base64, which a Secret encodes once more.
  const encoding = record.kind === 'Secret' ? 'base64' : 'utf8';
  try {
    const packed = Buffer.from(Buffer.from(String(findField(record.data, 'release')), encoding).toString(), 'base64');
    const release = JSON.parse(gunzipSync(packed, { maxOutputLength: RELEASE_BYTES_MAX }).toString());
    Object.assign(release.info, { status, deleted: undefined, description: 'Restored by raft log undelete' });
    const text = gzipSync(JSON.stringify(release), { level: 9 }).toString('base64');
    Object.assign(record, { data: { release: Buffer.from(text).toString(encoding) } });
  } catch {
    return false;
  }
  Object.assign(findField(record.metadata, 'labels') as JsonObject, { status });
  return true;
}

export function formatRollbackCommand({ record }: UninstalledRelease): string {
  const args = [findLabel(record, 'name'), findLabel(record, 'version'), '-n', findField(record.metadata, 'namespace')];
  const driver = record.kind === 'Secret' ? '' : 'HELM_DRIVER=configmap ';
  return `${driver}helm rollback --no-hooks ${args.map(String).map(quoteShellArg).join(' ')}`;
}
