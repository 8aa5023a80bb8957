// Reads the WAL, the snapshots and the database of an etcd member as etcd does at startup.

import type { ServerFiles } from '../../../inspect/model/log-format.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { checkEtcdDatabase, type EtcdDatabaseReport } from '../format/database.ts';
import { AlarmRequest } from '../format/messages.ts';
import { type Alarm, createAlarm } from '../format/metadata.ts';
import { decodeSnapshotPosition } from '../format/snap-file.ts';
import { ALARM_ACTIVATE } from '../store/replay.ts';
import { findLastEntryIndex, StartupWalReader } from './startup-reader.ts';

/** Paths in this file are relative to `member/wal`. */
const SNAP_DIRECTORY = '../snap';

export const ETCD_DATABASE_PATH = `${SNAP_DIRECTORY}/db`;

/** Matches `SEQ-INDEX.wal`, both in hex. */
const WAL_NAME_PATTERN = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

/** Enough for the first two records of a WAL file: its checksum and its metadata. */
const WAL_HEAD_BYTES = 512;

/** `etcdutl backup` gives the log a new member ID, and lists only this placeholder in the database. */
const V2_BACKUP_MEMBER_NAME = 'etcdctl-v2-backup';

/** The maximum number of times that the WAL is read again because etcd is writing to it. */
const REREADS_MAX = 5;

/** Which snapshot each known version loads: the newest intact `.snap` file, or the last that the WAL records. */
const SNAPSHOT_SOURCES = new Map([
  ['3.4', 'file'],
  ['3.5', 'file'],
  ['3.6', 'file'],
  ['3.7', 'record'],
]);

/** What etcd would find in a member's files at startup. */
export interface MemberFiles {
  /** The database `member/snap/db`; undefined if it is missing or empty. */
  readonly database: EtcdDatabaseReport | undefined;
  readonly wal: StartupWalReader;
  /** The two WAL files on either side of a gap in the sequence numbers. */
  readonly sequenceGap: readonly [string, string] | undefined;
  /** The version of the cluster, such as `3.5`; undefined if the files do not show it. */
  readonly version: string | undefined;
  readonly isVersionKnown: boolean;
  /** How etcd would start. An unknown version has one for each way in which known versions choose a snapshot. */
  readonly starts: readonly StartFromSnapshot[];
  readonly alarms: readonly Alarm[];
  /** Whether etcd would rebuild all of its state from the WAL if `member/snap` were gone. */
  readonly canRebuild: boolean;
  /** Whether the WAL begins at entry 1 and raises a NOSPACE alarm, so that applying it again refills the database. */
  readonly hasFilledDatabase: boolean;
}

export interface StartFromSnapshot {
  /** The index of the snapshot that etcd loads; 0 if there is none. */
  readonly snapshotIndex: number;
  /** Whether the leader sent a database (`INDEX.snap.db`) with that snapshot. It replaces the member's database. */
  readonly hasDatabaseFromLeader: boolean;
  /** Whether a WAL file exists that, judging by its name, contains the first entry after the snapshot. */
  readonly hasWalAfterSnapshot: boolean;
  /** The index of the last entry; undefined if entries are missing after the snapshot. */
  readonly lastIndex: number | undefined;
}

