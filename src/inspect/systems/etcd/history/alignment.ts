// Finds which entry of etcd's log made which revision of a database. Neither file says so, but both have the keys and
// values. One such pair is enough: from there, a replay knows the exact state.

import { crc32 } from '../../../../logfmt/crc.ts';
import type { ReadSteps } from '../../../../logfmt/window.ts';
import {
  type BinaryKey,
  isKeyInRange,
  type KeyRange,
  type Operation,
  type OtherRequest,
  toKeyBytes,
} from '../request.ts';
import { type EtcdDatabase, type KeyRecord, openEtcdDatabase } from './records.ts';

/** What an entry writes if it takes effect, in any branch. */
export interface PossibleWrites {
  readonly index: bigint;
  readonly putHashes: readonly number[];
  readonly deletedRanges: readonly KeyRange[];
  readonly revokesLease: boolean;
  /** A put without any condition, which fails only during an alarm or without permission. */
  readonly isPlainPut: boolean;
}

/** The first change of a revision. */
type RevisionTrace =
  | { readonly type: 'put'; readonly hash: number; readonly keyHash: number }
  | { readonly type: 'delete'; readonly key: BinaryKey; readonly hadLease: boolean };

export interface DatabaseSurvey extends Pick<EtcdDatabase, 'index' | 'firstRevision' | 'members'> {
  readonly lastRevision: number;
  readonly hasAlarm: boolean;
  /** The last revisions, ending with `lastRevision`. */
  readonly traces: readonly RevisionTrace[];
  /** Hashes of the oldest keys by their revision. Other databases of the same cluster are likely to have them too. */
  readonly samples: ReadonlyMap<string, number>;
}

export interface Anchor {
  /** The state after the entry `index` is that at `revision`. */
  readonly index: bigint;
  readonly revision: number;
  /** The database has the effects of all entries from this one on. */
  readonly coveredFrom: bigint;
}

const SAMPLES_MAX = 2_000;

/** How many of the oldest matches are tested as anchors. Each test reads all entries. */
const CANDIDATES_MAX = 200;

const LEASE_REVOKE_FIELD = 9;

/** Keeps at least the last `tracesMax` revisions. Returns undefined if the file is damaged. */
export function* surveyDatabase(tracesMax: number): ReadSteps<DatabaseSurvey | undefined> {
  let isDamaged = false;
  const database = yield* openEtcdDatabase(() => {
    isDamaged = true;
  });
  if (database === undefined) return undefined;
  let hasAlarm = false;
  yield* database.readItems('alarm', () => {
    hasAlarm = true;
  });
  const traces: RevisionTrace[] = [];
  const samples = new Map<string, number>();
  const leasedKeys = new Set<BinaryKey>();
  let previousRevision = database.firstRevision;
  const lastRevision = yield* database.readRecords((record) => {
    const { revision, key, stored } = record;
    if (stored !== undefined && samples.size < SAMPLES_MAX) samples.set(`${revision} ${key}`, crc32(stored.value));
    if (revision > previousRevision) traces.push(toTrace(record, leasedKeys.has(key)));
    previousRevision = Math.max(previousRevision, revision);
    if (traces.length > 2 * tracesMax) traces.splice(0, tracesMax + 1);
    if (stored?.lease) leasedKeys.add(key);
    else leasedKeys.delete(key);
  });
  const { index, firstRevision, members } = database;
  return isDamaged ? undefined : { index, firstRevision, lastRevision, members, hasAlarm, traces, samples };
}

function toTrace({ key, stored }: KeyRecord, hadLease: boolean): RevisionTrace {
  if (stored === undefined) return { type: 'delete', key, hadLease };
  return { type: 'put', hash: hashPut(key, stored.value), keyHash: hashPut(key, undefined) };
}

/** `value` is undefined for a put that keeps the key's value. */
function hashPut(key: BinaryKey, value: Uint8Array | undefined): number {
  return (crc32(toKeyBytes(key)) ^ (value === undefined ? 0 : Math.imul(crc32(value) + 1, 31))) | 0;
}

/** Returns undefined if the request cannot change a key. */
export function listPossibleWrites(index: bigint, request: Operation | OtherRequest): PossibleWrites | undefined {
  const flatten = (step: typeof request): (typeof request)[] =>
    step.type === 'transaction' ? [...step.success, ...step.failure].flatMap(flatten) : [step];
  const steps = flatten(request);
  const putHashes = steps.flatMap((step) =>
    step.type === 'put' ? hashPut(step.key, step.keepsValue ? undefined : step.value) : [],
  );
  const deletedRanges = steps.filter((step) => step.type === 'delete');
  const revokesLease = request.type === 'other' && request.field === LEASE_REVOKE_FIELD;
  const isPlainPut = request.type === 'put' && request.lease === 0n && !request.keepsValue && !request.keepsLease;
  const canWrite = putHashes.length > 0 || deletedRanges.length > 0 || revokesLease;
  return canWrite ? { index, putHashes, deletedRanges, revokesLease, isPlainPut } : undefined;
}

function canCause({ putHashes, deletedRanges, revokesLease }: PossibleWrites, trace: RevisionTrace): boolean {
  if (trace.type === 'put') return putHashes.includes(trace.hash) || putHashes.includes(trace.keyHash);
  return (revokesLease && trace.hadLease) || deletedRanges.some((range) => isKeyInRange(trace.key, range));
}

/**
 * Pairs revisions with entries from the end backwards, and returns the oldest pair that is unambiguous. `entries` have
 * no gap, and end with the database's last entry. The caller must confirm the anchor with a replay.
 */
export function findAnchor(
  { traces, firstRevision, lastRevision, hasAlarm }: DatabaseSurvey,
  entries: readonly PossibleWrites[],
  hasAlarmInLog: boolean,
): Anchor | undefined {
  const matches: { entry: PossibleWrites; trace: RevisionTrace; revision: number }[] = [];
  for (const entry of entries.toReversed()) {
    const trace = traces.at(-1 - matches.length);
    if (trace === undefined) break;
    if (canCause(entry, trace)) matches.push({ entry, trace, revision: lastRevision - matches.length });
  }
  const oldest = matches.at(-1);
  const isCertain = (entry: PossibleWrites) => entry.isPlainPut && !hasAlarm && !hasAlarmInLog;
  const match = matches
    .slice(-CANDIDATES_MAX)
    .findLast(
      ({ entry, trace }) => isCertain(entry) || !entries.some((each) => each !== entry && canCause(each, trace)),
    );
  if (oldest === undefined || match === undefined) return undefined;
  const { entry, revision } = match;
  const reachesCompaction = oldest.revision === firstRevision + 1;
  const coveredFrom = reachesCompaction ? oldest.entry.index : 0n;
  // Among the first entries, a match may be the failed repetition of a request whose own entry is purged.
  const isCause = isCertain(entry) || entries.some((each) => each.index < entry.index && each.putHashes.length > 0);
  return isCause
    ? { index: entry.index - 1n, revision: revision - 1, coveredFrom }
    : { index: entry.index, revision, coveredFrom };
}
