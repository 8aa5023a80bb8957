// Restores the state of a backup at a log index, and finds the index that corresponds to a time. A restore chain is a
// snapshot and the entry files that follow it without a gap.

import { NewerVersionError } from '../../inspect/log/replay/replay.ts';
import { TimeSearch } from '../../inspect/log/replay/time-search.ts';
import { RaftError } from '../../lib/errors.ts';
import { formatZonedTime } from '../../lib/sys/format-time.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { MachineType } from '../../machines/machine-type.ts';
import { WrongMachineError } from '../../raft/model/machine-name.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import {
  type BackupListing,
  type BackupSnapshotFile,
  buildRestoreChain,
  type EntriesFile,
  getLastBackupIndex,
  listRestoreChains,
  type RestoreChain,
  withoutBackupFile,
} from './directory.ts';
import {
  getEntryTimeMs,
  readBackupSnapshot,
  readBackupSnapshotInfo,
  readEntriesFile,
  readEntriesHeader,
  returnIfDamaged,
  returnIfDamagedOrMissing,
} from './files.ts';
import { BackupReplay } from './replay.ts';

/**
 * Returns the state after entry `index`. If a file is damaged, falls back to an older snapshot, or to other files
 * with the same entries. Throws `compacted` if the backup does not cover the index, or `damaged`.
 */
export function restoreStateAt(backup: BackupListing, index: number, machine?: MachineType): Promise<Snapshot> {
  return replayTo(backup, index, machine, (replay) => replay.toSnapshot());
}

/**
 * Test-restores the state after entry `index` from `baseSnapshot`. Returns the error, if any. Calls `onReplayed` once
 * the entries are applied.
 */
export function findRestoreProblem(
  backup: BackupListing,
  baseSnapshot: BackupSnapshotFile,
  index: number,
  machine: MachineType | undefined,
  onReplayed: (replay: BackupReplay) => undefined = () => undefined,
): Promise<RaftError | undefined> {
  return replayTo({ ...backup, snapshots: [baseSnapshot] }, index, machine, onReplayed).catch(returnIfDamagedOrMissing);
}

/** Replays up to `index` and calls `getResult`. If a file is damaged, tries again without that file. */
async function replayTo<T>(
  backup: BackupListing,
  index: number,
  machine: MachineType | undefined,
  getResult: (replay: BackupReplay) => T,
): Promise<T> {
  let firstDamageError: RaftError | undefined;
  for (let remainingBackup = backup; ;) {
    const baseSnapshot = remainingBackup.snapshots.findLast((snapshot) => snapshot.index <= index);
    const chain = baseSnapshot && buildRestoreChain(baseSnapshot, remainingBackup);
    if (chain === undefined || chain.last < index)
      throw firstDamageError ?? createNotInBackupError(backup, `after index ${index}`);
    let currentFile: object = chain.snapshot;
    try {
      const replay = await BackupReplay.load(await readBackupSnapshot(chain.snapshot), machine);
      for (const file of chain.entriesFiles) {
        if (replay.info.index === index) break;
        currentFile = file;
        replay.apply(file, await readEntriesFile(file), Math.min(index, file.last));
      }
      const result = getResult(replay);
      await replayToNextHash(replay, chain).catch((error: unknown) => {
        // The code of that moment must suffice to restore it, even if the entries after it need a later version.
        if (!(error instanceof WrongMachineError || error instanceof NewerVersionError)) throw error;
      });
      return result;
    } catch (error) {
      const damageError = returnIfDamaged(error);
      firstDamageError ??= withVerifyAdvice(backup, damageError);
      remainingBackup = withoutBackupFile(remainingBackup, currentFile);
    }
  }
}

/**
 * Continues the replay up to the next state hash that a node recorded, if the files reach one. In a backup written by
 * release 0.2.0, the entries after a snapshot can come from a diverged log, which only a hash mismatch reveals.
 * Throws `damaged`.
 */
async function replayToNextHash(replay: BackupReplay, { entriesFiles }: RestoreChain): Promise<void> {
  for (const file of entriesFiles.filter(({ last }) => last > replay.info.index)) {
    if (replay.isHashVerified || replay.stateHash === undefined) return;
    const batch = await readEntriesFile(file).catch(returnIfDamaged);
    if (batch instanceof RaftError) return;
    replay.apply(file, batch);
  }
}

/**
 * Returns the index just before the first entry later than `timeMs`, as `raft log state` does, or the last index if
 * no entry is later. Throws `compacted` if entries are missing at that time, `damaged` if they may be in a damaged
 * file, and `usage` if the clock was set back across that time.
 */
export async function findBackupIndexAt(backup: BackupListing, timeMs: number, indexFlag = '--index'): Promise<number> {
  let firstDamageError: RaftError | undefined;
  for (let remainingBackup = backup; ;) {
    const search = new TimeSearch(timeMs);
    const failure = await feedTimestamps(search, listRestoreChains(remainingBackup), getLastBackupIndex(backup));
    if (failure === undefined) {
      // `indexFlag` is the flag that the error suggests if the time is ambiguous.
      const index = search.findIndex(indexFlag);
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
async function feedTimestamps(
  search: TimeSearch,
  chains: readonly RestoreChain[],
  lastIndex: number,
): Promise<{ file: object; error: RaftError } | undefined> {
  for (const { snapshot, entriesFiles, last } of chains) {
    const info = await readBackupSnapshotInfo(snapshot).catch(returnIfDamaged);
    if (info instanceof RaftError) return { file: snapshot, error: info };
    search.resumeAfterSnapshot(info.timeMs ?? 0);
    let observedThroughIndex = snapshot.index;
    for (const file of entriesFiles) {
      const times = await readEntryTimes(file, search).catch(returnIfDamaged);
      if (times instanceof RaftError) return { file, error: times };
      for (const [index, entryTimeMs] of times) {
        if (index <= observedThroughIndex) continue;
        search.observe(BigInt(index), entryTimeMs);
        observedThroughIndex = index;
      }
    }
    if (last === lastIndex) search.observeEnd(BigInt(last));
  }
  return undefined;
}

type EntryTime = readonly [index: number, timeMs: number];

/**
 * Returns the timestamps in `file` that the search needs. Reads the entries only if the header's time range shows
 * that the timestamps may pass the target time in this file.
 */
async function readEntryTimes(
  file: EntriesFile,
  { timeMs: targetMs, isPastTarget }: TimeSearch,
): Promise<readonly EntryTime[]> {
  const { timesMs: timeRangeMs } = await readEntriesHeader(file);
  if (timeRangeMs === null || (isPastTarget && timeRangeMs[0] > targetMs)) return [];
  if (timeRangeMs[1] <= targetMs) return [[file.last, timeRangeMs[1]]];
  return (await readEntriesFile(file)).entries.flatMap((entry): EntryTime[] => {
    const entryTimeMs = getEntryTimeMs(entry);
    return entryTimeMs === undefined ? [] : [[entry.index, entryTimeMs]];
  });
}

export function withVerifyAdvice({ dir }: BackupListing, { message }: RaftError): RaftError {
  return new RaftError('damaged', message, {
    suggestions: [suggest('backup verify', [dir], 'shows what can be restored')],
  });
}

export function createNotInBackupError({ dir }: BackupListing, pointDescription: string): RaftError {
  return new RaftError('compacted', `${dir} does not have the state ${pointDescription}.`, {
    suggestions: [suggest('backup list', [dir], 'shows what can be restored')],
  });
}
