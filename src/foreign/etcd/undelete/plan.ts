// Decides what to write for the chosen deletions, and which commands bring it back.

import { isDeepStrictEqual } from 'node:util';
import { createUsageError } from '../../../lib/errors.ts';
import type { JsonObject } from '../../../lib/json.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { isUndecodable } from '../../kubernetes/decodability.ts';
import { findEncryptionKey } from '../../kubernetes/decode-object.ts';
import { formatYamlDocument, quoteYamlString } from '../../kubernetes/to-yaml.ts';
import { isKubernetesSecret } from '../format/secrets.ts';
import type { Deletion, DeletionHistory } from './deletions.ts';
import {
  formatRollbackCommand,
  isHelmHook,
  isHelmRecordKey,
  isReinstalled,
  listUninstalledReleases,
  resetReleaseStatus,
} from './helm.ts';
import { formatManagersCommand, formatManagersComment } from './managers.ts';
import { buildManifest, hasDuplicateEntries, rankForApply } from './manifest.ts';
import { isKeyNamed, isNamed } from './names.ts';
import { formatObjectName, isContainer, isCustomResource, type ObjectKey } from './object-key.ts';
import type { Remark } from './remarks.ts';
import { chooseLastDeletions, findAmbiguousName, type UndeleteRequest } from './select.ts';
import {
  findBuiltInKind,
  findController,
  findOwners,
  formatResource,
  hasFinished,
  isPlainDefaultAccount,
  isRecreatedByController,
  isTerminating,
  readObject,
} from './stored-object.ts';
import { formatTransactions, getStoredValue } from './transactions.ts';
import {
  findBoundClaim,
  findVolumeName,
  formatReplaceCommand,
  formatRetainCommand,
  isReclaimed,
  listVolumesAtRisk,
  planBinding,
  readStorage,
  type Storage,
} from './volumes.ts';

export interface UndeletePlan {
  readonly format: 'kubectl' | 'etcdctl';
  readonly written: Deletion[];
  readonly remarks: Map<Remark, Deletion[]>;
  /** The request that acts on a remark. */
  readonly alternatives: Map<Remark, UndeleteRequest>;
  readonly files: { readonly path: string; readonly chunks: Iterable<string> }[];
  /** Scripts run these unseen, so they never delete anything. */
  readonly commands: string[];
  /** The commands that delete live claims, if the user decides to replace them. */
  readonly claimReplacements: string[];
}

export type PlanRequest = UndeleteRequest & { readonly output: string };

interface Document {
  readonly deletion: Deletion;
  readonly object: JsonObject;
  readonly manifest: JsonObject;
  readonly unknownFields: readonly string[];
}

/** Keys and prefixes are written as they are stored. Otherwise, Kubernetes objects are written for kubectl. */
export function createPlan(chosen: readonly Deletion[], { prefix, names }: UndeleteRequest): UndeletePlan {
  const isRaw = prefix !== undefined || chosen.every(({ key, object }) => !object || isKeyNamed(key, names));
  const format = isRaw ? 'etcdctl' : 'kubectl';
  return {
    format,
    written: [],
    remarks: new Map(),
    alternatives: new Map(),
    files: [],
    commands: [],
    claimReplacements: [],
  };
}

