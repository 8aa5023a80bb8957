// Reads the WAL, the snapshots and the database of an etcd member as etcd does at startup.

import type { ReadSteps } from '../../../logfmt/window.ts';
import type { ServerFiles } from '../log-format.ts';
import { checkEtcdDatabase, type EtcdDatabaseReport } from './replay/database.ts';
import { decodeSnapshotPosition } from './snap-file.ts';
import { findLastEntryIndex, StartupWalReader, type StopPoint } from './startup-reader.ts';

/** Paths in this file are relative to `member/wal`. */
const SNAP_DIRECTORY = '../snap';

export const ETCD_DATABASE_PATH = `${SNAP_DIRECTORY}/db`;

/** Matches `SEQ-INDEX.wal`, both in hex. */
const WAL_NAME_PATTERN = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

/** The maximum number of times that the WAL is read again because etcd is writing to it. */
const REREADS_MAX = 5;

/** What etcd would find in a member's files at startup. */
export interface MemberFiles {
  /** The database `member/snap/db`; undefined if it is missing or empty. */
  readonly database: EtcdDatabaseReport | undefined;
  /** Where etcd would stop reading the WAL. */
  readonly stopPoint: StopPoint | undefined;
  /** The two WAL files on either side of a gap in the sequence numbers. */
  readonly sequenceGap: readonly [string, string] | undefined;
  /** The index of the newest usable snapshot; 0 if there is none. */
  readonly snapshotIndex: number;
  /** Whether the leader sent a database (`INDEX.snap.db`) with that snapshot. It replaces the member's database. */
  readonly hasDatabaseFromLeader: boolean;
  /** Whether the WAL has a metadata record, which identifies the member. */
  readonly hasMetadata: boolean;
  /** Whether a WAL file exists that, judging by its name, contains the first entry after the snapshot. */
  readonly hasWalAfterSnapshot: boolean;
  /** The index of the last entry; undefined if entries are missing after the snapshot. */
  readonly lastIndex: number | undefined;
  readonly commitIndex: number;
  /** The index of the entry that removes this member; 0 if there is none. */
  readonly selfRemovalIndex: number;
}

export async function readMemberFiles(files: ServerFiles): Promise<MemberFiles> {
  const snapshotNames = await files.list(SNAP_DIRECTORY);
  // Read the database before the WAL. etcd writes each entry to the WAL first, so in this order a running member's
  // database never appears to be ahead of its WAL.
  const database = await readMemberDatabase(files);
  const walNames = (await files.list('.')).filter((name) => WAL_NAME_PATTERN.test(name)).sort();
  const wal = await readWalUntilStable(files, walNames);
  const snapshotIndex = await findNewestSnapshotIndex(files, snapshotNames, wal);
  const firstNeededWalName = walNames.findLast((name) => parseFirstIndex(name) <= snapshotIndex);
  return {
    database,
    stopPoint: wal.stopPoint,
    sequenceGap: findSequenceGap(walNames),
    snapshotIndex,
    hasDatabaseFromLeader: snapshotNames.includes(`${snapshotIndex.toString(16).padStart(16, '0')}.snap.db`),
    hasMetadata: wal.hasMetadata,
    hasWalAfterSnapshot: firstNeededWalName !== undefined,
    lastIndex:
      firstNeededWalName === undefined
        ? undefined
        : findLastEntryIndex(wal.entryRuns, snapshotIndex, firstNeededWalName),
    commitIndex: wal.commitIndex,
    selfRemovalIndex: wal.selfRemovalIndex,
  };
}

/** Reads the member's database. Returns undefined if it is missing or empty, in which case etcd creates a new one. */
export async function readMemberDatabase(files: ServerFiles): Promise<EtcdDatabaseReport | undefined> {
  return await files.read(ETCD_DATABASE_PATH, function* (fileBytes) {
    return fileBytes === 0 ? undefined : yield* checkEtcdDatabase(fileBytes);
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

/** Returns the index of the snapshot that etcd would load (the newest intact one that the WAL records), or 0. */
async function findNewestSnapshotIndex(
  files: ServerFiles,
  snapshotNames: readonly string[],
  { snapshots, commitIndex }: StartupWalReader,
): Promise<number> {
  const committedSnapshots = snapshots.filter(({ index }) => index <= commitIndex);
  const names = snapshotNames.filter((name) => name.endsWith('.snap')).sort();
  for (const name of names.reverse()) {
    const snapshot = await files.read(`${SNAP_DIRECTORY}/${name}`, function* (length) {
      return decodeSnapshotPosition(yield { position: 0, length });
    });
    if (committedSnapshots.some(({ index, term }) => index === snapshot?.index && term === snapshot.term))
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
