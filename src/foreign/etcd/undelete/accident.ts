// Flags select keys, but the user means one accident. This points out where the two may differ, each time with a request
// that corrects it. Most times are estimates, so a request is offered only after it has been tried on the history.

import type { Deletion, DeletionHistory } from './deletions.ts';
import { findReleaseNamespace, isHelmRecordKey } from './helm.ts';
import { isNamed } from './names.ts';
import { formatObjectName, isContainer, isNamespace } from './object-key.ts';
import { addRemark, findOmission, type PlanRequest, planUndelete, type UndeletePlan } from './plan.ts';
import { findCommonPrefix } from './ranges.ts';
import { estimateTimeMs, getCause, isClose, isKnownClose, listNearby, listRelated } from './related.ts';
import type { Remark } from './remarks.ts';
import {
  chooseLastDeletions,
  findAmbiguousName,
  hasSelector,
  listUnmatchedNames,
  selectDeletions,
  selectExpired,
  type UndeleteRequest,
} from './select.ts';
import { formatResource, isRecreatedByController, readObject } from './stored-object.ts';
import { isReclaimed } from './volumes.ts';

/** Nobody can review a command with more names. */
export const NAMES_MAX = 200;

interface Context {
  readonly plan: UndeletePlan;
  readonly history: DeletionHistory;
  readonly request: UndeleteRequest;
}

type RequestChange = Partial<UndeleteRequest>;

/** Plans only the latest accident, unless `--since` or a name asks for more. An older deletion may be on purpose. */
export function planAccident(history: DeletionHistory, selected: readonly Deletion[], request: PlanRequest) {
  const whole = planUndelete(history, selected, request);
  const older = request.since === undefined ? listOlder({ plan: whole, history, request }) : [];
  if (older.length === 0) return whole;
  const olderKeys = new Set(older.map(({ key }) => key));
  const recent = selected.filter(({ key }) => !olderKeys.has(key));
  const plan = planUndelete(history, recent, request);
  const written = new Set(plan.written);
  const leftOut = older.filter((each) => !written.has(each));
  for (const deletion of leftOut) addRemark(plan, 'older-left-out', deletion);
  const changes = [{ names: listNames(plan, leftOut) }, findTimeRange(history, leftOut)];
  offer(
    { plan, history, request },
    'older-left-out',
    changes.filter((each) => Object.keys(each).length > 0),
    leftOut,
  );
  return plan;
}

function listChosen({ written, remarks }: UndeletePlan): readonly Deletion[] {
  const needed = new Set(remarks.get('needed'));
  return written.filter((each) => !needed.has(each));
}

export function reviewSelection(context: Context): void {
  const { written, remarks } = context.plan;
  const chosen = listChosen(context.plan);
  reviewOlderDeletions(context, chosen);
  reviewRepeatedDeletions(context, chosen);
  if (context.plan.format === 'kubectl') {
    reviewClusterWide(context, chosen);
    reviewReplacements(context);
  }
  const kept: readonly Remark[] = ['unknown-value', 'needs-secrets', 'encrypted', 'exists-again'];
  reviewRelated(context, [...written, ...kept.flatMap((code) => remarks.get(code) ?? [])]);
}

/** Names what was deleted with the seeds, but is outside the selection. */
export function reviewRelated(context: Context, seeds: readonly Deletion[]): void {
  const { plan, history, request } = context;
  const selected = selectDeletions(history, request);
  const clusterWide = (['cluster-wide', 'cluster-wide-lost'] as const).flatMap((code) => plan.remarks.get(code) ?? []);
  const mentioned = new Set([...selected, ...seeds, ...clusterWide].map(({ key }) => key));
  const nearby = new Set(listNearby(history, seeds));
  const expired = selectExpired(history, request).filter((each) => seeds.length === 0 || nearby.has(each));
  const missing = [...listRelated(history, seeds), ...expired].filter(
    (each) => !mentioned.has(each.key) && !history.existing.has(each.key) && !isRecreatedByController(each),
  );
  for (const deletion of new Map(missing.map((each) => [each.key, each])).values()) {
    // A name overrides the reasons to skip an object, so those objects get a command of their own.
    const isObject = deletion.object !== undefined && plan.format === 'kubectl';
    const omission = isObject ? findOmission(deletion, { names: [], secrets: true }, false, []) : undefined;
    const remark = omission === undefined || omission === 'encrypted' ? 'related' : 'related-skipped';
    addRemark(plan, deletion.isValueKnown ? remark : 'related-lost', deletion);
  }
  offerRelated(context, 'related');
  offerRelated(context, 'related-skipped');
}

