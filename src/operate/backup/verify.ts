import type { RaftError } from '../../lib/errors.ts';
import { type BackupContents, type Moment, momentOf } from './contents.ts';
import {
  type Backup,
  type EntriesFile,
  lastIndexOf,
  readBackup,
  type SnapshotFile,
  snapshotPath,
} from './directory.ts';
import { catchLoss, damaged, readEntries, readSnapshot } from './files.ts';
import { BackupReplay } from './replay.ts';
import { bytesOf } from './upkeep.ts';

/** What `raft backup verify --json` prints. Its ranges are those that it could replay. */
export interface BackupVerdict extends BackupContents {
  readonly ok: boolean;
  readonly problems: readonly string[];
  /** How often the replayed state was equal to that of a node. 0 for machines other than the key-value store. */
  readonly hashes: number;
}

type Progress = (doneBytes: number, totalBytes: number) => void;

/**
 * Reads every file, replays the entries, and compares the state with the hashes from the nodes and with later snapshots.
 * It skips files that a running backup deletes meanwhile. Errors: `no-such-file` if the last state needed one of them.
 */
export function verifyBackup(backup: Backup, progress: Progress = () => {}): Promise<BackupVerdict> {
  return new Verification(backup).run(progress);
}

class Verification {
  readonly #backup: Backup;
  /** Those that the replay has not reached yet. */
  readonly #snapshots: SnapshotFile[];
  readonly #unusable = new Set<object>();
  readonly #problems: string[] = [];
  readonly #ranges: { readonly from: Moment; to: Moment }[] = [];
  /** Undefined after a wrong state, until the next snapshot. */
  #replay: BackupReplay | undefined;
  #clusterId: string | null = null;
  #hashes = 0;
  #vanished: RaftError | undefined;

  constructor(backup: Backup) {
    this.#backup = backup;
    this.#snapshots = [...backup.snapshots];
  }

  async run(progress: Progress): Promise<BackupVerdict> {
    const { dir, snapshots, entries } = this.#backup;
    const totalBytes = await bytesOf(entries);
    let doneBytes = 0;
    for (const file of entries) {
      await this.#checking(file, () => this.#checkEntries(file));
      doneBytes += await bytesOf([file]);
      progress(doneBytes, totalBytes);
    }
    for (const file of this.#snapshots.splice(0)) await this.#checking(file, () => this.#checkSnapshot(file));
    this.#extendRange();
    const lastIndex = lastIndexOf(this.#backup);
    if (this.#vanished !== undefined && this.#ranges.at(-1)?.to.index !== lastIndex) throw this.#vanished;
    // Only a new listing tells files that retention has deleted from lost ones.
    const problems = [...this.#problems, ...missingFiles(await readBackup(dir))];
    const isUsable = (file: object) => !this.#unusable.has(file);
    const files = [...snapshots, ...entries].filter(isUsable);
    return {
      dir,
      clusterId: this.#clusterId,
      ranges: this.#ranges,
      lastIndex,
      snapshots: snapshots.filter(isUsable).map(({ index }) => index),
      files: files.length,
      bytes: await bytesOf(files),
      ok: problems.length === 0,
      problems,
      hashes: this.#hashes,
    };
  }

  async #checking(file: object, check: () => Promise<void>): Promise<void> {
    try {
      await check();
    } catch (error) {
      this.#unusable.add(file);
      const loss = catchLoss(error);
      if (loss.code === 'no-such-file') this.#vanished = loss;
      else this.#problems.push(loss.message);
    }
  }

  async #checkEntries(file: EntriesFile): Promise<void> {
    const content = await readEntries(file);
    const applyThrough = (index: number): void => {
      const replay = this.#replay;
      if (replay === undefined || replay.info.index >= index || replay.info.index + 1 < file.first) return;
      this.#replay = undefined;
      if (replay.apply(file, content, index)) this.#hashes++;
      this.#replay = replay;
      if (replay.isConfirmed) this.#extendRange();
    };
    for (const snapshot of this.#snapshots.filter(({ index }) => index <= file.last)) {
      applyThrough(snapshot.index);
      this.#snapshots.shift();
      await this.#checking(snapshot, () => this.#checkSnapshot(snapshot));
    }
    applyThrough(file.last);
  }

  async #checkSnapshot(file: SnapshotFile): Promise<void> {
    const saved = new BackupReplay(await readSnapshot(file));
    const { clusterId, index, timeMs } = saved.info;
    this.#clusterId ??= clusterId;
    if (clusterId !== this.#clusterId) throw damaged(file, `belongs to another cluster, ${clusterId}`);
    const replayed = this.#replay?.info.index === index ? this.#replay : undefined;
    if (replayed?.hash !== undefined) {
      if (saved.hash !== replayed.hash) {
        if (!replayed.isConfirmed) this.#replay = undefined;
        throw damaged(file, 'has another state than the entries before it lead to');
      }
      this.#hashes++;
    }
    this.#extendRange();
    const moment = momentOf(index, timeMs);
    if (this.#ranges.at(-1)?.to.index !== index) this.#ranges.push({ from: moment, to: moment });
    this.#replay = saved;
  }

  /** Entries count as restorable only once the next comparison has passed, or if none follows. */
  #extendRange(): void {
    const [range, info] = [this.#ranges.at(-1), this.#replay?.info];
    if (range !== undefined && info !== undefined && info.index > range.to.index)
      range.to = momentOf(info.index, info.timeMs);
  }
}

/** From the start on, each entry is in a file or in a recorded gap. The start and the end of each gap have a snapshot. */
function missingFiles({ dir, snapshots, entries, starts, gaps }: Backup): readonly string[] {
  const start = (starts.at(-1) ?? snapshots[0])?.index ?? 0;
  const problems = [start, ...gaps.map(({ last }) => last)]
    .filter((needed) => needed >= start && !snapshots.some(({ index }) => index === needed))
    .map((index) => `${snapshotPath(dir, index)} is missing.`);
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
