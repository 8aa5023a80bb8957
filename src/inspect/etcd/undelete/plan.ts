// Decides what to write for the chosen deletions, and which commands bring it back.

import { isDeepStrictEqual } from 'node:util';
import type { JsonObject } from '../../../lib/json.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { isKubernetesSecret } from '../format/secrets.ts';
import { findEncryptionKey } from '../kubernetes/decode-object.ts';
import { formatYamlDocument, quoteYamlString } from '../kubernetes/to-yaml.ts';
import type { Deletion, DeletionHistory } from './deletions.ts';
import { buildManifest, hasDuplicateEntries, rankForApply } from './manifest.ts';
import { isCustomResource } from './object-key.ts';
import type { Remark } from './remarks.ts';
import { chooseLastDeletions, isNamed, type UndeleteRequest } from './select.ts';
import {
  findBuiltInKind,
  findController,
  findField,
  findOwners,
  hasFinished,
  isPlainDefaultAccount,
  isRecreatedByController,
  readObject,
} from './stored-object.ts';
import { formatTransactions, getStoredValue } from './transactions.ts';

export interface UndeletePlan {
  readonly format: 'kubectl' | 'etcdctl';
  readonly written: Deletion[];
  readonly remarks: Map<Remark, Deletion[]>;
  readonly files: { readonly path: string; readonly chunks: Iterable<string> }[];
  readonly commands: string[];
}

type PlanRequest = UndeleteRequest & { readonly output: string; readonly secrets?: boolean | undefined };

/** Keys and prefixes are written as they are stored. Otherwise, Kubernetes objects are written for kubectl. */
export function planUndelete(history: DeletionHistory, selected: readonly Deletion[], request: PlanRequest) {
  const { chosen, earlier } = chooseLastDeletions(selected, request);
  const isRaw =
    request.prefix !== undefined || chosen.every(({ key, object }) => !object || request.names.includes(key));
  const format = isRaw ? 'etcdctl' : 'kubectl';
  const plan: UndeletePlan = { format, written: [], remarks: new Map(), files: [], commands: [] };
  for (const deletion of earlier) if (!isRecreatedByController(deletion)) addRemark(plan, 'deleted-earlier', deletion);
  const lastDeletions = new Map(history.deletions.map((each) => [each.key, each]));
  const wanted = new Map(chosen.map((each) => [each.key, each]));
  const chosenSet = new Set(chosen);
  // A loop over a map also visits the items that it adds.
  for (const deletion of wanted.values()) {
    const existing = history.existing.get(deletion.key);
    // Server-side apply adds the settings to the account that Kubernetes has created in the meantime.
    const isReplaced = existing !== undefined && (isRaw || !isPlainDefaultAccount(readObject(existing.value).object));
    const omission = isReplaced ? 'exists-again' : findOmission(deletion, request, isRaw);
    if (omission !== undefined) {
      addRemark(plan, omission, deletion);
      continue;
    }
    plan.written.push(deletion);
    if (!chosenSet.has(deletion)) addRemark(plan, 'needed', deletion);
    if (isRaw && findEncryptionKey(getStoredValue(deletion))) addRemark(plan, 'still-encrypted', deletion);
    if (deletion.isPossiblyOutdated) addRemark(plan, 'possibly-outdated', deletion);
    if (deletion.mayNeverHaveExisted) addRemark(plan, 'possibly-never-existed', deletion);
    for (const key of isRaw ? [] : listRequiredKeys(deletion)) {
      const required = lastDeletions.get(key);
      if (required !== undefined && !history.existing.has(key) && !wanted.has(key)) wanted.set(key, required);
    }
  }
  if (plan.written.length === 0) return plan;
  if (isRaw) {
    const { chunks, command } = formatTransactions(plan.written, request.output);
    plan.files.push({ path: request.output, chunks });
    plan.commands.push(command);
  } else {
    plan.commands.push(...listWaitCommands(plan.written));
    addManifests(plan, history, request.output);
  }
  return plan;
}

/** Lists the deletions that the user wants written, and whose keys an EncryptionConfiguration should have. */
export function listNeedingKeys({ written, remarks }: UndeletePlan, includesSecrets: boolean): readonly Deletion[] {
  return [...written, ...(remarks.get('encrypted') ?? [])].filter(
    ({ key, value }) =>
      value && !findEncryptionKey(value)?.isInKms && (includesSecrets || !isKubernetesSecret(key, value)),
  );
}

function addRemark({ remarks }: UndeletePlan, code: Remark, deletion: Deletion): void {
  if (!remarks.has(code)) remarks.set(code, []);
  remarks.get(code)?.push(deletion);
}

/** Lists the keys of the namespace, the definition and the volume without which an object cannot work. */
function listRequiredKeys(deletion: Deletion): readonly string[] {
  return [...(deletion.object?.containerKeys ?? []), findVolumeKey(deletion)].filter((key) => key !== undefined);
}

function findVolumeKey({ key, object, value }: Deletion): string | undefined {
  if (object?.resource !== 'persistentvolumeclaims') return undefined;
  const name = findField(readObject(value).object, 'spec', 'volumeName');
  return name === undefined ? undefined : `${key.slice(0, key.indexOf('/', 1))}/persistentvolumes/${name}`;
}