export function planUndelete(history: DeletionHistory, selected: readonly Deletion[], request: PlanRequest) {
  const { name, namespaces } = findAmbiguousName(selected, request.names) ?? {};
  if (namespaces)
    throw createUsageError(`Several namespaces had ${name}: ${namespaces.join(', ')}. Add --namespace NAME.`);
  const { chosen, earlier } = chooseLastDeletions(selected, request);
  const plan = createPlan(chosen, request);
  const isRaw = plan.format === 'etcdctl';
  for (const deletion of earlier) if (!isRecreatedByController(deletion)) addRemark(plan, 'deleted-earlier', deletion);
  const lastDeletions = new Map(history.deletions.map((each) => [each.key, each]));
  const wanted = new Map(chosen.map((each) => [each.key, each]));
  const chosenSet = new Set(chosen);
  const records = readHelmRecords(history);
  // A loop over a map also visits the items that it adds.
  for (const deletion of wanted.values()) {
    const existing = history.existing.get(deletion.key);
    // Server-side apply adds the settings to the account that Kubernetes has created in the meantime.
    const isReplaced = existing !== undefined && (isRaw || !isPlainDefaultAccount(readObject(existing.value).object));
    const mayReplace = !isRaw && isNamed(deletion, request.names);
    const omission = isReplaced && !mayReplace ? 'exists-again' : findOmission(deletion, request, isRaw, records);
    if (omission !== undefined) {
      addRemark(plan, omission, deletion);
      continue;
    }
    plan.written.push(deletion);
    if (isDamaged(deletion)) addRemark(plan, 'damaged', deletion);
    if (isReplaced) addRemark(plan, 'overwrites', deletion);
    if (!chosenSet.has(deletion)) addRemark(plan, 'needed', deletion);
    if (isRaw && findEncryptionKey(getStoredValue(deletion))) addRemark(plan, 'still-encrypted', deletion);
    if (deletion.freePage) addRemark(plan, 'free-page', deletion);
    if (deletion.freePage && deletion.freePage !== 'last') addRemark(plan, `${deletion.freePage}-version`, deletion);
    if (deletion.isPossiblyOutdated) addRemark(plan, 'possibly-outdated', deletion);
    if (deletion.mayNeverHaveExisted) addRemark(plan, 'possibly-never-existed', deletion);
    for (const key of isRaw ? [] : listRequiredKeys(deletion)) {
      const required = lastDeletions.get(key);
      if (required !== undefined && !history.existing.has(key) && !wanted.has(key)) wanted.set(key, required);
    }
  }
  if (plan.written.length === 0) return plan;
  if (isRaw) addTransactions(plan, history, request.output);
  else addManifests(plan, history, request);
  return plan;
}

const isDamaged = ({ key, value }: Deletion) => isUndecodable(value ?? null, key);

/** Lists the deletions whose keys an EncryptionConfiguration should have. */
export function listNeedingKeys(deletions: readonly Deletion[], includesSecrets: boolean): readonly Deletion[] {
  const workingKeys = new Set(deletions.map(({ ciphertext }) => findEncryptionKey(ciphertext)?.label));
  return deletions.filter(({ object, value, freePage }) => {
    const needed = findEncryptionKey(value);
    if (needed === undefined || needed.isInKms) return false;
    const isOverwritten = freePage !== undefined && workingKeys.has(needed.label);
    return !isOverwritten && (includesSecrets || object?.resource !== 'secrets');
  });
}

export function addRemark({ remarks }: UndeletePlan, code: Remark, deletion: Deletion): void {
  if (!remarks.has(code)) remarks.set(code, []);
  remarks.get(code)?.push(deletion);
}

/** Lists the keys of the namespace, the definition and the volume without which an object cannot work. */
function listRequiredKeys(deletion: Deletion): readonly string[] {
  return [...(deletion.object?.containerKeys ?? []), findVolumeKey(deletion)].filter((key) => key !== undefined);
}

function findVolumeKey({ object, value }: Deletion): string | undefined {
  if (object?.resource !== 'persistentvolumeclaims') return undefined;
  const name = findVolumeName(readObject(value).object);
  return name === undefined ? undefined : `${object.root}/persistentvolumes/${name}`;
}

export function findOmission(
  deletion: Deletion,
  { names, secrets }: UndeleteRequest,
  isRaw: boolean,
  helmRecords: readonly JsonObject[],
): Remark | undefined {
  const { key, value, lastValue } = deletion;
  if (value === undefined) return 'unknown-value';
  const isSecret = deletion.ciphertext !== undefined || isKubernetesSecret(key, value);
  const secretOmission = secrets !== true && isSecret ? 'needs-secrets' : undefined;
  // One key that still exists would fail the transaction for all others.
  const isLingering = isTerminating(deletion) && !deletion.container && !isContainer(deletion.object);
  if (isRaw && isLingering && !isKeyNamed(key, names)) return 'still-exists';
  // The replay has keys only as text, in which this character replaces the bytes that are not UTF-8.
  if (isRaw) return key.includes('\ufffd') ? 'binary-key' : secretOmission;
  const { object, problem } = readObject(deletion.object && value);
  if (object === undefined) return problem === 'encrypted' ? 'encrypted' : 'undecodable';
  if (isNamed(deletion, names)) return secretOmission;
  if (isHelmRecordKey(key) && isReinstalled(object, helmRecords)) return 'release-reinstalled';
  if (isRecreatedByController(deletion)) return 'created-by-controller';
  // An operator would create these with a new password, or with an empty volume.
  const hasData = ['Secret', 'PersistentVolumeClaim'].includes(findBuiltInKind(object) ?? '');
  if (findController(object) !== undefined && !hasData) return 'owned-by-operator';
  if (!isTerminating(deletion) && isReclaimed(readObject(lastValue).object)) return 'storage-deleted';
  // A Job that fails while its namespace is terminating has only lost its pods.
  const hasSucceeded = hasFinished(readObject(lastValue).object, ['Complete', 'SuccessCriteriaMet']);
  if (hasSucceeded || hasFinished(object, ['Succeeded', 'Failed', 'FailureTarget'])) return 'finished';
  return deletion.isPossiblyOutdated && findBuiltInKind(object) === 'Job' ? 'possibly-finished' : secretOmission;
}

