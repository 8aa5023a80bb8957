// Checks the integrity of etcd's database, `member/snap/db`, or of a backup of it. The database is a bbolt file:
// pages that hold named buckets. The bucket `key` contains the revisions of the users' keys.

import { areBytesEqual, decodeUtf8, EMPTY_BYTES } from '../../../../lib/bytes.ts';
import { type BucketRoot, readBucket, readBuckets } from '../../../../logfmt/containers/bbolt-buckets.ts';
import { findFreeListProblem } from '../../../../logfmt/containers/bbolt-free-list.ts';
import { type BoltItem, type BoltMeta, readBoltMeta } from '../../../../logfmt/containers/bbolt-pages.ts';
import { ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import { padLikeMmap, readAhead } from '../../../../logfmt/read-ahead.ts';
import { readSha256 } from '../../../../logfmt/sha256.ts';
import type { ReadSteps } from '../../../../logfmt/window.ts';
import { AlarmMember } from '../../../etcd/format/messages.ts';
import type { ForeignMember } from '../../foreign-entry.ts';
import type { StateReport } from '../../log-format.ts';
import { formatEtcdId, parseMemberAttributes } from '../describe-entry.ts';
import { decodeUint64BE, RevisionCounter } from './revisions.ts';

const SHA256_BYTES = 32;

/** A backup is recognized by its size: a multiple of the sector size, plus a 32-byte hash (etcdutl: hasChecksum). */
const SECTOR_BYTES = 512;

/** How many times the file is read again if etcd wrote to it during the read. Only small files are read again. */
const REREADS_MAX = 3;
const REREAD_FILE_BYTES_MAX = 64 * 1024 * 1024;

const PAGE_PROBLEMS_MAX = 5;

/** The buckets other than `key` whose values are protobuf messages. etcd decodes them at startup. */
const PROTOBUF_BUCKETS: ReadonlySet<string> = new Set(['lease', 'authUsers', 'authRoles']);

/** The value of etcdserverpb.AlarmType for CORRUPT. The only other alarm is NOSPACE. */
const CORRUPT_ALARM = 2n;

export interface Alarm {
  readonly memberId: string;
  readonly isCorrupt: boolean;
}

export function createAlarm(memberId: bigint, type: bigint): Alarm {
  return { memberId: formatEtcdId(memberId), isCorrupt: type === CORRUPT_ALARM };
}

/** What a database records about its cluster. */
interface ClusterState {
  /** The index of the last log entry applied to the database; 0 if it is not recorded. */
  readonly consistentIndex: number;
  readonly members: readonly ForeignMember[];
  readonly removedMemberIds: readonly string[];
  readonly alarms: readonly Alarm[];
  /** Such as `3.5.0`; empty if it is not recorded. */
  readonly clusterVersion: string;
}

/** The result of checking `member/snap/db` or a backup, which is that database followed by its SHA-256. */
export interface EtcdDatabaseReport extends StateReport, ClusterState {
  /** Whether all pages with data are intact. */
  readonly isReadable: boolean;
  readonly isKubernetes: boolean;
  /** Whether it was compacted at its last revision, so that etcd would refuse to compact it again. */
  readonly isCompacted: boolean;
}

interface DatabaseContents extends ClusterState {
  readonly boltMeta: BoltMeta | undefined;
  readonly problems: readonly string[];
  readonly freeListProblem: string | undefined;
  readonly revisions: RevisionCounter;
}

/**
 * Runs the checks that etcd makes when it opens its database, and verifies the hash of a backup. A member's own file
 * is not a backup: etcd ignores what follows its last page.
 */
export function* checkEtcdDatabase(fileBytes: number, mayBeBackup = true): ReadSteps<EtcdDatabaseReport> {
  const trailingBytes = mayBeBackup ? fileBytes % SECTOR_BYTES : 0;
  const isBackup = trailingBytes === SHA256_BYTES;
  const databaseBytes = fileBytes - (isBackup ? SHA256_BYTES : 0);
  // Read as etcd does: it maps the file into memory, which pads a truncated last page with zeros.
  let contents = yield* readAhead(padLikeMmap(readDatabaseContents()));
  let isBeingWritten = yield* wasModifiedDuringRead(contents);
  for (let rereads = 0; isBeingWritten && rereads < REREADS_MAX && fileBytes <= REREAD_FILE_BYTES_MAX; rereads++) {
    contents = yield* readAhead(padLikeMmap(readDatabaseContents()));
    isBeingWritten = yield* wasModifiedDuringRead(contents);
  }
  const { boltMeta, problems: pageProblems, freeListProblem, revisions, ...clusterState } = contents;
  const { consistentIndex } = clusterState;
  const problemsInPages = isBeingWritten ? [] : pageProblems.slice(0, PAGE_PROBLEMS_MAX);
  const problems = [...problemsInPages];
  if (freeListProblem !== undefined && !isBeingWritten) problems.push(freeListProblem);
  const expectedBytes = boltMeta === undefined ? 0 : boltMeta.pageCount * boltMeta.pageSize;
  // Try to read the last expected byte, because the file may have grown since its size was measured.
  if (expectedBytes > databaseBytes && (yield { position: expectedBytes - 1, length: 1 }).length === 0)
    problems.push(`${expectedBytes - databaseBytes} bytes are missing at its end`);
  if (trailingBytes !== 0 && !isBackup)
    problems.push('its last bytes are missing, including part of its SHA-256: "snapshot missing hash"');
  const hashMatches = isBackup ? yield* hasValidHash(databaseBytes) : undefined;
  if (hashMatches === false)
    problems.push(
      'its SHA-256 is wrong, so bytes have changed since it was saved. etcdutl fails with "expected sha256"',
    );
  return {
    ok: problems.length === 0,
    metadata: {
      // Omit these numbers for a damaged or changing file, because they would be wrong.
      ...(problemsInPages.length === 0 &&
        !isBeingWritten && { revision: revisions.lastRevision, keys: revisions.liveKeyCount }),
      consistentIndex: consistentIndex || undefined,
      bytes: fileBytes,
      ...(hashMatches === undefined
        ? { checked: isBeingWritten ? 'partly' : 'structure' }
        : { hash: hashMatches ? 'right' : 'wrong' }),
    },
    problems,
    isReadable: problemsInPages.length === 0,
    isKubernetes: revisions.hasKubernetesKeys,
    isCompacted: revisions.lastRevision === revisions.compactedRevision,
    ...clusterState,
  };
}

function* readDatabaseContents(): ReadSteps<DatabaseContents> {
  const problems: string[] = [];
  const onDamage = (page: number, reason: string) => {
    problems.push(`page ${page} is damaged: ${reason}`);
  };
  const database = yield* readBuckets(onDamage);
  const visitedPages = new Set<number>();
  function* checkBucket(name: string, checkItem: (item: BoltItem) => string | undefined): ReadSteps<void> {
    const root: BucketRoot | undefined = database?.buckets.get(name);
    if (database === undefined || root === undefined) return;
    const onItems = (items: readonly BoltItem[]) => {
      for (const item of items) {
        const problem = checkItem(item);
        if (problem !== undefined) problems.push(problem);
      }
    };
    yield* readBucket(root, database.meta, { onItems, onDamage }, visitedPages);
  }
  if (database === undefined) problems.push('both copies of its metadata are damaged: "invalid database"');
  const metaBucketValues = new Map<string, Uint8Array>();
  const members: ForeignMember[] = [];
  const removedMemberIds: string[] = [];
  const alarms: Alarm[] = [];
  for (const name of database?.buckets.keys() ?? []) {
    if (name === 'key') continue;
    yield* checkBucket(name, ({ key, value }) => {
      if (name === 'meta' || name === 'cluster') metaBucketValues.set(decodeUtf8(key), value);
      if (name === 'members') members.push(decodeStoredMember(key, value));
      if (name === 'members_removed') removedMemberIds.push(decodeUtf8(key));
      // An alarm is stored in the key.
      const alarm = name === 'alarm' ? ProtoMessage.decode(key) : undefined;
      if (alarm !== undefined)
        alarms.push(createAlarm(alarm.getUint64(AlarmMember.memberId), alarm.getUint64(AlarmMember.alarm)));
      const isValid = !PROTOBUF_BUCKETS.has(name) || ProtoMessage.decode(value) !== undefined;
      return isValid ? undefined : `a value in the bucket ${name} cannot be decoded`;
    });
  }
  const revisions = new RevisionCounter({
    compacted: decodeUint64BE(metaBucketValues.get('finishedCompactRev')),
    scheduled: decodeUint64BE(metaBucketValues.get('scheduledCompactRev')),
  });
  yield* checkBucket('key', (item) => revisions.addRecord(item));
  const consistentIndex = decodeUint64BE(metaBucketValues.get('consistent_index'));
  const clusterVersion = decodeUtf8(metaBucketValues.get('clusterVersion') ?? EMPTY_BYTES);
  const boltMeta = database?.meta;
  const freeListProblem = boltMeta && (yield* findFreeListProblem(boltMeta, visitedPages.add(boltMeta.rootPageId)));
  const clusterState = { consistentIndex, members, removedMemberIds, alarms, clusterVersion };
  return { boltMeta, problems, freeListProblem, revisions, ...clusterState };
}

/** Decodes an item of the bucket `members`. */
export function decodeStoredMember(key: Uint8Array, value: Uint8Array): ForeignMember {
  const json = decodeUtf8(value);
  return { id: decodeUtf8(key), ...parseMemberAttributes(json), isLearner: json.includes('"isLearner":true') };
}

/** Whether etcd has committed a transaction since the read began. If so, it may have overwritten pages meanwhile. */
function* wasModifiedDuringRead({ boltMeta }: DatabaseContents): ReadSteps<boolean> {
  return (yield* readBoltMeta())?.transactionId !== boltMeta?.transactionId;
}

/** Whether the file is a backup that has not changed since it was saved. */
export function* hasBackupHash(fileBytes: number): ReadSteps<boolean> {
  return fileBytes % SECTOR_BYTES === SHA256_BYTES && (yield* hasValidHash(fileBytes - SHA256_BYTES));
}

function* hasValidHash(databaseBytes: number): ReadSteps<boolean> {
  const hash = yield* readSha256(databaseBytes);
  return areBytesEqual(hash, yield { position: databaseBytes, length: SHA256_BYTES });
}
