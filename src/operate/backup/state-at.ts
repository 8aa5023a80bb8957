// Restores the state of a backup at a log index, and finds the index that corresponds to a time. A restore chain is a
// snapshot and the entry files that follow it without a gap.

import { TimeSearch } from '../../inspect/replay/time-search.ts';
import { RaftError } from '../../lib/errors.ts';
import { formatZonedTime } from '../../lib/sys/format-time.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import {
  type Backup,
  type BackupSnapshotFile,
  buildRestoreChain,
  type EntriesFile,
  getLastBackupIndex,
  listRestoreChains,
  type RestoreChain,
  withoutBackupFile,
} from './directory.ts';
import {
  catchDamage,
  catchDamagedOrMissing,
  getEntryTime,
  readBackupSnapshot,
  readBackupSnapshotInfo,
  readEntriesFile,
  readEntriesHeader,
} from './files.ts';
import { BackupReplay } from './replay.ts';

/**
 * Returns the state after entry `index`. If a file is damaged, falls back to an older snapshot, or to other files
 * with the same entries. Throws `compacted` if the backup does not cover the index, or `damaged`.
 */
export function restoreStateAt(backup: Backup, index: number): Promise<Snapshot> {
  return replayTo(backup, index, (replay) => replay.toSnapshot());
}

/** Test-restores the state after entry `index` from the snapshot `base`. Returns the error, or undefined on success. */
export function findRestoreProblem(
  backup: Backup,
  base: BackupSnapshotFile,
  index: number,
): Promise<RaftError | undefined> {
  return replayTo({ ...backup, snapshots: [base] }, index, () => undefined).catch(catchDamagedOrMissing);
}

async function replayTo<T>(
  backup: Backup,
  index: number,
  getResult: (replay: BackupReplay) => T,
): Promise<T> {
  let firstDamageError: RaftError | undefined;
  for (let remainingBackup = backup; ; ) {
    const baseSnapshot = remainingBackup.snapshots.findLast((snapshot) => snapshot.index <= index);
    const chain = baseSnapshot && buildRestoreChain(baseSnapshot, remainingBackup);
    if (chain === undefined || chain.last < index)
      throw firstDamageError ?? createNotInBackupError(backup, `after index ${index}`);
    let currentFile: object = chain.snapshot;
    try {
      const replay = new BackupReplay(await readBackupSnapshot(chain.snapshot));
      for (const file of chain.files) {
        if (replay.info.index === index) break;
        currentFile = file;
        replay.apply(file, await readEntriesFile(file), Math.min(index, file.last));
      }
      const result = getResult(replay);
      await confirmReplay(replay, chain);
      return result;
    } catch (error) {
      const damageError = catchDamage(error);
      firstDamageError ??= withVerifyAdvice(backup, damageError);
      remainingBackup = withoutBackupFile(remainingBackup, currentFile);
    }
  }
}

/**
 * Continues the replay up to the next state hash that a node recorded, if the files reach one. In a backup written by
 * 0.2.0, the entries after a snapshot can come from a diverged log, and only that hash reveals it. Throws `damaged`.
 */
async function confirmReplay(replay: BackupReplay, { files }: RestoreChain): Promise<void> {
  for (const file of files.filter(({ last }) => last > replay.info.index)) {
    const content = replay.isConfirmed ? undefined : await readEntriesFile(file).catch(catchDamage);
    if (content === undefined || content instanceof RaftError) return;
    replay.apply(file, content);
  }
}

/**
 * Returns the index just before the first entry later than `timeMs`, as `raft log state` does, or the last index if
 * no entry is later. Throws `compacted` if entries are missing at that time, `damaged` if they may be in a damaged
 * file, and `usage` if the clock was set back across that time.
 */
export async function findBackupIndexAt(backup: Backup, timeMs: number): Promise<number> {
  let firstDamageError: RaftError | undefined;
  for (let remainingBackup = backup; ; ) {
    const search = new TimeSearch(timeMs);
    const failure = await searchChains(
      search,
      listRestoreChains(remainingBackup),
      getLastBackupIndex(backup),
    );
    if (failure === undefined) {
      // `--index` is the flag that the error suggests if the time is ambiguous.
      const index = search.findIndex('--index');
      if (index === undefined)
        throw firstDamageError ?? createNotInBackupError(backup, `at ${formatZonedTime(timeMs)}`);
      return Number(index);
    }
    // Search again without the damaged file, so that its entries count as missing.
    firstDamageError ??= withVerifyAdvice(backup, failure.error);
    remainingBackup = withoutBackupFile(remainingBackup, failure.file);
  }
}

/** Feeds the entry timestamps of all chains to `search`. Stops at the first damaged file and returns it. */
async function searchChains(
  search: TimeSearch,
  chains: readonly RestoreChain[],
  lastIndex: number,
): Promise<{ file: object; error: RaftError } | undefined> {
  for (const { snapshot, files, last } of chains) {
    const info = await readBackupSnapshotInfo(snapshot).catch(catchDamage);
    if (info instanceof RaftError) return { file: snapshot, error: info };
    search.resumeAfterSnapshot(info.timeMs ?? 0);
    let observedThroughIndex = snapshot.index;
    for (const file of files) {
      const times = await readEntryTimes(file, search).catch(catchDamage);
      if (times instanceof RaftError) return { file, error: times };
      for (const [index, entryMs] of times) {
        if (index <= observedThroughIndex) continue;
        search.observe(BigInt(index), entryMs);
        observedThroughIndex = index;
      }
    }
    if (last === lastIndex) search.observeEnd(BigInt(last));
  }
  return undefined;
}

type EntryTime = readonly [index: number, timeMs: number];

/**
 * Returns the timestamps in `file` that the search needs: at least those where the log crosses the target time. Reads
 * only the header if its time range shows that the file has no crossing.
 */
async function readEntryTimes(
  file: EntriesFile,
  { timeMs, isPastTarget }: TimeSearch,
): Promise<readonly EntryTime[]> {
  const { timesMs } = await readEntriesHeader(file);
  if (timesMs === null || (isPastTarget && timesMs[0] > timeMs)) return [];
  if (timesMs[1] <= timeMs) return [[file.last, timesMs[1]]];
  return (await readEntriesFile(file)).entries.flatMap((entry): EntryTime[] => {
    const entryMs = getEntryTime(entry);
    return entryMs === undefined ? [] : [[entry.index, entryMs]];
  });
}

function withVerifyAdvice({ dir }: Backup, { message }: RaftError): RaftError {
  return new RaftError('damaged', message, {
    suggestions: [`raft backup verify ${quoteShellArg(dir)}   # shows what can be restored`],
  });
}

function createNotInBackupError({ dir }: Backup, when: string): RaftError {
  return new RaftError('compacted', `${dir} does not have the state ${when}.`, {
    suggestions: [`raft backup list ${quoteShellArg(dir)}   # shows what can be restored`],
  });
}