function addTransactions(plan: UndeletePlan, history: DeletionHistory, output: string): void {
  const { chunks, command } = formatTransactions(plan.written, output);
  protectVolumes(plan, readStorage(history), plan.written.filter(isTerminating));
  plan.files.push({ path: output, chunks });
  plan.commands.push(command);
}

function addManifests(plan: UndeletePlan, history: DeletionHistory, { names, output }: PlanRequest): void {
  const documents = plan.written.map((deletion) => buildDocument(plan, deletion));
  documents.sort((a, b) => rankForApply(a.manifest) - rankForApply(b.manifest));
  const storage = readStorage(history);
  const bindings = bindClaims(plan, storage, documents);
  const terminating = listAwaited(plan, history);
  const claims = plan.written.filter(({ object }) => object?.resource === 'persistentvolumeclaims');
  protectVolumes(plan, storage, [...claims, ...terminating]);
  for (const deletion of terminating) {
    addRemark(plan, 'terminating', deletion);
    const claim = findBoundClaim(deletion);
    if (claim !== undefined && !claims.some(({ object }) => object && formatObjectName(object) === claim))
      addRemark(plan, 'volume-in-use', deletion);
  }
  for (const { object } of terminating)
    if (object) plan.commands.push(`kubectl wait --for=delete --timeout=10m ${formatTarget(object)}`);
  plan.commands.push(...bindings);
  const rollbacks = reviveReleases(plan, history, documents);
  const definitions = documents.filter(({ manifest }) => findBuiltInKind(manifest) === 'CustomResourceDefinition');
  const others = documents.filter((document) => !definitions.includes(document));
  if (definitions.length > 0) {
    const path = others.length === 0 ? output : output.replace(/(?:\.ya?ml)?$/, '.crds$&');
    addFile(plan, path, definitions);
    plan.commands.push(`kubectl wait --for=condition=established -f ${quoteShellArg(path)}`);
  }
  if (others.length > 0) addFile(plan, output, others);
  // A rollback would install a complete release for a user who has asked for a few objects.
  if (names.length === 0) plan.commands.push(...rollbacks);
}

function buildDocument(plan: UndeletePlan, deletion: Deletion): Document {
  const { object = {}, unknownFields = [] } = readObject(deletion.value);
  const manifest = buildManifest(object);
  if (findOwners(object).length > 0) addRemark(plan, 'owner-removed', deletion);
  if (findBuiltInKind(object) === 'Job') addRemark(plan, 'starts-again', deletion);
  if (findBuiltInKind(object) === 'Service' && !isDeepStrictEqual(object.spec, manifest.spec))
    addRemark(plan, 'new-address', deletion);
  if (isHelmHook(object)) addRemark(plan, 'helm-hook', deletion);
  if (hasDuplicateEntries(manifest)) addRemark(plan, 'duplicate-entries', deletion);
  if (unknownFields.length > 0 && !isDamaged(deletion)) addRemark(plan, 'unknown-fields', deletion);
  // A volume that is set to Retain while it is terminating keeps that policy.
  if (isReclaimed(object) && (isTerminating(deletion) || !isReclaimed(readObject(deletion.lastValue).object)))
    Object.assign(manifest.spec as JsonObject, { persistentVolumeReclaimPolicy: 'Retain' });
  return { deletion, object, manifest, unknownFields };
}

