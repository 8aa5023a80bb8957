// Finds the deletions that have the same cause as others: a container, an owner, a Helm release, or a single request,
// such as the revocation of a lease.

import type { Deletion, DeletionHistory } from './deletions.ts';
import { findReleaseId } from './helm.ts';
import { findField, findOwners, readObject } from './stored-object.ts';

/** A longer pause separates two accidents. An estimated time can be off by ten seconds, the period of a lease. */
const PAUSE_MS_MAX = 30_000;

/** Stands in for that pause in data without times. */
const PAUSE_ENTRIES_MAX = 100;

/** Lists the seeds, and the deletions that are linked to them directly or through others. */
export function listRelated(history: DeletionHistory, seeds: readonly Deletion[]): readonly Deletion[] {
  const objects = new Map(
    listNearby(history, seeds).map((each) => [each, readObject(each.object && each.value).object]),
  );
  const getUid = (each: Deletion) => findField(objects.get(each)?.metadata, 'uid');
  const byUid = new Map<unknown, Deletion>([...objects.keys()].map((each) => [getUid(each) ?? each, each]));
  const listCauses = (deletion: Deletion): readonly unknown[] => {
    const { start, end } = deletion;
    const owners = findOwners(objects.get(deletion)).flatMap(({ uid }) => byUid.get(uid) ?? []);
    const request = start.earliest === end ? end : undefined;
    const causes = [deletion, deletion.container, findReleaseId(objects.get(deletion)), request];
    return [...causes.filter(Boolean), ...owners.filter((owner) => owner.start.earliest <= end)];
  };
  const effects = new Map<unknown, Deletion[]>();
  for (const deletion of objects.keys())
    for (const cause of listCauses(deletion)) effects.getOrInsert(cause, []).push(deletion);
  const related = new Set(seeds);
  // A loop over a set also visits the items that it adds.
  for (const deletion of related)
    for (const cause of listCauses(deletion)) {
      for (const each of effects.get(cause) ?? []) related.add(each);
      effects.delete(cause);
    }
  return [...related];
}

/** Lists the deletions whose cause is close to that of a seed. */
export function listNearby(history: DeletionHistory, seeds: readonly Deletion[]): readonly Deletion[] {
  const sorted = history.deletions.toSorted((a, b) => getCause(a).start.latest - getCause(b).start.latest);
  const [seedSet, nearby] = [new Set(seeds), new Set<Deletion>()];
  for (const deletions of [sorted, sorted.toReversed()]) {
    let seed: Deletion | undefined;
    for (const each of deletions) {
      if (seedSet.has(each)) seed = each;
      if (seed !== undefined && isClose(history, getCause(seed), getCause(each))) nearby.add(each);
    }
  }
  return sorted.filter((each) => nearby.has(each));
}

export function getCause(deletion: Deletion): Deletion {
  return deletion.container ?? deletion;
}

export function estimateTimeMs({ times }: DeletionHistory, { start }: Deletion): number | undefined {
  return start.timeMs ?? times.estimateTime(BigInt(start.earliest))?.timeMs;
}

export function isClose(history: DeletionHistory, a: Deletion, b: Deletion): boolean {
  const [aMs, bMs] = [estimateTimeMs(history, a), estimateTimeMs(history, b)];
  if (aMs === undefined || bMs === undefined) return Math.abs(a.start.latest - b.start.latest) <= PAUSE_ENTRIES_MAX;
  return Math.abs(aMs - bMs) <= PAUSE_MS_MAX;
}

/** Two times that are only lower bounds may be equal although hours lie between them, so the entries decide too. */
export function isKnownClose(history: DeletionHistory, a: Deletion, b: Deletion): boolean {
  const isDated = ({ start }: Deletion) =>
    start.timeMs !== undefined || history.times.estimateTime(BigInt(start.earliest))?.precision !== 'after';
  const areEntriesClose = Math.abs(a.start.latest - b.start.latest) <= PAUSE_ENTRIES_MAX;
  return isClose(history, a, b) && ((isDated(a) && isDated(b)) || areEntriesClose);
}
