// Finds which entry of etcd's log made which revision of a database. Neither file says so, but both have the keys and
// values. One such pair is enough: from there, a replay knows the exact state.

import { findFirstPosition } from '../../../lib/binary-search.ts';
import { maxBigInt } from '../../../lib/math.ts';
import { changesAlarms, changesUsers, type OtherRequest } from '../format/request.ts';
import { type Anchor, canCause, type LogRun, type PossibleWrites } from './log-run.ts';
import type { DatabaseSurvey, RevisionTrace } from './survey.ts';

/** How many deletions are searched for in the log. Each search reads all entries. */
const SEARCHED_DELETES_MAX = 200;

/**
 * Pairs a change with the only entry up to `lastIndex` that can have made it. If several entries put the same value,
 * and `isCertain` shows that none of them can have failed, the last one made the last such change, and so on.
 */
export function* pairChanges(
  run: LogRun,
  traces: readonly RevisionTrace[],
  lastIndex: bigint = run.last,
  isCertain: (entry: PossibleWrites) => boolean = () => false,
): Generator<{ readonly entry: PossibleWrites; readonly trace: RevisionTrace; readonly isRepeated: boolean }> {
  const isApplied = ({ index }: PossibleWrites) => index <= lastIndex;
  const writes = run.writes.filter(isApplied);
  const doubtfulHashes = new Set(writes.flatMap((entry) => (isCertain(entry) ? [] : entry.putHashes)));
  const getClass = (trace: RevisionTrace) => (trace.type === 'put' ? trace.hash : trace.key);
  const counts = new Map<number | string, number>();
  for (const trace of traces) counts.set(getClass(trace), (counts.get(getClass(trace)) ?? 0) + 1);
  const remainingCounts = new Map(counts);
  let searchedDeletes = 0;
  for (const trace of traces) {
    const countFromEnd = remainingCounts.get(getClass(trace)) ?? 0;
    remainingCounts.set(getClass(trace), countFromEnd - 1);
    if (trace.type === 'put' ? run.listPuts(trace.keyHash).some(isApplied) : ++searchedDeletes > SEARCHED_DELETES_MAX)
      continue;
    const causes = trace.type === 'put' ? run.listPuts(trace.hash) : writes.filter((each) => canCause(each, trace));
    const causeCount = findFirstPosition(causes, (cause) => !isApplied(cause));
    const isUnambiguous = causeCount === 1 || (trace.type === 'put' && !doubtfulHashes.has(trace.hash));
    const entry = isUnambiguous ? causes[causeCount - countFromEnd] : undefined;
    if (entry !== undefined) yield { entry, trace, isRepeated: counts.get(getClass(trace)) !== 1 };
  }
}

/**
 * Yields anchors, oldest first. Each is right, unless its entry is the failed repetition of a request that was purged,
 * so the caller must confirm it with a replay. The replay can use the database's users, and begin without an alarm.
 */
export function* findAnchors(run: LogRun, database: DatabaseSurvey): Generator<Anchor> {
  const hasAlarms = database.hasAlarm || findLastChange(run, database, changesAlarms) >= run.first;
  const isCertain = (entry: PossibleWrites) => entry.isPlainPut && !hasAlarms && !database.hasAuthentication;
  const oldestIndex = findLastChange(run, database, changesUsers);
  for (const { entry, trace } of pairChanges(run, database.traces, database.index, isCertain)) {
    // A delete succeeds during an alarm too, so it does not show that there was none.
    if (entry.index <= oldestIndex || (hasAlarms && trace.type === 'delete')) continue;
    // Among the first puts of the log, a failed repetition would pass the replay. The state after it is still right.
    const isCause = isCertain(entry) || (run.firstPutIndex ?? database.index) < entry.index;
    yield isCause
      ? extendBack(run, database, { index: entry.index - 1n, revision: trace.revision - 1 })
      : { index: entry.index, revision: trace.revision };
  }
}

/** Returns the anchor that needs no confirmation: the last revision dates from the last entry that can write. */
export function findLastAnchor(run: LogRun, database: DatabaseSurvey): Anchor {
  return extendBack(run, database, { index: database.index, revision: database.lastRevision });
}

/** Returns an index before which no entry has made one of the database's revisions up to `revision`. */
export function findFirstCause(run: LogRun, database: DatabaseSurvey, revision: number): bigint | undefined {
  const traces = database.traces.filter((trace) => trace.revision <= revision);
  const hashes = new Set(traces.flatMap((trace) => (trace.type === 'put' ? [trace.hash, trace.keyHash] : [])));
  const deletes = traces.filter(({ type }) => type === 'delete').slice(0, SEARCHED_DELETES_MAX);
  return run.writes.find(
    (entry) => entry.putHashes.some((hash) => hashes.has(hash)) || deletes.some((trace) => canCause(entry, trace)),
  )?.index;
}

/** Returns the last entry of a kind that the database has applied, or else the one before the run. */
function findLastChange(run: LogRun, database: DatabaseSurvey, isOfKind: (request: OtherRequest) => boolean): bigint {
  const change = run.settingChanges.findLast(({ index, operation }) => index <= database.index && isOfKind(operation));
  return change?.index ?? run.first - 1n;
}

/** Moves an anchor back over the entries that cannot write. */
function extendBack(run: LogRun, database: DatabaseSurvey, { index, revision }: Anchor): Anchor {
  const lastWrite = run.writes.findLast((entry) => entry.index <= index)?.index ?? 0n;
  return { index: maxBigInt(lastWrite, findLastChange(run, database, changesUsers)), revision };
}
