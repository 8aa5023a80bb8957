// Checks the integrity of etcd's database, `member/snap/db`, or of a backup of it. The database is a bbolt file:
// pages that hold named buckets. The bucket `key` contains the revisions of the users' keys.

import type { StateReport } from '../../../inspect/model/log-format.ts';
import { assert } from '../../../lib/assert.ts';
import { areBytesEqual } from '../../../lib/bytes.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { type BucketVisitor, readBucket, readBuckets } from '../../containers/bbolt-buckets.ts';
import { findFreeListProblem } from '../../containers/bbolt-free-list.ts';
import { type BoltItem, readBoltMeta } from '../../containers/bbolt-pages.ts';
import { divideSpace, type PageUsage } from '../../containers/bbolt-usage.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { padLikeMmap, readAhead } from '../../containers/read-ahead.ts';
import { readSha256 } from '../../containers/sha256.ts';
import { decodeRecord, type EtcdDatabase, type KeyRecord, openEtcdDatabase } from '../history/records.ts';
import { type DatabaseMetadata, decodeMetadata } from './metadata.ts';
import { RevisionCounter } from './revisions.ts';

const SHA256_BYTES = 32;

/** A backup is recognized by its size: a multiple of the sector size, plus a 32-byte hash (etcdutl: hasChecksum). */
const SECTOR_BYTES = 512;

/** How many times the file is read again if etcd wrote to it during the read. A mere check rereads only small files. */
const REREADS_MAX = 5;
const REREAD_FILE_BYTES_MAX = 64 * 1024 * 1024;

const PAGE_PROBLEMS_MAX = 5;

/** The buckets other than `key` whose values are protobuf messages. etcd decodes them at startup. */
const PROTOBUF_BUCKETS: ReadonlySet<string> = new Set(['lease', 'authUsers', 'authRoles']);

const REQUIRED_BUCKETS = ['key', 'meta'];

/** bbolt never shrinks a file, so a larger one has had contents. */
const BLANK_PAGES_MAX = 16;

/**
 * - `sound`: its tree is intact, it has etcd's buckets, no revision is missing, and a backup has the right hash.
 * - `blank`: etcd created it, but stored nothing, as when it starts without its database and panics.
 * - `changing`: etcd wrote to it during each read.
 */
export type DatabaseCondition = 'sound' | 'damaged' | 'blank' | 'changing';

/** The result of checking `member/snap/db` or a backup, which is that database followed by its SHA-256. */
export interface EtcdDatabaseReport extends StateReport, DatabaseMetadata {
  /** Whether its keys can be trusted. Unlike `ok`, this ignores the list of free pages. */
  readonly condition: DatabaseCondition;
  /** `index` as a number. */
  readonly consistentIndex: number;
  readonly lastRevision: number;
  readonly lastRecord: KeyRecord | undefined;
  /** Whether all pages with data are intact, and no revision is missing. */
  readonly isReadable: boolean;
  /** Whether its only problem is that a page is on the free list twice. */
  readonly hasOnlyDuplicateFreePage: boolean;
  readonly isKubernetes: boolean;
  /** Whether it was compacted at its last revision, so that etcd would refuse to compact it again. */
  readonly isCompacted: boolean;
}

/** Reads a database while it is checked. It may call `readRecords` once, and runs again if etcd writes meanwhile. */
export type DatabaseReader<T> = (database: EtcdDatabase) => ReadSteps<T>;

interface DatabaseScanOptions<T> {
  /** A member's own file is not a backup: etcd ignores what follows its last page. */
  readonly mayBeBackup: boolean;
  /** Set if an earlier scan has verified the hash. */
  readonly hasRightHash?: boolean;
  /** Set if an estimate will do for a file that etcd is writing. */
  readonly readsOnce?: boolean;
  readonly read?: DatabaseReader<T> | undefined;
}

export interface CheckedRead<T> {
  readonly report: EtcdDatabaseReport;
  /** Undefined if the reader met a damaged page, or if the file is `changing`. */
  readonly result: T | undefined;
  /** Undefined if both meta pages are damaged. */
  readonly pageUsage: PageUsage | undefined;
}

export function* checkEtcdDatabase(fileBytes: number, mayBeBackup = true): ReadSteps<EtcdDatabaseReport> {
  return (yield* scanEtcdDatabase(fileBytes, { mayBeBackup })).report;
}

