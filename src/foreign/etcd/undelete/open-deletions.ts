// A database records its deletes, so without a log nothing has to be replayed: one walk finds the deleted keys, and
// only their records are read again. A log has requests instead, whose outcome can depend on any key.

import { runFileParser } from '../../../inspect/log/foreign/server-files.ts';
import type { ReplayReadOptions, ReplaySource } from '../../../inspect/log/replay/log-replay.ts';
import type { BinaryKey } from '../../../inspect/model/binary-key.ts';
import { hashKey } from '../../../inspect/model/key-table.ts';
import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { readBoltMeta } from '../../containers/bbolt-pages.ts';
import { readAhead } from '../../containers/read-ahead.ts';
import { findKubernetesWriteTimeMs } from '../../kubernetes/describe-object.ts';
import { isTerminatingObject } from '../../kubernetes/find-writer.ts';
import { findResourcePrefix, RootFinder } from '../../kubernetes/key-roots.ts';
import { createUnreadableFileError } from '../database-file.ts';
import type { EtcdDatabase, KeyRecord } from '../history/records.ts';
import { decodeRecordAt, describeCompleteness } from '../history/revision-log.ts';
import type { EtcdMember } from '../member.ts';
import { decodeKeyText } from '../store/effects.ts';
import {
  type DeletionReader,
  DeletionTracker,
  type KeyChange,
  readDeletions,
  type TrackerOptions,
} from './deletions.ts';
import { addFreePages } from './free-pages.ts';
import { isContainerKey, isTransientKey, parseObjectKey } from './object-key.ts';
import { requireSameCluster } from './other-members.ts';
import { isNeededIfExisting, type UndeleteRequest } from './select.ts';

type KeyTest = (key: string) => boolean;

type IndexOptions = TrackerOptions & { readonly finder: RootFinder };

interface RecordIndex {
  /** The offsets are valid only while the file is at this transaction. */
  readonly transactionId: number | undefined;
  readonly firstRevision: number;
  readonly lastRevision: number;
  /** The records of the deleted and the needed keys, in the order of their revisions. */
  readonly offsets: readonly number[];
  readonly lengths: readonly number[];
  readonly timesMsByRevision: ReadonlyMap<number, number>;
  /** The revisions that begin with a delete, and change only keys that had a lease. */
  readonly leaseExpiries: ReadonlySet<number>;
  readonly terminatingContainers: ReadonlySet<string>;
}

/** Errors: `damaged`, `too-large`, `usage`. */
export async function openDeletions(
  source: ReplaySource,
  member: EtcdMember,
  request: UndeleteRequest,
  options: ReplayReadOptions & Pick<TrackerOptions, 'decrypt'> & { readonly otherMembers?: readonly EtcdMember[] },
): Promise<DeletionReader> {
  const { otherMembers = [] } = options;
  await requireSameCluster(member, otherMembers);
  const shared = { ...options, finder: new RootFinder() };
  const saved = await openSavedDeletions(member, request, shared);
  if (saved !== undefined) return saved;
  const { trust, report } = await member.judgeDatabase();
  const isMixed = await member.mayMixHistories();
  const databaseEnd = trust === 'sound' && !isMixed ? report : undefined;
  const files = isMixed ? [] : [...[member, ...otherMembers].map(({ database }) => database), ...member.backups];
  return addFreePages((needsValue) => readDeletions(source, needsValue, { ...shared, databaseEnd }), files, options);
}

/** Returns undefined unless the member is a single sound database or backup. */
async function openSavedDeletions(
  member: EtcdMember,
  request: UndeleteRequest,
  options: IndexOptions,
): Promise<DeletionReader | undefined> {
  const { log, database, backups } = member;
  if (log !== undefined || backups.length > 0) return undefined;
  const readIndex = (isNeeded: KeyTest) => database.read((contents) => indexRecords(contents, isNeeded, options));
  const isNeeded = (key: string) => isNeededIfExisting(key, request);
  const first = await readIndex(isNeeded);
  // The objects in a terminating container count as deleted, and their records can precede the one that shows it.
  const isTerminating = (key: string) => first?.terminatingContainers.has(key);
  const index = first?.terminatingContainers.size
    ? await readIndex(
        (key) => isNeeded(key) || parseObjectKey(key, options.finder.roots)?.containerKeys.some(isTerminating) === true,
      )
    : first;
  if (index === undefined || (await member.judgeDatabase()).trust !== 'sound') return undefined;
  return async (needsValue) => {
    const history = await runFileParser(database.path, function* () {
      const tracker = new DeletionTracker(needsValue, options);
      yield* readAhead(trackRecords(index, tracker));
      return (yield* readBoltMeta())?.transactionId === index.transactionId ? tracker.finish() : undefined;
    });
    if (history === undefined) throw createUnreadableFileError(database.name);
    return { ...history, note: describeCompleteness(`${index.firstRevision} to ${index.lastRevision}`) };
  };
}

