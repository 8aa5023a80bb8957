// Looks up salvaged records in a log. Unlike the records of an intact database, they have gaps and duplicates.

import { pairChanges } from '../history/alignment.ts';
import type { Anchor, LogRun } from '../history/log-run.ts';
import { mayHaveWritten } from '../history/same-history.ts';
import { type RevisionTrace, tracePut } from '../history/survey.ts';
import { isSound, type RecordCopy } from './evidence.ts';
import { getRevision } from './positions.ts';

function traceCopy({ position, key, valueCrc }: RecordCopy) {
  return tracePut(getRevision(position), key, valueCrc);
}

/** Whether an entry puts the key and value of a record. */
export function hasPut(run: LogRun, copy: RecordCopy): boolean {
  return run.listPuts(traceCopy(copy).hash).length > 0;
}

/** Whether no entry can have made a record. A put that keeps the value can make any. */
export function lacksPut(run: LogRun, copy: RecordCopy): boolean {
  return !hasPut(run, copy) && run.listPuts(traceCopy(copy).keyHash).length === 0;
}

/** Whether the entries up to `index` can have led to `copies`. Many entries fit a delete, so the last put must fit too. */
export function mayHaveMade(run: LogRun, index: bigint, copies: readonly RecordCopy[]): boolean {
  const traceChange = (copy: RecordCopy): RevisionTrace => {
    if (!copy.isDelete) return traceCopy(copy);
    const hadLease = copies.findLast(({ key, isDelete }) => key === copy.key && !isDelete)?.lease !== 0n;
    return { type: 'delete', revision: getRevision(copy.position), key: copy.key, hadLease };
  };
  const lastChanges = [copies.at(-1), copies.findLast(({ isDelete }) => !isDelete)];
  return lastChanges.every((copy) => mayHaveWritten(run, index, copy && traceChange(copy)));
}

/** Pairs each record with the entry that made it, if no other entry or record has the same key and value. */
export function pairCopies(run: LogRun, copies: readonly RecordCopy[]): readonly Anchor[] {
  const traces = new Map<string, RevisionTrace>();
  for (const copy of copies) {
    const trace = copy.isDelete || !isSound(copy) ? undefined : traceCopy(copy);
    if (trace && run.listPuts(trace.hash).length > 0) traces.set(`${trace.revision} ${trace.hash}`, trace);
  }
  const anchors: Anchor[] = [];
  for (const { entry, trace, isRepeated } of pairChanges(run, [...traces.values()]))
    if (!isRepeated && entry.index !== anchors.at(-1)?.index)
      anchors.push({ index: entry.index, revision: trace.revision });
  // An entry may repeat a put whose original is not in the log. Such a pair does not fit between its neighbours.
  return anchors.filter((anchor, i) => canFollow(anchors[i - 1], anchor) && canFollow(anchor, anchors[i + 1]));
}

/** An entry makes at most one revision. */
function canFollow(earlier: Anchor | undefined, later: Anchor | undefined): boolean {
  if (earlier === undefined || later === undefined) return true;
  return earlier.revision < later.revision && later.revision - earlier.revision <= later.index - earlier.index;
}