export async function readMemberFiles(files: ServerFiles, database: MemberFiles['database']): Promise<MemberFiles> {
  const snapshotNames = await files.list(SNAP_DIRECTORY);
  const walNames = await listWalNames(files);
  const wal = await readWalUntilStable(files, walNames);
  const version = /^\d+\.\d+/.exec(database?.clusterVersion || wal.clusterVersion)?.[0];
  const source = SNAPSHOT_SOURCES.get(version ?? '');
  const recordedSnapshots = wal.snapshots.filter(({ index }) => index <= wal.commitIndex);
  const snapshotIndexes = [
    ...(source === 'record' ? [] : [await findNewestSnapshotIndex(files, snapshotNames, recordedSnapshots)]),
    ...(source === 'file' ? [] : [recordedSnapshots.at(-1)?.index ?? 0]),
  ];
  const starts = snapshotIndexes.map((snapshotIndex) => {
    const firstWalName = walNames.findLast((name) => parseFirstIndex(name) <= snapshotIndex);
    return {
      snapshotIndex,
      hasDatabaseFromLeader: snapshotNames.includes(`${snapshotIndex.toString(16).padStart(16, '0')}.snap.db`),
      hasWalAfterSnapshot: firstWalName !== undefined,
      lastIndex:
        firstWalName === undefined ? undefined : findLastEntryIndex(wal.entryRuns, snapshotIndex, firstWalName),
    };
  });
  const sequenceGap = findSequenceGap(walNames);
  const alarms = listAlarms(database, wal);
  // A lost end of the log looks like a torn write. Only the database's index tells them apart.
  const mayLackEnd = database?.isReadable === false && database.consistentIndex === 0 && wal.stopPoint?.hasTrailingData;
  // A stale database can have the version from before an upgrade.
  const canRebuild =
    !mayLackEnd &&
    SNAPSHOT_SOURCES.get(/^\d+\.\d+/.exec(wal.clusterVersion)?.[0] ?? '') === 'file' &&
    hasWholeHistory(wal, database?.consistentIndex ?? 0);
  const hasFilledDatabase = wal.entryRuns[0]?.firstIndex === 1 && [...wal.alarmRequests.values()].some(raisesNoSpace);
  const isVersionKnown = source !== undefined;
  return { database, wal, sequenceGap, version, isVersionKnown, starts, alarms, canRebuild, hasFilledDatabase };
}

/**
 * Whether the database has never had any member that the log names. One of the two is then from another cluster, or
 * from before a restore. Clusters that were bootstrapped with the same URLs and token have the same IDs, and pass.
 */
export function isDatabaseMismatched({ database, wal }: Pick<MemberFiles, 'database' | 'wal'>): boolean {
  if (database?.isReadable !== true || database.members.length === 0 || wal.memberId === undefined) return false;
  if (database.members.some(({ name }) => name === V2_BACKUP_MEMBER_NAME)) return false;
  // A restore with etcd 3.4 leaves the old members in the database until the new cluster has served.
  const lastIndex = wal.entryRuns.at(-1)?.lastIndex ?? 0;
  if (isRestored(wal) && wal.clusterVersion === '' && database.consistentIndex <= lastIndex) return false;
  const databaseIds = [...database.members.map(({ id }) => id), ...database.removedMemberIds];
  return !databaseIds.some((id) => id === wal.memberId || wal.changedMemberIds.has(id));
}

/** A restore restarts the indexes, so a database that is ahead of a restored log may be the older of the two. */
export function mayPrecedeRestore({ database, wal }: MemberFiles): boolean {
  return isRestored(wal) && (database?.consistentIndex ?? 0) > (wal.entryRuns.at(-1)?.lastIndex ?? 0);
}

/** Returns the ID of the member that wrote the log. */
export async function readLogMemberId(files: ServerFiles): Promise<string | undefined> {
  const [name] = await listWalNames(files);
  if (name === undefined) return undefined;
  const head = new StartupWalReader();
  await files.read(name, (bytes) => head.read({ name, fileBytes: Math.min(bytes, WAL_HEAD_BYTES), isLast: false }));
  return head.memberId;
}

async function listWalNames(files: ServerFiles): Promise<readonly string[]> {
  return (await files.list('.')).filter((name) => WAL_NAME_PATTERN.test(name)).sort();
}

/** A restored log also starts at entry 1, but records a snapshot in term 1, in which no leader exists. */
export function isRestored(wal: StartupWalReader): boolean {
  return wal.snapshots.some(({ term }) => term === 1);
}

/** Returns whether the WAL begins with an empty state, and etcd can apply each entry since. */
function hasWholeHistory(wal: StartupWalReader, appliedIndex: number): boolean {
  const lastIndex = findLastEntryIndex(wal.entryRuns, 0, '') ?? 0;
  const isApplicable = wal.stopPoint?.error === undefined && wal.undecodableIndex + wal.unknownRequestIndex === 0;
  return (
    !isRestored(wal) && isApplicable && wal.commitIndex > 0 && lastIndex >= Math.max(wal.commitIndex, appliedIndex)
  );
}