/** Decides whether a database is sound, and passes its contents to `read` in the same walk of its tree. */
export function* scanEtcdDatabase<T>(fileBytes: number, options: DatabaseScanOptions<T>): ReadSteps<CheckedRead<T>> {
  const trailingBytes = options.mayBeBackup ? fileBytes % SECTOR_BYTES : 0;
  const isBackup = trailingBytes === SHA256_BYTES;
  const databaseBytes = fileBytes - (isBackup ? SHA256_BYTES : 0);
  const { contents, isChanging } = yield* walkUntilStable(fileBytes, options);
  const { boltMeta, metadata, revisions, isBlank } = contents;
  const dataProblems = isChanging ? [] : contents.problems.slice(0, PAGE_PROBLEMS_MAX);
  const freeListProblems = isChanging || contents.freeListProblem === undefined ? [] : [contents.freeListProblem.text];
  const fileProblems: string[] = [];
  const expectedBytes = boltMeta === undefined ? 0 : boltMeta.pageCount * boltMeta.pageSize;
  // Try to read the last expected byte, because the file may have grown since its size was measured.
  if (expectedBytes > databaseBytes && (yield { position: expectedBytes - 1, length: 1 }).length === 0)
    fileProblems.push(`${expectedBytes - databaseBytes} bytes are missing at its end`);
  if (trailingBytes !== 0 && !isBackup)
    fileProblems.push('its last bytes are missing, including part of its SHA-256: "snapshot missing hash"');
  const hashMatches = isBackup ? options.hasRightHash || (yield* hasValidHash(databaseBytes)) : undefined;
  if (hashMatches === false)
    fileProblems.push(
      'its SHA-256 is wrong, so bytes have changed since it was saved. etcdutl fails with "expected sha256"',
    );
  const problems = [...dataProblems, ...freeListProblems, ...fileProblems];
  const isReadable = dataProblems.length === 0;
  const { lastRevision, lastItem } = revisions;
  let condition: DatabaseCondition = isReadable && fileProblems.length === 0 ? 'sound' : 'damaged';
  if (isBlank && fileProblems.length === 0) condition = 'blank';
  if (isChanging) condition = 'changing';
  const report: EtcdDatabaseReport = {
    ...metadata,
    ok: problems.length === 0,
    metadata: {
      // Omit these numbers for a damaged or changing file, because they would be wrong.
      ...(isReadable && !isChanging && { revision: lastRevision, keys: revisions.liveKeyCount }),
      consistentIndex: Number(metadata.index) || undefined,
      bytes: fileBytes,
      ...(hashMatches === undefined
        ? { checked: isChanging ? 'partly' : 'structure' }
        : { hash: hashMatches ? 'right' : 'wrong' }),
    },
    problems,
    condition,
    consistentIndex: Number(metadata.index),
    lastRevision,
    lastRecord: lastItem && decodeRecord(lastItem.key, lastItem.value, 0),
    isReadable,
    hasOnlyDuplicateFreePage: problems.length === 1 && !isChanging && contents.freeListProblem?.isDuplicate === true,
    isKubernetes: revisions.hasKubernetesKeys,
    isCompacted: lastRevision === revisions.compactedRevision,
  };
  const pageUsage = boltMeta && {
    ...divideSpace(fileBytes, boltMeta, contents.treeBytes),
    isExact: condition === 'sound',
  };
  return { report, pageUsage, result: isChanging ? undefined : contents.result };
}

/** If etcd commits a transaction during a walk, it may overwrite pages that the walk has yet to read. */
function* walkUntilStable<T>(fileBytes: number, { read, readsOnce }: DatabaseScanOptions<T>) {
  const rereadsMax = read !== undefined || fileBytes <= REREAD_FILE_BYTES_MAX ? REREADS_MAX : 0;
  for (let rereads = 0; ; rereads++) {
    // etcd maps the file into memory, which pads a truncated last page with zeros. A reader must not get those.
    const walk = walkDatabase(read);
    const contents = yield* readAhead(read === undefined ? padLikeMmap(walk) : walk);
    const isChanging = (yield* readBoltMeta())?.transactionId !== contents.boltMeta?.transactionId;
    if (!isChanging || readsOnce || rereads === rereadsMax) return { contents, isChanging };
  }
}

