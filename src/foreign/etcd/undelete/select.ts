// Chooses the deletions that the user asks for.

import { createUsageError } from '../../../lib/errors.ts';
import { decodeObjectMetadata } from '../../kubernetes/find-writer.ts';
import type { Deletion, DeletionHistory, DeletionReader } from './deletions.ts';
import { isHelmRecordKey } from './helm.ts';
import { isKeyNamed, isNamed, listKubectlNames, listMatchingNames, mayBeNamed } from './names.ts';
import { isContainer, isContainerKey, isNamespace, parseObjectKey } from './object-key.ts';
import { containsKey, type DeletedRange, type KeySelection, mayOverlap } from './ranges.ts';
import { listNearby } from './related.ts';
import { findOwners, isRecreatedByController, readObject } from './stored-object.ts';
import { isStorageKey } from './volumes.ts';

export interface UndeleteRequest extends KeySelection {
  readonly since?: Date | undefined;
  readonly until?: Date | undefined;
  /** How many of the last deletions of each key to skip. */
  readonly earlier?: number | undefined;
  readonly secrets?: boolean | undefined;
  readonly output?: string | undefined;
}

/** Without a selector, a request would restore everything that was ever deleted. */
export function hasSelector({ names, namespace, prefix, since }: UndeleteRequest): boolean {
  return names.length > 0 || (namespace ?? prefix ?? since) !== undefined;
}

/** Reads the history twice, so that only the values that the request needs are in memory. Errors: `usage`, `damaged`. */
export async function readSelected(readDeletions: DeletionReader, request: UndeleteRequest) {
  const keys = listNeededKeys(await readDeletions(isContainerKey), request);
  const history = await readDeletions((key) => keys.has(key) || isNeededIfExisting(key, request));
  return { history, selected: selectDeletions(history, request) };
}

function listNeededKeys(history: DeletionHistory, request: UndeleteRequest): ReadonlySet<string> {
  // Only its value shows that the deletion of an object began before `until`.
  const candidates = selectInScope(history, { ...request, until: undefined });
  const clusterWide = history.deletions.filter(({ object }) => object && object.namespace === undefined);
  const needed =
    request.output === undefined ? candidates.filter(({ object }) => object) : [...candidates, ...clusterWide];
  const containerKeys = new Set(candidates.flatMap(({ object }) => object?.containerKeys ?? []));
  // Only its value shows whether an object went with the same owner or Helm release.
  const seeds = [...candidates, ...clusterWide.filter(({ key }) => containerKeys.has(key))];
  const nearby = listNearby(history, seeds).filter(({ key, object }) => object && !history.existing.has(key));
  return new Set([...needed, ...nearby].map(({ key }) => key));
}

export function selectDeletions(history: DeletionHistory, request: UndeleteRequest): readonly Deletion[] {
  const counts = new Map<string, number>();
  const newestFirst = selectByName(selectInScope(history, request), request.names).toReversed();
  const kept = newestFirst.filter(({ key }) => {
    const laterCount = counts.get(key) ?? 0;
    counts.set(key, laterCount + 1);
    return laterCount >= (request.earlier ?? 0);
  });
  return kept.reverse();
}

/** A plan also depends on storage and on Helm's records. A named object may have been overwritten instead. */
export function isNeededIfExisting(key: string, { names, namespace, output }: UndeleteRequest): boolean {
  if (isContainerKey(key) || isStorageKey(key)) return true;
  if (output !== undefined && isHelmRecordKey(key) && (!namespace || key.includes(`/${namespace}/`))) return true;
  return mayBeNamed(key, names);
}

/** Lists the deleted ranges that may have held keys which the request selects, and which the history does not name. */
export function selectRanges(
  history: DeletionHistory,
  request: UndeleteRequest,
  selected: readonly Deletion[] = [],
): readonly DeletedRange[] {
  const { since, until } = request;
  // Once it is found, the name of a key or of a single object stands for that key alone.
  const found = selected.filter(
    (each) => isKeyNamed(each.key, request.names) || (isNamed(each, request.names) && !isContainer(each.object)),
  );
  const settled = new Set(
    found.flatMap((each) =>
      listMatchingNames(each, request.names).filter((name) => name === each.key || name.includes('/')),
    ),
  );
  const names = request.names.filter((name) => !settled.has(name));
  const mayAffect = (range: DeletedRange) =>
    found.some(({ key }) => containsKey(range, key)) ||
    ((names.length > 0 || found.length === 0) && mayOverlap(range, { ...request, names }, history.roots));
  const { from, to } = history.times.findIndexRange(
    since?.getTime() ?? 0,
    until?.getTime() ?? Number.POSITIVE_INFINITY,
  );
  return history.unknownRanges.filter(
    (range) => range.position >= from && range.position <= (to ?? range.position) && mayAffect(range),
  );
}

