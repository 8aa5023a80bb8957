// Finds which entry of etcd's log made which revision of a database. Neither file says so, but both have the keys and
// values. One such pair is enough: from there, a replay knows the exact state.

import { RaftRequest } from '../../../etcd/format/messages.ts';
import type { LogEntry } from '../../foreign-entry.ts';
import {
  changesAlarms,
  changesUsers,
  decodeEtcdRequest,
  isKeyInRange,
  type KeyRange,
  listSteps,
  type Operation,
  type OtherRequest,
} from '../request.ts';
import { type DatabaseSurvey, hashPut, type RevisionTrace } from './survey.ts';

/** What an entry writes if it takes effect, in any branch. */
interface PossibleWrites {
  readonly index: bigint;
  readonly putHashes: readonly number[];
  readonly deletedRanges: readonly KeyRange[];
  readonly revokesLease: boolean;
  /** A put without any condition, which fails only during an alarm or without permission. */
  readonly isPlainPut: boolean;
}

/** The state after the entry `index` is that at `revision`. */
export interface Anchor {
  readonly index: bigint;
  readonly term: bigint;
  readonly revision: number;
}

/** How many deletions are searched for in the log. Each search reads all entries. */
const SEARCHED_DELETES_MAX = 200;

/** Consecutive entries of the log, reduced to what may have changed a key or made etcd refuse that. */
export class LogRun {
  readonly first: bigint;
  last: bigint;
  readonly #writes: PossibleWrites[] = [];
  readonly #termStarts: Pick<LogEntry, 'index' | 'term'>[] = [];
  readonly #alarmIndexes: bigint[] = [];
  readonly #authChangeIndexes: bigint[] = [];

  constructor(first: bigint) {
    this.first = first;
    this.last = first - 1n;
  }

  add({ index, term, command }: LogEntry): void {
    this.last = index;
    if (this.#termStarts.at(-1)?.term !== term) this.#termStarts.push({ index, term });
    const request = decodeEtcdRequest(command)?.operation;
    const writes = request && listPossibleWrites(index, request);
    if (writes !== undefined) this.#writes.push(writes);
    if (request?.type !== 'other') return;
    if (changesUsers(request)) this.#authChangeIndexes.push(index);
    if (changesAlarms(request)) this.#alarmIndexes.push(index);
  }

  /** False if the run has puts before the database's last entry, but none of its entries made the last revision. */
  mayHaveWritten({ index, traces }: DatabaseSurvey): boolean {
    const [writes, trace] = [this.#listWrites(index), traces.at(-1)];
    return !trace || writes.some((each) => canCause(each, trace)) || writes.every((each) => !each.putHashes.length);
  }

  /**
   * Yields pairs of an entry and a revision, oldest first. Each is right, unless its entry is the failed repetition of
   * a request that was purged, so the caller must confirm it with a replay. The replay can use the database's users,
   * and begin without an alarm.
   */
  *findAnchors(database: DatabaseSurvey): Generator<Anchor> {
    const writes = this.#listWrites(database.index);
    const hasAlarms = database.hasAlarm || this.#alarmIndexes.some((index) => index <= database.index);
    const isCertain = (entry: PossibleWrites) => entry.isPlainPut && !hasAlarms && !database.hasAuthentication;
    const oldestIndex = this.#findLastAuthChange(database);
    const firstPutIndex = writes.find(({ putHashes }) => putHashes.length > 0)?.index ?? database.index;
    for (const { entry, trace, revision } of pairRevisions(database, writes, isCertain)) {
      // A delete succeeds during an alarm too, so it does not show that there was none.
      if (entry.index <= oldestIndex || (hasAlarms && trace.type === 'delete')) continue;
      // Among the first puts of the log, a failed repetition would pass the replay. The state after it is still right.
      const isCause = isCertain(entry) || firstPutIndex < entry.index;
      yield isCause
        ? this.#extendBack(database, entry.index - 1n, revision - 1)
        : this.#toAnchor(entry.index, revision);
    }
  }

  /** Returns the anchor that needs no confirmation: the last revision dates from the last entry that can write. */
  findLastAnchor(database: DatabaseSurvey): Anchor {
    return this.#extendBack(database, database.index, database.lastRevision);
  }

  /** Returns an index before which no entry has made one of the database's revisions up to `revision`. */
  findFirstCause(database: DatabaseSurvey, revision: number): bigint | undefined {
    const traces = database.traces.slice(0, Math.max(0, database.traces.length - (database.lastRevision - revision)));
    const hashes = new Set(traces.flatMap((trace) => (trace.type === 'put' ? [trace.hash, trace.keyHash] : [])));
    const deletes = traces.filter(({ type }) => type === 'delete').slice(0, SEARCHED_DELETES_MAX);
    return this.#writes.find(
      (entry) => entry.putHashes.some((hash) => hashes.has(hash)) || deletes.some((trace) => canCause(entry, trace)),
    )?.index;
  }

  #listWrites(lastIndex: bigint): readonly PossibleWrites[] {
    return this.#writes.filter(({ index }) => index <= lastIndex);
  }

