import type { RaftError } from '../../lib/errors.ts';
import type { MachineType } from '../../machines/machine-type.ts';
import { getSnapshotMachineName } from '../../raft/sessions/session-snapshot.ts';
import { type BackupContents, type RestorePoint, toRestorePoint } from './contents.ts';
import {
  type BackupListing,
  type BackupSnapshotFile,
  type EntriesFile,
  getBackupSnapshotPath,
  getLastBackupIndex,
  listBackup,
} from './directory.ts';
import { createDamagedFileError, readBackupSnapshot, readEntriesFile, returnIfDamagedOrMissing } from './files.ts';
import { sumFileSizes } from './maintenance.ts';
import { BackupReplay } from './replay.ts';

/** The output of `raft backup verify --json`. `ranges` contains only what could be replayed. */
export interface BackupVerifyResult extends BackupContents {
  readonly ok: boolean;
  readonly problems: readonly string[];
  /** How many times the replayed state matched a node's state hash or a snapshot. 0 if `needsMachine` is set. */
  readonly hashes: number;
}

type ProgressCallback = (doneBytes: number, totalBytes: number) => void;

/**
 * Reads every file, replays the entries, and compares the state with the nodes' state hashes and with later
 * snapshots. Skips files that a running backup deletes meanwhile, but throws `no-such-file` if the replay then
 * cannot reach the last index.
 */
export function verifyBackup(
  backup: BackupListing,
  onProgress: ProgressCallback = () => {},
  machine?: MachineType,
): Promise<BackupVerifyResult> {
  return new BackupVerifier(backup, machine).run(onProgress);
}

class BackupVerifier {
  readonly #backup: BackupListing;
  readonly #machine: MachineType | undefined;
  /** Snapshots that the replay has not reached yet. */
  readonly #pendingSnapshots: BackupSnapshotFile[];
  readonly #unusableFiles = new Set<object>();
  readonly #problems: string[] = [];
  readonly #ranges: { readonly from: RestorePoint; to: RestorePoint }[] = [];
  /** The replay in progress. Undefined after a state mismatch, until the next snapshot. */
  #replay: BackupReplay | undefined;
  #clusterId: string | null = null;
  #snapshotMachineName: string | null = null;
  #matchedHashCount = 0;
  #missingFileError: RaftError | undefined;

  constructor(backup: BackupListing, machine: MachineType | undefined) {
    this.#machine = machine;
    this.#backup = backup;
    this.#pendingSnapshots = [...backup.snapshots];
  }