/** Only its name selects a key that went with its lease, or a skipped object, so the command may cover only the first. */
function offerRelated(context: Context, remark: Remark): void {
  const { plan, history } = context;
  const wanted = plan.remarks.get(remark) ?? [];
  const hasSecrets = wanted.some(({ object, ciphertext }) => ciphertext ?? object?.resource === 'secrets');
  const unlimited = { namespace: undefined, prefix: undefined, since: undefined, until: undefined, earlier: undefined };
  const all = { ...unlimited, names: [], ...(hasSecrets && { secrets: true }) };
  const first = wanted.slice(0, NAMES_MAX);
  const byName = { ...all, names: listNames(plan, first) };
  const range = findTimeRange(history, wanted);
  offer(context, remark, [byName, { ...byName, ...range }, { ...byName, earlier: 1 }], first);
  if (wanted.length === first.length || remark === 'related-skipped') return;
  const prefix = wanted.map(({ key }) => key).reduce(findCommonPrefix);
  const scope =
    plan.format === 'etcdctl' && prefix ? { prefix } : { names: listNames(plan, [...new Set(wanted.map(getCause))]) };
  offer(
    context,
    remark,
    [
      { ...all, ...scope },
      { ...all, ...range },
    ],
    wanted,
  );
}

/** Takes the deletions after the last long pause for the accident. */
function listOlder({ plan, history, request }: Context): readonly Deletion[] {
  const chosen = listChosen(plan);
  // Helm deletes its records last, possibly after a long wait for hooks and pods.
  const causes = chosen.map(getCause).filter(({ key }) => !isHelmRecordKey(key));
  causes.sort((a, b) => a.start.latest - b.start.latest);
  const first = causes.findLast((each, i) => !isKnownClose(history, causes[i - 1] ?? each, each)) ?? causes[0];
  if (first === undefined) return [];
  const isLongBefore = (cause: Deletion) =>
    cause.start.latest < first.start.latest && !isKnownClose(history, cause, first);
  return chosen.filter((each) => isLongBefore(getCause(each)) && !isNamed(each, request.names));
}

/** `--since` may reach further back than the user thinks. */
function reviewOlderDeletions(context: Context, chosen: readonly Deletion[]): void {
  const { plan, history } = context;
  const older = new Set(listOlder(context));
  if (older.size === 0) return;
  const recent = chosen.filter((each) => !older.has(each));
  for (const deletion of older) addRemark(plan, 'older', deletion);
  const { since } = findTimeRange(history, recent);
  const changes = since ? [{ since }, { since: new Date(since.getTime() + 1000) }] : [];
  offer(context, 'older', [...changes, { names: listNames(plan, recent) }], recent, [...older]);
}

function reviewRepeatedDeletions(context: Context, chosen: readonly Deletion[]): void {
  const { plan, history, request } = context;
  const ends = new Map(chosen.map(({ key, end }) => [key, end]));
  const earlier = history.deletions.filter((each) => !each.isLeaseExpiry && each.end < (ends.get(each.key) ?? 0));
  const previous = [...new Map(earlier.map((each) => [each.key, each])).values()];
  // Helm deletes its hooks at every run.
  if (previous.every(({ key }) => plan.remarks.get('helm-hook')?.some((hook) => hook.key === key))) return;
  for (const deletion of previous) addRemark(plan, 'deleted-repeatedly', deletion);
  const range = findTimeRange(history, previous);
  const byCount = { since: undefined, earlier: (request.earlier ?? 0) + 1 };
  const byTime = { since: request.since && range.since, until: range.until, earlier: undefined };
  offer(context, 'deleted-repeatedly', [{ ...byCount, names: listNames(plan, previous) }], previous);
  if (previous.length < chosen.length) return;
  // A request without names is shorter, but must not bring back other keys.
  const others = history.deletions.filter(
    (each) => !ends.has(each.key) && !history.existing.has(each.key) && !isRecreatedByController(each),
  );
  offer(context, 'deleted-repeatedly', [byTime, byCount], previous, others);
}

