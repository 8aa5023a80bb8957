// Summarizes a database or backup of etcd, so that it can be compared with the log and with other files.

import { crc32 } from '../../../../logfmt/crc.ts';
import type { ReadSteps } from '../../../../logfmt/window.ts';
import { type BinaryKey, toKeyBytes } from '../request.ts';
import { type EtcdDatabase, type KeyRecord } from './records.ts';

/** The first change of a revision. */
export type RevisionTrace =
  | { readonly type: 'put'; readonly hash: number; readonly keyHash: number }
  | { readonly type: 'delete'; readonly key: BinaryKey; readonly hadLease: boolean };

export interface DatabaseSurvey extends Pick<EtcdDatabase, 'index' | 'firstRevision' | 'members'> {
  readonly lastRevision: number;
  readonly hasAlarm: boolean;
  readonly hasAuthentication: boolean;
  /** The last revisions, ending with `lastRevision`. */
  readonly traces: readonly RevisionTrace[];
  /** For the first change of each revision that the file still has: the revision, then a hash of the change. */
  readonly fingerprints: readonly number[];
}

/** How many of the last revisions have a trace, at least. Five log files of etcd rarely have more entries. */
const TRACES_MIN = 500_000;

export function* surveyDatabase(database: EtcdDatabase, needsFingerprints: boolean): ReadSteps<DatabaseSurvey> {
  const { index, firstRevision, members, alarms, hasAuthentication } = database;
  const traces: RevisionTrace[] = [];
  const fingerprints: number[] = [];
  const leasedKeys = new Set<BinaryKey>();
  const lastRevision = yield* database.readRecords((record) => {
    const { revision, isFirstOfRevision, key, stored } = record;
    if (isFirstOfRevision && needsFingerprints) fingerprints.push(revision, hashPut(key, stored?.value));
    if (isFirstOfRevision && revision > firstRevision) traces.push(toTrace(record, leasedKeys.has(key)));
    if (traces.length === 2 * TRACES_MIN) traces.splice(0, TRACES_MIN);
    if (stored?.lease) leasedKeys.add(key);
    else leasedKeys.delete(key);
  });
  return {
    hasAlarm: alarms.length > 0,
    hasAuthentication,
    index,
    firstRevision,
    lastRevision,
    members,
    traces,
    fingerprints,
  };
}

function toTrace({ key, stored }: KeyRecord, hadLease: boolean): RevisionTrace {
  if (stored === undefined) return { type: 'delete', key, hadLease };
  return { type: 'put', hash: hashPut(key, stored.value), keyHash: hashPut(key, undefined) };
}

/** `value` is undefined for a put that keeps the key's value. */
export function hashPut(key: BinaryKey, value: Uint8Array | undefined): number {
  return crc32(toKeyBytes(key)) ^ (value === undefined ? 0 : Math.imul(~crc32(value), 31));
}

/** Compares the revisions that two files both have. */
export function compareRevisions(one: DatabaseSurvey, other: DatabaseSurvey): 'same' | 'different' | 'none-shared' {
  const [a, b] = [one.fingerprints, other.fingerprints];
  let hasShared = false;
  for (let i = 0, j = 0; i < a.length && j < b.length; ) {
    const order = (a[i] ?? 0) - (b[j] ?? 0);
    if (order === 0 && a[i + 1] !== b[j + 1]) return 'different';
    hasShared ||= order === 0;
    if (order <= 0) i += 2;
    if (order >= 0) j += 2;
  }
  return hasShared ? 'same' : 'none-shared';
}