  #findLastAuthChange(database: DatabaseSurvey): bigint {
    return this.#authChangeIndexes.findLast((index) => index <= database.index) ?? this.first - 1n;
  }

  /** Moves an anchor back over the entries that cannot write. */
  #extendBack(database: DatabaseSurvey, index: bigint, revision: number): Anchor {
    const lastWrite = this.#writes.findLast((entry) => entry.index <= index)?.index ?? 0n;
    const oldestIndex = this.#findLastAuthChange(database);
    return this.#toAnchor(lastWrite > oldestIndex ? lastWrite : oldestIndex, revision);
  }

  #toAnchor(index: bigint, revision: number): Anchor {
    return { index, term: this.#termStarts.findLast((start) => start.index <= index)?.term ?? 0n, revision };
  }
}

/**
 * Pairs a revision with the only entry that can have made it. If several entries put the same value, and none of them
 * can have failed, the last one made the last such revision, and so on.
 */
function* pairRevisions(
  { traces, lastRevision }: DatabaseSurvey,
  writes: readonly PossibleWrites[],
  isCertain: (entry: PossibleWrites) => boolean,
) {
  const entriesByHash = new Map<number, PossibleWrites[]>();
  for (const entry of writes)
    for (const hash of new Set(entry.putHashes)) {
      if (!entriesByHash.has(hash)) entriesByHash.set(hash, []);
      entriesByHash.get(hash)?.push(entry);
    }
  const doubtfulHashes = new Set(writes.flatMap((entry) => (isCertain(entry) ? [] : entry.putHashes)));
  const getClass = (trace: RevisionTrace) => (trace.type === 'put' ? trace.hash : trace.key);
  const remainingCounts = new Map<number | string, number>();
  for (const trace of traces) remainingCounts.set(getClass(trace), (remainingCounts.get(getClass(trace)) ?? 0) + 1);
  let searchedDeletes = 0;
  for (const [position, trace] of traces.entries()) {
    const countFromEnd = remainingCounts.get(getClass(trace)) ?? 0;
    remainingCounts.set(getClass(trace), countFromEnd - 1);
    if (trace.type === 'put' ? entriesByHash.has(trace.keyHash) : ++searchedDeletes > SEARCHED_DELETES_MAX) continue;
    const causes =
      trace.type === 'put' ? (entriesByHash.get(trace.hash) ?? []) : writes.filter((each) => canCause(each, trace));
    const isUnambiguous = causes.length === 1 || (trace.type === 'put' && !doubtfulHashes.has(trace.hash));
    const entry = isUnambiguous ? causes.at(-countFromEnd) : undefined;
    if (entry !== undefined) yield { entry, trace, revision: lastRevision - (traces.length - 1 - position) };
  }
}

/** Returns undefined if the request cannot change a key. */
function listPossibleWrites(index: bigint, request: Operation | OtherRequest): PossibleWrites | undefined {
  const steps = listSteps(request);
  const putHashes = steps.flatMap((step) =>
    step.type === 'put' ? hashPut(step.key, step.keepsValue ? undefined : step.value) : [],
  );
  const deletedRanges = steps.filter((step) => step.type === 'delete');
  const revokesLease = request.type === 'other' && request.field === RaftRequest.leaseRevoke;
  const isPlainPut = request.type === 'put' && request.lease === 0n && !request.keepsValue && !request.keepsLease;
  const canWrite = putHashes.length > 0 || deletedRanges.length > 0 || revokesLease;
  return canWrite ? { index, putHashes, deletedRanges, revokesLease, isPlainPut } : undefined;
}

function canCause({ putHashes, deletedRanges, revokesLease }: PossibleWrites, trace: RevisionTrace): boolean {
  if (trace.type === 'put') return putHashes.includes(trace.hash) || putHashes.includes(trace.keyHash);
  return (revokesLease && trace.hadLease) || deletedRanges.some((range) => isKeyInRange(trace.key, range));
}
