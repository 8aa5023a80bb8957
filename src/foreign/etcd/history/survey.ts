// Summarizes a database or backup of etcd, so that it can be compared with the log and with other files.

import { type BinaryKey, toKeyBytes } from '../../../inspect/model/binary-key.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import type { EtcdDatabase, KeyRecord } from './records.ts';

/** A change, reduced to what identifies the entry that made it. */
export type RevisionTrace =
  | { readonly type: 'put'; readonly revision: number; readonly hash: number; readonly keyHash: number }
  | { readonly type: 'delete'; readonly revision: number; readonly key: BinaryKey; readonly hadLease: boolean };

export interface DatabaseSurvey extends Pick<EtcdDatabase, 'index' | 'firstRevision' | 'members'> {
  readonly lastRevision: number;
  readonly hasAlarm: boolean;
  readonly hasAuthentication: boolean;
  /** The first change of each of the last revisions, ending with `lastRevision`. */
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
    const { revision, subRevision, key, stored } = record;
    if (subRevision === 0 && needsFingerprints) fingerprints.push(revision, hashPut(key, stored?.value));
    if (subRevision === 0 && revision > firstRevision) traces.push(toTrace(record, leasedKeys.has(key)));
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

function toTrace({ revision, key, stored }: KeyRecord, hadLease: boolean): RevisionTrace {
  if (stored === undefined) return { type: 'delete', revision, key, hadLease };
  return tracePut(revision, key, crc32(stored.value));
}

export function tracePut(revision: number, key: BinaryKey, valueCrc: number): RevisionTrace & { readonly type: 'put' } {
  // A hash has 52 bits, because 32 would collide in a large database.
  const keyHash = crc32(toKeyBytes(key)) * 2 ** 20;
  return { type: 'put', revision, hash: keyHash + (valueCrc >>> 0) + 1, keyHash };
}

/** `value` is undefined for a put that keeps the key's value. */
export function hashPut(key: BinaryKey, value: Uint8Array | undefined): number {
  return value === undefined ? tracePut(0, key, 0).keyHash : tracePut(0, key, crc32(value)).hash;
}

/** Compares the revisions that two files both have. */
export function compareRevisions(one: DatabaseSurvey, other: DatabaseSurvey): 'same' | 'different' | 'none-shared' {
  const [a, b] = [one.fingerprints, other.fingerprints];
  let hasShared = false;
  for (let i = 0, j = 0; i < a.length && j < b.length;) {
    const order = (a[i] ?? 0) - (b[j] ?? 0);
    if (order === 0 && a[i + 1] !== b[j + 1]) return 'different';
    hasShared ||= order === 0;
    if (order <= 0) i += 2;
    if (order >= 0) j += 2;
  }
  return hasShared ? 'same' : 'none-shared';
}
