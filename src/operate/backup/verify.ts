import { asRaftError } from '../../lib/errors.ts';
import { type BackupContents, contentsOf } from './contents.ts';
import { type Backup, type EntriesFile, lastIndexOf, type SnapshotFile, snapshotPath } from './directory.ts';
import { damaged, damageOf, readEntries, readSnapshot } from './files.ts';
import { BackupReplay } from './replay.ts';
import { bytesOf } from './upkeep.ts';

/** What `raft backup verify --json` prints. Its ranges are those of the intact files. */
export interface BackupVerdict extends BackupContents {
  readonly ok: boolean;
  readonly problems: readonly string[];
  /** How often the replayed state was equal to that of a node. 0 for machines other than the key-value store. */
  readonly hashes: number;
}

type Progress = (doneBytes: number, totalBytes: number) => void;

/** Reads every file, replays the entries, and compares the state with the hashes from the nodes and with later snapshots. */
export function verifyBackup(backup: Backup, progress: Progress = () => {}): Promise<BackupVerdict> {
  return new Verification(backup).run(progress);
}

class Verification {
  readonly #backup: Backup;
  /** Those that the replay has not reached yet. */
  readonly #snapshots: SnapshotFile[];
  readonly #unusable = new Set<object>();
  readonly #problems: string[] = [];
  /** Undefined after a wrong state, until the next snapshot. */
  #replay: BackupReplay | undefined;
  #hashes = 0;

  constructor(backup: Backup) {
    this.#backup = backup;
    this.#snapshots = [...backup.snapshots];
  }

  async run(progress: Progress): Promise<BackupVerdict> {
    const { snapshots, entries } = this.#backup;
    const totalBytes = await bytesOf(entries);
    let doneBytes = 0;
    for (const file of entries) {
      await this.#checking(file, () => this.#checkEntries(file));
      doneBytes += await bytesOf([file]);
      progress(doneBytes, totalBytes);
    }
    for (const file of this.#snapshots.splice(0)) await this.#checking(file, () => this.#checkSnapshot(file));
    this.#problems.push(...missingFiles(this.#backup));
    const isUsable = (file: object) => !this.#unusable.has(file);
    const contents = await contentsOf({
      ...this.#backup,
      snapshots: snapshots.filter(isUsable),
      entries: entries.filter(isUsable),
    });
    const problems = this.#problems;
    return {
      ...contents,
      lastIndex: lastIndexOf(this.#backup),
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
      // A running backup has deleted it meanwhile.
      if (asRaftError(error).code !== 'no-such-file') this.#problems.push(damageOf(error).message);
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
    const { info, hash } = this.#replay ?? saved;
    if (saved.info.clusterId !== info.clusterId)
      throw damaged(file, `belongs to another cluster, ${saved.info.clusterId}`);
    if (this.#replay?.info.index === file.index && hash !== undefined) {
      if (saved.hash !== hash) throw damaged(file, 'has another state than the entries before it lead to');
      this.#hashes++;
    }
    this.#replay = saved;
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
