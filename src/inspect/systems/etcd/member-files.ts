// Reads the WAL, the snapshots and the database of an etcd member as etcd does at startup.

import type { ReadSteps } from '../../../logfmt/window.ts';
import type { ServerFiles } from '../log-format.ts';
import { checkEtcdDatabase, type EtcdState } from './replay/database.ts';
import { decodeSnapshotPosition } from './snap-file.ts';
import { findLastEntryIndex, StartupWalReader, type StopPoint } from './startup-reader.ts';

const SNAP_DIRECTORY = '../snap';

export const STATE_FILE = `${SNAP_DIRECTORY}/db`;

/** Matches `SEQ-INDEX.wal`, both in hex. */
const WAL_NAME_PATTERN = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

/** How often at most the WAL is read again because etcd is writing to it. */
const REREADS_MAX = 5;

/** What etcd would find in a member's files at startup. */
export interface MemberFiles {
  /** The database `member/snap/db`; undefined if it is missing or empty. */
  readonly state: EtcdState | undefined;
  /** Where etcd would stop reading the WAL. */
  readonly stop: StopPoint | undefined;
  /** The two WAL files on either side of a gap in the sequence numbers. */
  readonly gap: readonly [string, string] | undefined;
  /** The index of the newest usable snapshot; 0 if there is none. */
  readonly snapshotIndex: number;
  /**
   * Whether a database sent by the leader (`INDEX.snap.db`) exists for that snapshot. It replaces the member's own
   * database.
   */
  readonly hasLeaderSnapshot: boolean;
  /** Whether the WAL has a metadata record, which identifies the member. */
  readonly hasMetadata: boolean;
  /** Whether a WAL file exists that, judging by its name, contains the first entry after the snapshot. */
  readonly hasStartFile: boolean;
  /** The index of the last entry; undefined if entries are missing after the snapshot. */
  readonly lastIndex: number | undefined;
  readonly commit: number;
  /** The index of the entry that removes this member; 0 if there is none. */
  readonly removedAt: number;
}

export async function readMemberFiles(files: ServerFiles): Promise<MemberFiles> {
  const snapshotNames = await files.list(SNAP_DIRECTORY);
  // Read the database before the WAL. etcd writes each entry to the WAL first, so the database cannot appear to be
  // ahead.
  const state = await readStateFile(files);
  const logNames = (await files.list('.')).filter((name) => WAL_NAME_PATTERN.test(name)).sort();
  const log = await readWalUntilStable(files, logNames);
  const snapshotIndex = await findNewestSnapshotIndex(files, snapshotNames, log);
  const startFile = logNames.findLast((name) => parseFirstIndex(name) <= snapshotIndex);
  return {
    state,
    stop: log.stop,
    gap: findSequenceGap(logNames),
    snapshotIndex,
    hasLeaderSnapshot: snapshotNames.includes(`${snapshotIndex.toString(16).padStart(16, '0')}.snap.db`),
    hasMetadata: log.hasMetadata,
    hasStartFile: startFile !== undefined,
    lastIndex: startFile === undefined ? undefined : findLastEntryIndex(log.runs, snapshotIndex, startFile),
    commit: log.commit,
    removedAt: log.removedAt,
  };
}

/** Reads the member's database. Returns undefined if it is missing or empty, in which case etcd creates a new one. */
export async function readStateFile(files: ServerFiles): Promise<EtcdState | undefined> {
  return await files.read(STATE_FILE, function* (fileBytes) {
    return fileBytes === 0 ? undefined : yield* checkEtcdDatabase(fileBytes);
  });
}

/**
 * Reads the WAL until there is no error or the error stays at the same offset. An error that moves means that etcd is
 * writing.
 */
async function readWalUntilStable(files: ServerFiles, names: readonly string[]): Promise<StartupWalReader> {
  let previous: StartupWalReader | undefined;
  for (let rereads = 0; ; rereads++) {
    const log = new StartupWalReader();
    for (const name of names) {
      const isLast = name === names.at(-1);
      await files.read(name, (fileBytes): ReadSteps<void> => log.read({ name, fileBytes, isLast }));
    }
    const isStable = log.stop?.error === undefined || log.stop.offset === previous?.stop?.offset;
    if (isStable || rereads === REREADS_MAX) return log;
    previous = log;
  }
}

/**
 * Returns the index of the snapshot that etcd would choose: the newest intact one that the WAL refers to, or 0 if
 * there is none.
 */
async function findNewestSnapshotIndex(
  files: ServerFiles,
  names: readonly string[],
  { snapshots, commit }: StartupWalReader,
): Promise<number> {
  const committed = snapshots.filter(({ index }) => index <= commit);
  for (const name of names
    .filter((name) => name.endsWith('.snap'))
    .toSorted()
    .reverse()) {
    const found = await files.read(`${SNAP_DIRECTORY}/${name}`, function* (length) {
      return decodeSnapshotPosition(yield { position: 0, length });
    });
    if (committed.some(({ index, term }) => index === found?.index && term === found.term))
      return found?.index ?? 0;
  }
  return 0;
}

function parseFirstIndex(name: string): number {
  return Number(`0x${WAL_NAME_PATTERN.exec(name)?.[2]}`);
}

function findSequenceGap(names: readonly string[]): readonly [string, string] | undefined {
  const parseSequence = (name: string) => Number(`0x${WAL_NAME_PATTERN.exec(name)?.[1]}`);
  for (const [i, name] of names.entries()) {
    const previous = names[i - 1];
    if (previous !== undefined && parseSequence(name) !== parseSequence(previous) + 1)
      return [previous, name];
  }
  return undefined;
}