function findOmission(deletion: Deletion, { names, secrets }: PlanRequest, isRaw: boolean): Remark | undefined {
  const { key, value, lastValue } = deletion;
  if (value === undefined) return 'unknown-value';
  const secretOmission = secrets !== true && isKubernetesSecret(key, value) ? 'needs-secrets' : undefined;
  // The replay has keys only as text, in which this character replaces the bytes that are not UTF-8.
  if (isRaw) return key.includes('\ufffd') ? 'binary-key' : secretOmission;
  const { object, problem } = readObject(deletion.object && value);
  if (object === undefined) return problem === 'encrypted' ? 'encrypted' : 'undecodable';
  if (isNamed(deletion, names)) return secretOmission;
  if (isRecreatedByController(deletion)) return 'created-by-controller';
  // An operator would create these with a new password, or with an empty volume.
  const hasData = ['Secret', 'PersistentVolumeClaim'].includes(findBuiltInKind(object) ?? '');
  if (findController(object) !== undefined && !hasData) return 'owned-by-operator';
  if (isReclaimed(object)) return 'storage-deleted';
  // A Job that fails while its namespace is terminating has only lost its pods.
  const hasSucceeded = hasFinished(readObject(lastValue).object, ['Complete', 'SuccessCriteriaMet']);
  if (hasSucceeded || hasFinished(object, ['Succeeded', 'Failed', 'FailureTarget'])) return 'finished';
  return deletion.isPossiblyOutdated && findBuiltInKind(object) === 'Job' ? 'possibly-finished' : secretOmission;
}

function isReclaimed(volume: JsonObject | undefined): boolean {
  return findField(volume, 'spec', 'persistentVolumeReclaimPolicy') === 'Delete';
}

function addManifests(plan: UndeletePlan, history: DeletionHistory, output: string): void {
  const documents = plan.written.map((deletion) => {
    const { object = {}, unknownFields = [] } = readObject(deletion.value);
    const manifest = buildManifest(object);
    if (findOwners(object).length > 0) addRemark(plan, 'owner-removed', deletion);
    if (findBuiltInKind(object) === 'Job') addRemark(plan, 'starts-again', deletion);
    if (findBuiltInKind(object) === 'Service' && !isDeepStrictEqual(object.spec, manifest.spec))
      addRemark(plan, 'new-address', deletion);
    if (isCustomResource(deletion.object) && !isDeepStrictEqual(object.status ?? {}, manifest.status ?? {}))
      addRemark(plan, 'status-removed', deletion);
    if (hasDuplicateEntries(manifest)) addRemark(plan, 'duplicate-entries', deletion);
    if (unknownFields.length > 0) addRemark(plan, 'unknown-fields', deletion);
    if (!planVolumeBinding(plan, history, deletion)) Reflect.deleteProperty(manifest.spec ?? {}, 'volumeName');
    const comments = [
      ...(deletion.isPossiblyOutdated ? ['# Possibly outdated: later changes may be missing from the history.\n'] : []),
      ...unknownFields.map((path) => `# The field ${quoteYamlString(path)} is missing: raft does not know it.\n`),
    ];
    return { manifest, text: `---\n${comments.join('')}${formatYamlDocument(manifest)}` };
  });
  documents.sort((a, b) => rankForApply(a.manifest) - rankForApply(b.manifest));
  const definitions = documents.filter(({ manifest }) => findBuiltInKind(manifest) === 'CustomResourceDefinition');
  const others = documents.filter((document) => !definitions.includes(document));
  const definitionsPath = others.length === 0 ? output : output.replace(/(?:\.ya?ml)?$/, '.crds$&');
  for (const [path, part] of [[definitionsPath, definitions] as const, [output, others] as const]) {
    if (part.length === 0) continue;
    plan.files.push({ path, chunks: part.map(({ text }) => text) });
    // Any other way to apply overwrites the last-applied-configuration, which breaks the user's next `kubectl apply`.
    plan.commands.push(`kubectl apply --server-side --field-manager=undelete -f ${quoteShellArg(path)}`);
    if (part === definitions) plan.commands.push(`kubectl wait --for=condition=established -f ${quoteShellArg(path)}`);
  }
}

/** What is applied to a terminating object is deleted with it. Waiting for a container covers its contents. */
function listWaitCommands(written: readonly Deletion[]): readonly string[] {
  const terminating = new Set(written.filter(({ end }) => !Number.isFinite(end)));
  return [...terminating].flatMap(({ object, container }) => {
    if (object === undefined || (container !== undefined && terminating.has(container))) return [];
    const { resource, group, name, namespace } = object;
    const target = [`${resource}${group ? `.${group}` : ''}/${name}`, ...(namespace ? ['-n', namespace] : [])];
    return `kubectl wait --for=delete --timeout=10m ${target.map(quoteShellArg).join(' ')}`;
  });
}

/** Adds the command that lets a claim bind its volume again. Returns false if the claim needs a new volume. */
function planVolumeBinding(plan: UndeletePlan, { existing }: DeletionHistory, claim: Deletion): boolean {
  const key = findVolumeKey(claim);
  if (key === undefined || plan.written.some((each) => each.key === key)) return true;
  const volume = readObject(existing.get(key)?.value).object;
  const [uid, namespace, name] = ['uid', 'namespace', 'name'].map((each) => findField(volume?.spec, 'claimRef', each));
  if (volume !== undefined && name === undefined) return true;
  // The uid can differ, because the volume may have belonged to a later claim of the same name.
  if (namespace !== claim.object?.namespace || name !== claim.object?.name) {
    addRemark(plan, 'volume-lost', claim);
    return false;
  }
  if (typeof uid !== 'string') return true;
  if (isReclaimed(volume)) addRemark(plan, 'volume-at-risk', claim);
  // The test keeps the command from taking the volume from a claim that has bound it since.
  const patch = JSON.stringify([
    { op: 'test', path: '/spec/claimRef/uid', value: uid },
    { op: 'remove', path: '/spec/claimRef/uid' },
  ]);
  const volumeName = key.slice(key.lastIndexOf('/') + 1);
  plan.commands.push(`kubectl patch pv ${quoteShellArg(volumeName)} --type=json -p ${quoteShellArg(patch)}`);
  return true;
}
