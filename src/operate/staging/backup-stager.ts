import { createReadStream } from 'node:fs';
import { RaftError } from '../../lib/errors.ts';
import {
  type BackupListing,
  type BackupSnapshotFile,
  type EntriesFile,
  withBackupListing,
} from '../backup/directory.ts';
import {
  type ClusterLogPosition,
  readEntriesFile,
  requireContinuation,
  rethrowAsReadError,
  returnIfDamaged,
} from '../backup/files.ts';
import type { BackupWindow } from './backup-window.ts';
import { StagedLog } from './staged-log.ts';

/** Copies a part of a backup. Skips damaged files, whose entries other files may have too. */
export class BackupStager {
  /** For a replay, one log for each range between gaps, with its snapshot. Otherwise one log, which may have gaps. */
  readonly logs: StagedLog[] = [];
  /** The errors of the damaged files, by path. */
  readonly damage = new Map<string, RaftError>();
  /** The entries of the window that were not staged. */
  readonly gaps: BackupWindow[] = [];
  stagedBytes = 0;
  /** The last index that is staged, as an entry or in a snapshot. */
  #position: ClusterLogPosition | undefined;
  readonly #dir: string;
  readonly #window: BackupWindow;

  constructor(dir: string, window: BackupWindow) {
    this.#dir = dir;
    this.#window = window;
  }

  /** If a running backup deletes a file meanwhile, continues where it was: starting over might never finish. */
  async stage({ isForReplay }: { readonly isForReplay: boolean }): Promise<void> {
    await withBackupListing(this.#dir, (backup) =>
      isForReplay ? this.#stageRanges(backup) : this.#stageEntries(backup),
    );
    this.#recordGap(this.#window.last);
  }

  async #stageEntries({ entriesFiles }: BackupListing): Promise<void> {
    this.logs[0] ??= new StagedLog({ name: this.#dir });
    for (const file of entriesFiles) if (file.last > this.#window.after) await this.#append(this.logs[0], file);
  }

  async #stageRanges({ snapshots, entriesFiles }: BackupListing): Promise<void> {
    const { after, last } = this.#window;
    for (;;) {
      const log = this.logs.at(-1);
      for (const file of entriesFiles) if (log && file.first <= log.lastIndex + 1) await this.#append(log, file);
      const usable = snapshots.filter(
        ({ path, index }) => index > (log?.lastIndex ?? -1) && index <= last && !this.damage.has(path),
      );
      const snapshot = usable.findLast(({ index }) => index <= after) ?? usable[0];
      if (snapshot === undefined) return;
      await this.#unlessDamaged(snapshot, () => this.#startRange(snapshot));
    }
  }

  async #startRange(file: BackupSnapshotFile): Promise<void> {
    const log = new StagedLog({ name: this.#dir });
    const chunks = this.#readChunks(file);
    const info = await log.writeSnapshot(file.index, chunks).catch(rethrowAsReadError(file));
    this.#recordGap(file.index);
    this.#position = info;
    log.reset(file.index + 1);
    log.setCommitIndex(file.index);
    this.logs.push(log);
  }

  async *#readChunks({ path }: BackupSnapshotFile): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of createReadStream(path, { highWaterMark: 2 ** 20 })) {
      this.stagedBytes += chunk.length;
      yield chunk;
    }
  }

  async #append(log: StagedLog, file: EntriesFile): Promise<void> {
    const [first, last] = [Math.max(file.first, log.lastIndex + 1), Math.min(file.last, this.#window.last)];
    if (first > last) return;
    await this.#unlessDamaged(file, async () => {
      const batch = await readEntriesFile(file);
      if (first > log.lastIndex + 1) log.skipTo(first);
      else if (this.#position !== undefined) requireContinuation(file, batch, this.#position);
      this.#recordGap(first - 1);
      const entries = batch.entries.slice(first - file.first, last - file.first + 1);
      log.append(entries);
      log.setCommitIndex(last);
      this.#position = { ...batch.after, ...entries.at(-1) };
      this.stagedBytes += batch.frames.length;
    });
  }

  #recordGap(last: number): void {
    const after = this.#position?.index ?? this.#window.after;
    if (after < last) this.gaps.push({ after, last });
  }

  async #unlessDamaged({ path }: { readonly path: string }, stageFile: () => Promise<void>): Promise<void> {
    const error = this.damage.get(path) ?? (await stageFile().catch(returnIfDamaged));
    if (error instanceof RaftError) this.damage.set(path, error);
  }
}