function* walkDatabase<T>(read: DatabaseReader<T> | undefined) {
  const problems: string[] = [];
  const damagedBuckets = new Set<string>();
  const reportPage = (page: number, reason: string) => problems.push(`page ${page} is damaged: ${reason}`);
  let treeBytes = 0;
  const onPage = (bytes: number) => {
    treeBytes += bytes;
  };
  const file = yield* readBuckets(reportPage, onPage);
  if (file === undefined) problems.push('both copies of its metadata are damaged: "invalid database"');
  const visitedPages = new Set<number>();
  function* checkBucket(name: string, checkItem: (item: BoltItem) => string | undefined): ReadSteps<void> {
    const root = file?.buckets.get(name);
    if (file === undefined || root === undefined) return;
    const visitor: BucketVisitor = {
      onItems: (items) => {
        for (const item of items) {
          const problem = checkItem(item);
          if (problem !== undefined) problems.push(problem);
        }
      },
      onPage,
      onDamage: (page, reason) => {
        damagedBuckets.add(name);
        reportPage(page, reason);
      },
    };
    yield* readBucket(root, file.meta, visitor, visitedPages);
  }
  for (const name of file?.buckets.keys() ?? [])
    if (name !== 'key') yield* checkBucket(name, (item) => findSettingProblem(name, item));
  let hasReadDamage = false;
  const database = yield* openEtcdDatabase(() => {
    hasReadDamage = true;
  });
  const metadata: DatabaseMetadata = database ?? decodeMetadata(new Map());
  const revisions = new RevisionCounter({
    compacted: metadata.finishedCompaction,
    scheduled: metadata.scheduledCompaction,
  });
  let hasReadRecords = false;
  function* readRecords(onRecord?: (record: KeyRecord) => void): ReadSteps<number> {
    assert(!hasReadRecords, 'a scan reads the records once');
    hasReadRecords = true;
    yield* checkBucket('key', (item) => {
      onRecord?.(decodeRecord(item.key, item.value, item.valueOffset - item.key.length));
      return revisions.addRecord(item);
    });
    return revisions.lastRevision;
  }
  const missingBucket = REQUIRED_BUCKETS.find((name) => !file?.buckets.has(name));
  const result = database && read && !missingBucket ? yield* read({ ...database, readRecords }) : undefined;
  if (!hasReadRecords) yield* readRecords();
  const boltMeta = file?.meta;
  const isUnused = metadata.index === 0n && metadata.members.length === 0 && revisions.lastRevision === 1;
  const isBlank = isUnused && problems.length === 0 && (boltMeta?.pageCount ?? 0) <= BLANK_PAGES_MAX;
  if (isBlank) problems.push('it is empty: etcd created it, but stored neither members nor keys');
  // Other damage already explains what is missing.
  const omission = missingBucket === undefined ? revisions.gap : `its bucket ${missingBucket} is missing`;
  if (problems.length === 0 && omission !== undefined) problems.push(omission);
  const freeListProblem = boltMeta && (yield* findFreeListProblem(boltMeta, visitedPages.add(boltMeta.rootPageId)));
  const isComplete = !hasReadDamage && !damagedBuckets.has('key');
  return {
    boltMeta,
    treeBytes,
    metadata,
    revisions,
    problems,
    freeListProblem,
    isBlank,
    result: isComplete ? result : undefined,
  };
}

function findSettingProblem(bucket: string, { value }: BoltItem): string | undefined {
  const isValid = !PROTOBUF_BUCKETS.has(bucket) || ProtoMessage.decode(value) !== undefined;
  return isValid ? undefined : `a value in the bucket ${bucket} cannot be decoded`;
}

export function hasBackupSize(fileBytes: number): boolean {
  return fileBytes % SECTOR_BYTES === SHA256_BYTES;
}

function* hasValidHash(databaseBytes: number): ReadSteps<boolean> {
  const hash = yield* readSha256(databaseBytes);
  return areBytesEqual(hash, yield { position: databaseBytes, length: SHA256_BYTES });
}

/** Returns the warning for results that come from this file, or none if it is sound. */
export function describeDatabaseDamage(name: string, report: EtcdDatabaseReport | undefined): readonly string[] {
  if (report?.condition !== 'damaged' && report?.condition !== 'blank') return [];
  return [`${name} is damaged, so this may be wrong or incomplete: ${report.problems[0]}.`];
}
