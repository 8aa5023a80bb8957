import type { Reading } from '../../../logfmt/window.ts';
import type { ServerFiles } from '../log-format.ts';
import { type EtcdState, readState } from './replay/state.ts';
import { snapshotIn } from './snap.ts';
import { lastEntry, StartReader, type Stop } from './start.ts';

const SNAPSHOTS = '../snap';

export const STATE_FILE = `${SNAPSHOTS}/db`;

/** SEQ-INDEX.wal */
const WAL_NAME = /^([0-9a-f]{16})-([0-9a-f]{16})\.wal$/;

/** A log is read again at most this often because etcd writes to it. */
const RACES_MAX = 5;

/** What etcd finds in the files of a member when it starts. */
export interface MemberFiles {
  /** See `readStateFile`. */
  readonly state: EtcdState | undefined;
  /** Where it stops to read the log. */
  readonly stop: Stop | undefined;
  /** The files beside a gap in their numbers. */
  readonly gap: readonly [string, string] | undefined;
  /** The entry whose state the newest usable snapshot has; 0 without one. */
  readonly snapshotIndex: number;
  /** A state that a leader has sent replaces that of the member. */
  readonly hasSentState: boolean;
  /** The log says whose it is. */
  readonly hasMetadata: boolean;
  /** By its name, a file of the log has the first entry after the snapshot. */
  readonly hasStart: boolean;
  /** Undefined if entries are missing after the snapshot. */
  readonly lastIndex: number | undefined;
  readonly commit: number;
  /** The entry that removes this member; 0 if there is none. */
  readonly removedAt: number;
}

export async function readMemberFiles(files: ServerFiles): Promise<MemberFiles> {
  const names = await files.list(SNAPSHOTS);
  // Before the log: etcd writes an entry there first.
  const state = await readStateFile(files);
  const logNames = (await files.list('.')).filter((name) => WAL_NAME.test(name)).sort();
  const log = await readLog(files, logNames);
  const snapshotIndex = await newestSnapshot(files, names, log);
  const from = logNames.findLast((name) => indexIn(name) <= snapshotIndex);
  return {
    state,
    stop: log.stop,
    gap: gapIn(logNames),
    snapshotIndex,
    hasSentState: names.includes(`${snapshotIndex.toString(16).padStart(16, '0')}.snap.db`),
    hasMetadata: log.hasMetadata,
    hasStart: from !== undefined,
    lastIndex: from === undefined ? undefined : lastEntry(log.runs, snapshotIndex, from),
    commit: log.commit,
    removedAt: log.removedAt,
  };
}

/** Undefined if there is none, or if it is empty: then etcd begins a new one. */
export async function readStateFile(files: ServerFiles): Promise<EtcdState | undefined> {
  return await files.read(STATE_FILE, function* (fileBytes) {
    return fileBytes === 0 ? undefined : yield* readState(fileBytes);
  });
}

/** If the log ends at another place the next time, etcd is writing to it. */
async function readLog(files: ServerFiles, names: readonly string[]): Promise<StartReader> {
  let before: StartReader | undefined;
  for (let races = 0; ; races++) {
    const log = new StartReader();
    for (const name of names) {
      const isLast = name === names.at(-1);
      await files.read(name, (fileBytes): Reading<void> => log.read({ name, fileBytes, isLast }));
    }
    const isSettled = log.stop?.error === undefined || log.stop.offset === before?.stop?.offset;
    if (isSettled || races === RACES_MAX) return log;
    before = log;
  }
}

/** As etcd chooses it: the newest that is whole and that the log mentions. */
async function newestSnapshot(
  files: ServerFiles,
  names: readonly string[],
  { snapshots, commit }: StartReader,
): Promise<number> {
  const known = snapshots.filter(({ index }) => index <= commit);
  for (const name of names
    .filter((name) => name.endsWith('.snap'))
    .toSorted()
    .reverse()) {
    const found = await files.read(`${SNAPSHOTS}/${name}`, function* (length) {
      return snapshotIn(yield { position: 0, length });
    });
    if (known.some(({ index, term }) => index === found?.index && term === found.term))
      return found?.index ?? 0;
  }
  return 0;
}

function indexIn(name: string): number {
  return Number(`0x${WAL_NAME.exec(name)?.[2]}`);
}

function gapIn(names: readonly string[]): readonly [string, string] | undefined {
  const sequence = (name: string) => Number(`0x${WAL_NAME.exec(name)?.[1]}`);
  for (const [i, name] of names.entries()) {
    const before = names[i - 1];
    if (before !== undefined && sequence(name) !== sequence(before) + 1) return [before, name];
  }
  return undefined;
}