/** Returns the alarms that are active once etcd has applied the rest of its log to its database. */
function listAlarms(database: EtcdDatabaseReport | undefined, { alarmRequests }: StartupWalReader): readonly Alarm[] {
  let alarms = database?.alarms ?? [];
  for (const [index, bytes] of alarmRequests) {
    // Action 0 only lists the alarms.
    const request = ProtoMessage.decode(bytes);
    if (
      index <= (database?.consistentIndex ?? 0) ||
      request === undefined ||
      request.getUint64(AlarmRequest.action) === 0n
    )
      continue;
    const alarm = createAlarm(request.getUint64(AlarmRequest.memberId), request.getUint64(AlarmRequest.alarm));
    alarms = alarms.filter(({ memberId, isCorrupt }) => memberId !== alarm.memberId || isCorrupt !== alarm.isCorrupt);
    if (request.getUint64(AlarmRequest.action) === ALARM_ACTIVATE) alarms = [...alarms, alarm];
  }
  return alarms;
}

function raisesNoSpace(alarmRequest: Uint8Array): boolean {
  const request = ProtoMessage.decode(alarmRequest);
  return (
    request?.getUint64(AlarmRequest.action) === ALARM_ACTIVATE &&
    !createAlarm(request.getUint64(AlarmRequest.memberId), request.getUint64(AlarmRequest.alarm)).isCorrupt
  );
}

/** Reads the database of a member without a log. Returns undefined if it is missing or empty. */
export async function readMemberDatabase(files: ServerFiles): Promise<EtcdDatabaseReport | undefined> {
  return await files.read(ETCD_DATABASE_PATH, function* (fileBytes) {
    const report = fileBytes === 0 ? undefined : yield* checkEtcdDatabase(fileBytes, false);
    return report?.condition === 'blank' ? undefined : report;
  });
}

/** Rereads the WAL until it has no error, or the same error offset twice. An error that moves means etcd is writing. */
async function readWalUntilStable(files: ServerFiles, walNames: readonly string[]): Promise<StartupWalReader> {
  let previousRead: StartupWalReader | undefined;
  for (let rereads = 0; ; rereads++) {
    const wal = new StartupWalReader();
    for (const name of walNames) {
      const isLast = name === walNames.at(-1);
      await files.read(name, (fileBytes): ReadSteps<void> => wal.read({ name, fileBytes, isLast }));
    }
    const isStable = wal.stopPoint?.error === undefined || wal.stopPoint.offset === previousRead?.stopPoint?.offset;
    if (isStable || rereads === REREADS_MAX) return wal;
    previousRead = wal;
  }
}

/** Returns the index of the newest intact snapshot file that the WAL records, or 0. */
async function findNewestSnapshotIndex(
  files: ServerFiles,
  snapshotNames: readonly string[],
  recordedSnapshots: StartupWalReader['snapshots'],
): Promise<number> {
  const names = snapshotNames.filter((name) => name.endsWith('.snap')).sort();
  for (const name of names.reverse()) {
    const snapshot = await files.read(`${SNAP_DIRECTORY}/${name}`, function* (length) {
      return decodeSnapshotPosition(yield { position: 0, length });
    });
    if (recordedSnapshots.some(({ index, term }) => index === snapshot?.index && term === snapshot.term))
      return snapshot?.index ?? 0;
  }
  return 0;
}

function parseFirstIndex(name: string): number {
  return Number(`0x${WAL_NAME_PATTERN.exec(name)?.[2]}`);
}

function findSequenceGap(walNames: readonly string[]): readonly [string, string] | undefined {
  const parseSequence = (name: string) => Number(`0x${WAL_NAME_PATTERN.exec(name)?.[1]}`);
  for (const [i, name] of walNames.entries()) {
    const previous = walNames[i - 1];
    if (previous !== undefined && parseSequence(name) !== parseSequence(previous) + 1) return [previous, name];
  }
  return undefined;
}
