import type { RaftError } from '../../lib/errors.ts';
import { type BackupContents, type RestorePoint, toRestorePoint } from './contents.ts';
import {
  type Backup,
  type BackupSnapshotFile,
  type EntriesFile,
  getBackupSnapshotPath,
  getLastBackupIndex,
  listBackup,
} from './directory.ts';
import {
  catchDamagedOrMissing,
  createDamagedFileError,
  readBackupSnapshot,
  readEntriesFile,
} from './files.ts';
import { sumFileSizes } from './maintenance.ts';
import { BackupReplay } from './replay.ts';

/** The output of `raft backup verify --json`. `ranges` contains only what could be replayed. */
export interface BackupVerifyResult extends BackupContents {
  readonly ok: boolean;
  readonly problems: readonly string[];
  /**
   * How many times the replayed state matched a node's state hash. 0 for state machines other than the key-value
   * store.
   */
  readonly hashes: number;
}

type ProgressCallback = (doneBytes: number, totalBytes: number) => void;

/**
 * Reads every file, replays the entries, and compares the state with the nodes' state hashes and with later
 * snapshots. Skips files that a running backup deletes meanwhile, but throws `no-such-file` if the latest state
 * needed one of them.
 */
export function verifyBackup(
  backup: Backup,
  progress: ProgressCallback = () => {},
): Promise<BackupVerifyResult> {
  return new BackupVerifier(backup).run(progress);
}

class BackupVerifier {
  readonly #backup: Backup;
  /** Snapshots that the replay has not reached yet. */
  readonly #pendingSnapshots: BackupSnapshotFile[];
  readonly #unusable = new Set<object>();
  readonly #problems: string[] = [];
  readonly #ranges: { readonly from: RestorePoint; to: RestorePoint }[] = [];
  /** The replay in progress. Undefined after a state mismatch, until the next snapshot. */
  #replay: BackupReplay | undefined;
  #clusterId: string | null = null;
  #hashesMatched = 0;
  #missingFileError: RaftError | undefined;

  constructor(backup: Backup) {
    this.#backup = backup;
    this.#pendingSnapshots = [...backup.snapshots];
  }

  async run(progress: ProgressCallback): Promise<BackupVerifyResult> {
    const { dir, snapshots, entries } = this.#backup;
    const totalBytes = await sumFileSizes(entries);
    let doneBytes = 0;
    for (const file of entries) {
      await this.#runCheck(file, () => this.#checkEntries(file));
      doneBytes += await sumFileSizes([file]);
      progress(doneBytes, totalBytes);
    }
    for (const file of this.#pendingSnapshots.splice(0))
      await this.#runCheck(file, () => this.#checkSnapshot(file));
    this.#extendRange();
    const lastIndex = getLastBackupIndex(this.#backup);
    if (this.#missingFileError !== undefined && this.#ranges.at(-1)?.to.index !== lastIndex)
      throw this.#missingFileError;
    // List the directory again, to distinguish lost files from those that retention has just deleted.
    const problems = [...this.#problems, ...describeMissingFiles(await listBackup(dir))];
    const isUsable = (file: object) => !this.#unusable.has(file);
    const files = [...snapshots, ...entries].filter(isUsable);
    return {
      dir,
      clusterId: this.#clusterId,
      ranges: this.#ranges,
      lastIndex,
      snapshots: snapshots.filter(isUsable).map(({ index }) => index),
      files: files.length,
      bytes: await sumFileSizes(files),
      ok: problems.length === 0,
      problems,
      hashes: this.#hashesMatched,
    };
  }

  async #runCheck(file: object, check: () => Promise<void>): Promise<void> {
    try {
      await check();
    } catch (error) {
      this.#unusable.add(file);
      const loss = catchDamagedOrMissing(error);
      if (loss.code === 'no-such-file') this.#missingFileError = loss;
      else this.#problems.push(loss.message);
    }
  }

  async #checkEntries(file: EntriesFile): Promise<void> {
    const content = await readEntriesFile(file);
    const applyThrough = (index: number): void => {
      const replay = this.#replay;
      if (replay === undefined || replay.info.index >= index || replay.info.index + 1 < file.first) return;
      this.#replay = undefined;
      if (replay.apply(file, content, index)) this.#hashesMatched++;
      this.#replay = replay;
      if (replay.isConfirmed) this.#extendRange();
    };
    for (const snapshot of this.#pendingSnapshots.filter(({ index }) => index <= file.last)) {
      applyThrough(snapshot.index);
      this.#pendingSnapshots.shift();
      await this.#runCheck(snapshot, () => this.#checkSnapshot(snapshot));
    }
    applyThrough(file.last);
  }

  async #checkSnapshot(file: BackupSnapshotFile): Promise<void> {
    const saved = new BackupReplay(await readBackupSnapshot(file));
    const { clusterId, index, timeMs } = saved.info;
    this.#clusterId ??= clusterId;
    if (clusterId !== this.#clusterId)
      throw createDamagedFileError(file, `belongs to another cluster, ${clusterId}`);
    const replayed = this.#replay?.info.index === index ? this.#replay : undefined;
    if (replayed?.hash !== undefined) {
      if (saved.hash !== replayed.hash) {
        if (!replayed.isConfirmed) this.#replay = undefined;
        throw createDamagedFileError(file, 'has another state than the entries before it lead to');
      }
      this.#hashesMatched++;
    }
    this.#extendRange();
    const restorePoint = toRestorePoint(index, timeMs);
    if (this.#ranges.at(-1)?.to.index !== index) this.#ranges.push({ from: restorePoint, to: restorePoint });
    this.#replay = saved;
  }

  /**
   * Extends the last restorable range to the replay's position. Called only once a hash comparison has passed, or if
   * none follows.
   */
  #extendRange(): void {
    const [range, info] = [this.#ranges.at(-1), this.#replay?.info];
    if (range !== undefined && info !== undefined && info.index > range.to.index)
      range.to = toRestorePoint(info.index, info.timeMs);
  }
}

/**
 * Describes each missing file. From the start marker on, every entry must be in a file or a recorded gap. There must
 * be a snapshot at the start, and at the end of each gap.
 */
function describeMissingFiles({ dir, snapshots, entries, starts, gaps }: Backup): readonly string[] {
  const start = (starts.at(-1) ?? snapshots[0])?.index ?? 0;
  const problems = [start, ...gaps.map(({ last }) => last)]
    .filter((needed) => needed >= start && !snapshots.some(({ index }) => index === needed))
    .map((index) => `${getBackupSnapshotPath(dir, index)} is missing.`);
  let reached = start;
  for (const { first, last } of [...entries, ...gaps].sort((a, b) => a.first - b.first)) {
    if (first > reached + 1) problems.push(`A file is missing between index ${reached} and ${first}.`);
    reached = Math.max(reached, last);
  }
  if (reached < (snapshots.at(-1)?.index ?? 0))
    problems.push(
      `The entries between index ${reached} and the last snapshot are missing: a file was lost, or the backup has not fetched them yet.`,
    );
  return problems;
}