function reviewClusterWide(context: Context, chosen: readonly Deletion[]): void {
  const { plan, history } = context;
  const mentioned = new Set([...plan.written, ...[...plan.remarks.values()].flat()].map(({ key }) => key));
  const moments = [...new Map(chosen.map((each) => [estimateTimeMs(history, each) ?? each, each])).values()];
  const namespaces = new Set(
    chosen.flatMap(({ object, value }) => [object?.namespace, findReleaseNamespace(readObject(value).object)]),
  );
  const candidates = history.deletions.filter((deletion) => {
    const { key, object, lastValue } = deletion;
    if (object === undefined || object.namespace !== undefined || isNamespace(object)) return false;
    if (mentioned.has(key) || history.existing.has(key)) return false;
    const last = readObject(lastValue).object;
    if (isRecreatedByController(deletion) || isReclaimed(last)) return false;
    const releaseNamespace = findReleaseNamespace(last);
    if (releaseNamespace !== undefined && !namespaces.has(releaseNamespace)) return false;
    return moments.some((each) => isClose(history, each, deletion));
  });
  for (const deletion of new Map(candidates.map((each) => [each.key, each])).values())
    addRemark(plan, deletion.isValueKnown ? 'cluster-wide' : 'cluster-wide-lost', deletion);
  const missing = plan.remarks.get('cluster-wide') ?? [];
  const byName = { names: listNames(plan, missing), since: undefined, until: undefined, earlier: undefined };
  const byTime = { ...byName, ...findTimeRange(history, missing) };
  const changes = [byName, byTime, { ...byName, earlier: 1 }, { ...byTime, names: [], namespace: undefined }];
  offer(context, 'cluster-wide', changes, missing);
}

/** A deployment tool recreates everything but the data, so the request names Secrets and claims if there are any. */
function reviewReplacements(context: Context): void {
  // An old record would no longer describe the release that is installed.
  const existing = (context.plan.remarks.get('exists-again') ?? []).filter(({ key }) => !isHelmRecordKey(key));
  const replaced = existing.filter(
    (each) => readObject(each.value).object && !isContainer(each.object) && !isRecreatedByController(each),
  );
  const secrets = replaced.filter(({ object }) => object?.resource === 'secrets');
  const claims = replaced.filter(({ object }) => object?.resource === 'persistentvolumeclaims');
  const wanted = secrets.length + claims.length > 0 ? [...secrets, ...claims] : replaced.slice(0, 1);
  const change = { names: listNames(context.plan, wanted), ...(secrets.length > 0 && { secrets: true }) };
  offer(context, 'exists-again', [change], wanted);
}

/** Attaches to the remark the first changed request that chooses all of `wanted`, and none of `unwanted`. */
function offer(
  { plan, history, request }: Context,
  remark: Remark,
  changes: readonly RequestChange[],
  wanted: readonly Deletion[],
  unwanted: readonly Deletion[] = [],
): void {
  for (const change of wanted.length > 0 ? changes : []) {
    const changed = { ...request, ...change };
    if (!hasSelector(changed) || changed.names.length > NAMES_MAX) continue;
    const selected = selectDeletions(history, changed);
    const chosen = new Set(chooseLastDeletions(selected, changed).chosen);
    if (!wanted.every((each) => chosen.has(each)) || unwanted.some((each) => chosen.has(each))) continue;
    if (findAmbiguousName(selected, changed.names) !== undefined) continue;
    const unmatched = listUnmatchedNames(selected, changed.names);
    plan.alternatives.set(remark, { ...changed, names: changed.names.filter((name) => !unmatched.includes(name)) });
    return;
  }
}

function listNames({ format }: UndeletePlan, deletions: readonly Deletion[]): readonly string[] {
  return deletions.map(({ key, object }) =>
    object && format === 'kubectl' ? `${formatResource(object)}/${formatObjectName(object)}` : key,
  );
}

/** The range covers whole seconds, as --since and --until do with a time that has no fraction. */
function findTimeRange(history: DeletionHistory, deletions: readonly Deletion[]): { since?: Date; until?: Date } {
  const timesMs = deletions.flatMap((each) => estimateTimeMs(history, getCause(each)) ?? []).sort((a, b) => a - b);
  const [firstMs, lastMs] = [timesMs[0], timesMs.at(-1)];
  if (firstMs === undefined || lastMs === undefined || !history.times.hasHints) return {};
  return { since: new Date(firstMs - (firstMs % 1000)), until: new Date(lastMs - (lastMs % 1000) + 999) };
}