function addFile(plan: UndeletePlan, path: string, documents: readonly Document[]): void {
  let hasManagers = false;
  const chunks = documents.map(({ deletion, object, manifest, unknownFields }) => {
    const comments = [
      ...(deletion.freePage ? [`# From a free page: ${deletion.freePage} version.\n`] : []),
      ...(deletion.isPossiblyOutdated ? ['# Possibly outdated: later changes may be missing from the history.\n'] : []),
      ...unknownFields.map((field) => `# The field ${quoteYamlString(field)} is missing: raft does not know it.\n`),
    ];
    if (isCustomResource(deletion.object) && !isDeepStrictEqual(object.status ?? {}, manifest.status ?? {})) {
      addRemark(plan, 'status-removed', deletion);
      comments.push(formatYamlDocument({ 'The status was': object.status }).replace(/.*\n/g, '# $&'));
    }
    const managers = formatManagersComment(object, manifest);
    if (managers === undefined) addRemark(plan, 'managers-lost', deletion);
    else if (managers !== '') hasManagers = true;
    return `---\n${comments.join('')}${formatYamlDocument(manifest)}${managers ?? ''}`;
  });
  plan.files.push({ path, chunks });
  const force = plan.remarks.has('overwrites') ? ' --force-conflicts' : '';
  // Any other way to apply overwrites the last-applied-configuration, which breaks the user's next `kubectl apply`.
  plan.commands.push(`kubectl apply --server-side --field-manager=undelete${force} -f ${quoteShellArg(path)}`);
  if (hasManagers) plan.commands.push(formatManagersCommand(path));
}

/** What is applied to a terminating object is deleted with it. Waiting for a container covers its contents. */
function listAwaited({ written }: UndeletePlan, { deletions }: DeletionHistory): readonly Deletion[] {
  const keys = new Set(written.map(({ key }) => key));
  const terminating = new Set(deletions.filter((each) => isTerminating(each) && keys.has(each.key)));
  return [...terminating].filter(({ container }) => container === undefined || !terminating.has(container));
}

function formatTarget(object: ObjectKey): string {
  const namespaceFlag = object.namespace === undefined ? [] : ['-n', object.namespace];
  return [`${formatResource(object)}/${object.name}`, ...namespaceFlag].map(quoteShellArg).join(' ');
}

function protectVolumes(plan: UndeletePlan, storage: Storage, deletions: readonly Deletion[]): void {
  const protectedNames = new Set<string>();
  for (const deletion of deletions) {
    const names = listVolumesAtRisk(storage, deletion).filter((name) => !protectedNames.has(name));
    if (names.length > 0) addRemark(plan, 'volume-at-risk', deletion);
    for (const name of names) protectedNames.add(name);
  }
  plan.commands.push(...[...protectedNames].map(formatRetainCommand));
}

/** A claim cannot change its volume, so one that exists again with another volume has to be deleted first. */
function bindClaims(plan: UndeletePlan, storage: Storage, documents: readonly Document[]) {
  const bindings: string[] = [];
  const writtenKeys = new Set<string | undefined>(plan.written.map(({ key }) => key));
  for (const { deletion, manifest } of documents) {
    const volumeName = findVolumeName(manifest);
    if (volumeName === undefined) continue;
    const existsAgain = plan.remarks.get('overwrites')?.includes(deletion);
    const newVolumeName = existsAgain ? findVolumeName(storage.claimsByKey.get(deletion.key)) : undefined;
    if (newVolumeName === volumeName) continue;
    const commands = writtenKeys.has(findVolumeKey(deletion)) ? [] : planBinding(storage, deletion, volumeName);
    if (commands === undefined) {
      addRemark(plan, 'volume-lost', deletion);
      Reflect.deleteProperty(manifest.spec as JsonObject, 'volumeName');
    } else if (newVolumeName !== undefined && deletion.object !== undefined) {
      addRemark(plan, 'claim-replaced', deletion);
      plan.claimReplacements.push(formatReplaceCommand(formatTarget(deletion.object), volumeName, newVolumeName));
    }
    bindings.push(...(commands ?? []));
  }
  return bindings;
}

/** Returns the commands for the releases that cannot be repaired in the file, as after `--keep-history`. */
function reviveReleases(plan: UndeletePlan, history: DeletionHistory, documents: readonly Document[]) {
  const deletions = new Map(documents.map(({ manifest, deletion }) => [manifest, deletion]));
  return listUninstalledReleases([...deletions.keys()], readHelmRecords(history)).flatMap((release) => {
    const isReset = deletions.has(release.record) && resetReleaseStatus(release);
    const deletion = deletions.get(isReset ? release.record : release.member);
    if (deletion !== undefined) addRemark(plan, isReset ? 'release-reset' : 'release-uninstalled', deletion);
    return isReset ? [] : formatRollbackCommand(release);
  });
}

function readHelmRecords({ existing }: DeletionHistory): readonly JsonObject[] {
  return [...existing].filter(([key]) => isHelmRecordKey(key)).map(([, { value }]) => readObject(value).object ?? {});
}