/** Lists the keys that the request would select if they had not gone with their lease. */
export function selectExpired(history: DeletionHistory, request: UndeleteRequest): readonly Deletion[] {
  if (request.names.length > 0) return [];
  const deletions = history.deletions.filter(({ isLeaseExpiry, object }) => isLeaseExpiry && !object);
  return selectInScope({ ...history, deletions }, request, true);
}

function selectInScope(
  { deletions, times }: DeletionHistory,
  request: UndeleteRequest,
  includesExpired = false,
): readonly Deletion[] {
  const { names, namespace, prefix = '', since, until } = request;
  if ((since ?? until) !== undefined && !times.hasHints)
    throw createUsageError('This data does not show when keys were deleted.', ['Omit --since and --until.']);
  const range = times.findIndexRange(since?.getTime() ?? 0, until?.getTime() ?? Number.POSITIVE_INFINITY);
  return deletions.filter((deletion) => {
    const { key, object } = deletion;
    // The objects of a namespace go with it, even if its deletion took until after `--until`.
    const { earliest, latest } = (deletion.container ?? deletion).start;
    const ownNamespace = isNamespace(object) ? object?.name : object?.namespace;
    const isNamedClusterWide = ownNamespace === undefined && listMatchingNames(deletion, names).length > 0;
    return (
      latest >= range.from &&
      earliest <= (range.to ?? earliest) &&
      key.startsWith(prefix) &&
      (namespace === undefined || namespace === ownNamespace || isNamedClusterWide) &&
      (includesExpired ||
        isKeyNamed(key, names) ||
        (!deletion.isLeaseExpiry && (object !== undefined || names.length === 0)))
    );
  });
}

/** The name of an object, unlike a key, also selects what was deleted with it: its contents, and what it owned. */
function selectByName(deletions: readonly Deletion[], names: readonly string[]): readonly Deletion[] {
  if (names.length === 0) return deletions;
  const matches = (each: Deletion | undefined) => listKubectlNames(each?.object, names).length > 0;
  const selected = new Set(deletions.filter((each) => matches(each) || matches(each.container)));
  const dependents = new Map<unknown, Deletion[]>();
  for (const deletion of deletions)
    for (const { uid } of findOwners(readObject(deletion.value).object)) dependents.getOrInsert(uid, []).push(deletion);
  // A loop over a set also visits the items that it adds.
  for (const { value, start } of selected)
    for (const dependent of dependents.get(value && decodeObjectMetadata(value)?.uid) ?? [])
      if (dependent.end >= start.earliest) selected.add(dependent);
  return deletions.filter((each) => selected.has(each) || isKeyNamed(each.key, names));
}

/** Leaves out the objects that controllers create again, unless the user asks for them or for their kind. */
export function selectListed(selected: readonly Deletion[], names: readonly string[]): readonly Deletion[] {
  return selected.filter((each) => listMatchingNames(each, names).length > 0 || !isRecreatedByController(each));
}

/** Lists the names that select nothing, such as `api` in `deployment api`. */
export function listUnmatchedNames(selected: readonly Deletion[], names: readonly string[]): readonly string[] {
  const targets = selected.flatMap((each) => [each, each.container ?? each]);
  const matched = new Set(targets.flatMap((each) => listMatchingNames(each, names)));
  return names.filter((name) => !matched.has(name));
}

export function listExistingKeys({ existing, roots }: DeletionHistory, { names, namespace }: UndeleteRequest) {
  return [...existing.keys()].filter((key) => {
    const object = parseObjectKey(key, roots);
    const isInNamespace = namespace === undefined || namespace === (object?.namespace ?? namespace);
    return isKeyNamed(key, names) || (isInNamespace && isNamed({ key, object }, names));
  });
}

/**
 * Chooses the last deletion of each key. If a namespace was deleted, objects that were deleted before it were probably
 * meant to go, so they need a name or `--since`.
 */
export function chooseLastDeletions(selected: readonly Deletion[], { names, since }: UndeleteRequest) {
  const containers = selected.map((each) => each.container ?? each).filter(({ object }) => isContainer(object));
  const lastContainers = new Map(
    containers.toSorted((a, b) => a.start.latest - b.start.latest).map((each) => [each.key, each]),
  );
  const isEarlier = (deletion: Deletion) =>
    since === undefined &&
    !isNamed(deletion, names) &&
    deletion.object?.containerKeys.some((key) => deletion.end < (lastContainers.get(key)?.start.earliest ?? 0)) ===
      true;
  const last = [...new Map(selected.map((each) => [each.key, each])).values()];
  return { chosen: last.filter((each) => !isEarlier(each)), earlier: last.filter(isEarlier) };
}

/** Finds a name that selects objects in several namespaces. */
export function findAmbiguousName(selected: readonly Deletion[], names: readonly string[]) {
  const namespaces = new Map(names.map((name) => [name, new Set<string | undefined>()]));
  for (const each of selected)
    for (const name of listMatchingNames(each, names)) namespaces.get(name)?.add(each.object?.namespace);
  const [name, found] = [...namespaces].find(([name, { size }]) => name.includes('/') && size > 1) ?? [];
  return found && { name, namespaces: [...found] };
}