  async run(onProgress: ProgressCallback): Promise<BackupVerifyResult> {
    const { dir, snapshots, entriesFiles } = this.#backup;
    const totalBytes = await sumFileSizes(entriesFiles);
    let doneBytes = 0;
    for (const file of entriesFiles) {
      await this.#runCheck(file, () => this.#checkEntries(file));
      doneBytes += await sumFileSizes([file]);
      onProgress(doneBytes, totalBytes);
    }
    for (const file of this.#pendingSnapshots.splice(0)) await this.#runCheck(file, () => this.#checkSnapshot(file));
    this.#extendLastRange();
    const lastIndex = getLastBackupIndex(this.#backup);
    if (this.#missingFileError !== undefined && this.#ranges.at(-1)?.to.index !== lastIndex)
      throw this.#missingFileError;
    // List the directory again, to distinguish lost files from those that retention has just deleted.
    const problems = [...this.#problems, ...describeMissingFiles(await listBackup(dir))];
    const isUsable = (file: object) => !this.#unusableFiles.has(file);
    const files = [...snapshots, ...entriesFiles].filter(isUsable);
    return {
      dir,
      clusterId: this.#clusterId,
      machine: this.#snapshotMachineName,
      needsMachine:
        this.#machine === undefined && this.#snapshotMachineName !== null && this.#snapshotMachineName !== 'kv',
      ranges: this.#ranges,
      lastIndex,
      snapshots: snapshots.filter(isUsable).map(({ index }) => index),
      files: files.length,
      bytes: await sumFileSizes(files),
      ok: problems.length === 0,
      problems,
      hashes: this.#matchedHashCount,
    };
  }

  /** Runs `check`, and marks `file` as unusable if it turns out to be damaged or missing. */
  async #runCheck(file: object, check: () => Promise<void>): Promise<void> {
    try {
      await check();
    } catch (error) {
      this.#unusableFiles.add(file);
      const fileError = returnIfDamagedOrMissing(error);
      if (fileError.code === 'no-such-file') this.#missingFileError = fileError;
      else this.#problems.push(fileError.message);
    }
  }

  async #checkEntries(file: EntriesFile): Promise<void> {
    const batch = await readEntriesFile(file);
    const applyThrough = (index: number): void => {
      const replay = this.#replay;
      // Skip if there is no replay, it has already reached `index`, or entries are missing before this file.
      if (replay === undefined || replay.info.index >= index || replay.info.index + 1 < file.first) return;
      this.#replay = undefined;
      // `#replay` stays unset if `apply` throws on a state mismatch.
      if (replay.apply(file, batch, index)) this.#matchedHashCount++;
      this.#replay = replay;
      if (replay.isHashVerified) this.#extendLastRange();
    };
    for (const snapshot of this.#pendingSnapshots.filter(({ index }) => index <= file.last)) {
      applyThrough(snapshot.index);
      this.#pendingSnapshots.shift();
      await this.#runCheck(snapshot, () => this.#checkSnapshot(snapshot));
    }
    applyThrough(file.last);
  }

  async #checkSnapshot(file: BackupSnapshotFile): Promise<void> {
    const snapshot = await readBackupSnapshot(file);
    const { clusterId, index, timeMs } = snapshot.info;
    this.#clusterId ??= clusterId;
    if (clusterId !== this.#clusterId) throw createDamagedFileError(file, `belongs to another cluster, ${clusterId}`);
    this.#snapshotMachineName ??= getSnapshotMachineName(snapshot);
    const snapshotState = await BackupReplay.load(snapshot, this.#machine);
    const replayedState = this.#replay?.info.index === index ? this.#replay : undefined;
    const replayedHash = replayedState?.computeFullHash();
    if (replayedState !== undefined && replayedHash !== undefined) {
      if (snapshotState.computeFullHash() !== replayedHash) {
        // Either the snapshot or the replay is wrong. Keep the replay only if a node's hash has confirmed it.
        if (!replayedState.isHashVerified) this.#replay = undefined;
        throw createDamagedFileError(file, 'differs from a replay of the entries before it');
      }
      this.#matchedHashCount++;
    }
    this.#extendLastRange();
    const restorePoint = toRestorePoint(index, timeMs);
    if (this.#ranges.at(-1)?.to.index !== index) this.#ranges.push({ from: restorePoint, to: restorePoint });
    this.#replay = snapshotState;
  }

  /** Extends the last restorable range to the replayed index. Do not call it while that state awaits a hash check. */
  #extendLastRange(): void {
    const [range, info] = [this.#ranges.at(-1), this.#replay?.info];
    if (range !== undefined && info !== undefined && info.index > range.to.index)
      range.to = toRestorePoint(info.index, info.timeMs);
  }
}

/**
 * Describes each missing file. The start marker records the index at which the backup begins; a gap marker records
 * entries that the backup could not fetch. From the start on, every entry must be in a file or a gap, and there must
 * be a snapshot at the start and at the end of each gap.
 */
export function describeMissingFiles({
  dir,
  snapshots,
  entriesFiles,
  startMarkers,
  gaps,
}: BackupListing): readonly string[] {
  const startIndex = (startMarkers.at(-1) ?? snapshots[0])?.index ?? 0;
  const problems = [startIndex, ...gaps.map(({ last }) => last)]
    .filter((requiredIndex) => requiredIndex >= startIndex && !snapshots.some(({ index }) => index === requiredIndex))
    .map((index) => `${getBackupSnapshotPath(dir, index)} is missing.`);
  let coveredThroughIndex = startIndex;
  for (const { first, last } of [...entriesFiles, ...gaps].sort((a, b) => a.first - b.first)) {
    if (first > coveredThroughIndex + 1)
      problems.push(`A file is missing between index ${coveredThroughIndex} and ${first}.`);
    coveredThroughIndex = Math.max(coveredThroughIndex, last);
  }
  if (coveredThroughIndex < (snapshots.at(-1)?.index ?? 0))
    problems.push(
      `The entries between index ${coveredThroughIndex} and the last snapshot are missing: a file was lost, or the backup has not fetched them yet.`,
    );
  return problems;
}