function* indexRecords(
  { firstRevision, readRecords }: EtcdDatabase,
  isNeeded: KeyTest,
  { decrypt, finder }: IndexOptions,
): ReadSteps<RecordIndex> {
  const offsets: number[] = [];
  const lengths: number[] = [];
  // Hashes take less memory than keys. A collision only selects one more key.
  const hashes: number[] = [];
  const selectedHashes = new Set<number | undefined>();
  const timesMsByRevision = new Map<number, number>();
  const leasedKeys = new Set<BinaryKey>();
  const leaseExpiries = new Set<number>();
  const terminatingContainers = new Set<string>();
  const lastRevision = yield* readRecords(({ revision, subRevision, key: binaryKey, stored, offset, bytes }) => {
    const key = decodeKeyText(binaryKey);
    const value = stored && (decrypt?.(key, stored.value) ?? stored.value);
    if (value !== undefined) finder.observe(key, value);
    if (subRevision === 0 && revision > firstRevision) {
      const timeMs = value && mayShowTime(key) ? findKubernetesWriteTimeMs(value) : undefined;
      if (timeMs !== undefined) timesMsByRevision.set(revision, timeMs);
      if (stored === undefined) leaseExpiries.add(revision);
    }
    if (!leasedKeys.delete(binaryKey)) leaseExpiries.delete(revision);
    if (stored?.lease) leasedKeys.add(binaryKey);
    offsets.push(offset);
    lengths.push(bytes);
    hashes.push(hashKey(key));
    const isTerminating = value !== undefined && isTerminatingObject(value);
    if (stored === undefined ? isTransientKey(key, finder.roots) : !isTerminating && !isNeeded(key)) return;
    selectedHashes.add(hashes.at(-1));
    if (isTerminating && isContainerKey(key)) terminatingContainers.add(key);
    else terminatingContainers.delete(key);
  });
  const isSelected = (_: number, position: number) => selectedHashes.has(hashes[position]);
  return {
    transactionId: (yield* readBoltMeta())?.transactionId,
    firstRevision,
    lastRevision,
    offsets: offsets.filter(isSelected),
    lengths: lengths.filter(isSelected),
    timesMsByRevision,
    leaseExpiries,
    terminatingContainers,
  };
}

/** Only Leases and Events show when they were written, so the values of other resources need no decoding. */
function mayShowTime(key: string): boolean {
  return /\/(?:leases|events)\//.test(key) || findResourcePrefix(key) === undefined;
}

function* trackRecords(index: RecordIndex, tracker: DeletionTracker): ReadSteps<void> {
  const values = new Map<BinaryKey, Uint8Array>();
  const apply = ({ key: binaryKey, stored }: KeyRecord): KeyChange => {
    const [key, before = null] = [decodeKeyText(binaryKey), values.get(binaryKey)];
    // A view would keep the surrounding pages in memory.
    if (stored !== undefined)
      values.set(binaryKey, tracker.screenValue(key, stored.value) ? new Uint8Array(stored.value) : EMPTY_BYTES);
    else values.delete(binaryKey);
    return { key, before, after: values.get(binaryKey) ?? null };
  };
  let position = 0;
  function* readNext(): ReadSteps<KeyRecord | undefined> {
    const [offset, length = 0] = [index.offsets[position], index.lengths[position]];
    position++;
    return offset === undefined ? undefined : decodeRecordAt(yield { position: offset, length }, offset);
  }
  let record = yield* readNext();
  for (; record !== undefined && record.revision <= index.firstRevision; record = yield* readNext()) apply(record);
  const restored = [...values]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => ({ key: decodeKeyText(key), value }));
  tracker.add({ restored, changes: [], isLeaseExpiry: false });
  for (let revision = index.firstRevision + 1; revision <= index.lastRevision; revision++) {
    const changes: KeyChange[] = [];
    for (; record?.revision === revision; record = yield* readNext()) changes.push(apply(record));
    const timeMs = index.timesMsByRevision.get(revision);
    const time = timeMs === undefined ? undefined : ({ timeMs, precision: 'about' } as const);
    tracker.add({ changes, revision, time, isLeaseExpiry: index.leaseExpiries.has(revision) });
  }
}
