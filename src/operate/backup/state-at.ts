import { TimeSearch } from '../../inspect/replay/time-search.ts';
import { RaftError } from '../../lib/errors.ts';
import { formatZonedTime } from '../../lib/sys/time-text.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import {
  type Backup,
  type EntriesFile,
  lastIndexOf,
  type SnapshotFile,
  type Span,
  spanFrom,
  spansOf,
  without,
} from './directory.ts';
import {
  catchLoss,
  damageOf,
  readEntries,
  readHeader,
  readSnapshot,
  readSnapshotInfo,
  timeOfEntry,
} from './files.ts';
import { BackupReplay } from './replay.ts';

/**
 * The state after an index. If a file is damaged, it tries an older snapshot, or other files with the same entries. Errors:
 * `compacted` if the backup does not have this index, `damaged`.
 */
export function stateAt(backup: Backup, index: number): Promise<Snapshot> {
  return replayTo(backup, index, (replay) => replay.snapshot());
}

/** Why the state after an index cannot be restored from a snapshot; undefined if it can. */
export function findRestoreProblem(
  backup: Backup,
  base: SnapshotFile,
  index: number,
): Promise<RaftError | undefined> {
  return replayTo({ ...backup, snapshots: [base] }, index, () => undefined).catch(catchLoss);
}

async function replayTo<T>(backup: Backup, index: number, take: (replay: BackupReplay) => T): Promise<T> {
  let damage: RaftError | undefined;
  for (let usable = backup; ; ) {
    const base = usable.snapshots.findLast((snapshot) => snapshot.index <= index);
    const span = base && spanFrom(base, usable);
    if (span === undefined || span.last < index) throw damage ?? notCovered(backup, `after index ${index}`);
    let reading: object = span.snapshot;
    try {
      const replay = new BackupReplay(await readSnapshot(span.snapshot));
      for (const file of span.files) {
        if (replay.info.index === index) break;
        reading = file;
        replay.apply(file, await readEntries(file), Math.min(index, file.last));
      }
      const result = take(replay);
      await confirmReplay(replay, span);
      return result;
    } catch (error) {
      const found = damageOf(error);
      damage ??= withAdvice(backup, found);
      usable = without(usable, reading);
    }
  }
}

/**
 * Replays on to the next hash from a node, if the files reach one. A backup of 0.2.0 can have entries of another history
 * after a snapshot, and only that hash shows it. Errors: `damaged`.
 */
async function confirmReplay(replay: BackupReplay, { files }: Span): Promise<void> {
  for (const file of files.filter(({ last }) => last > replay.info.index)) {
    const content = replay.isConfirmed ? undefined : await readEntries(file).catch(damageOf);
    if (content === undefined || content instanceof RaftError) return;
    replay.apply(file, content);
  }
}

/**
 * The last index before an entry that is later than a time, as `raft log state` finds it; or the last one of all. Errors:
 * `compacted` if entries are missing there, `damaged` if they may be in a damaged file, `usage` if the clock went back over
 * this time.
 */
export async function indexAt(backup: Backup, timeMs: number): Promise<number> {
  let damage: RaftError | undefined;
  for (let usable = backup; ; ) {
    const search = new TimeSearch(timeMs);
    const failure = await searchSpans(search, spansOf(usable), lastIndexOf(backup));
    if (failure === undefined) {
      const index = search.findIndex('--index');
      if (index === undefined) throw damage ?? notCovered(backup, `at ${formatZonedTime(timeMs)}`);
      return Number(index);
    }
    // Search again without the damaged file, so that its entries count as missing.
    damage ??= withAdvice(backup, failure.error);
    usable = without(usable, failure.file);
  }
}

/** Feeds the times of all spans to `search`. Stops at the first damaged file and returns it. */
async function searchSpans(
  search: TimeSearch,
  spans: readonly Span[],
  lastIndex: number,
): Promise<{ file: object; error: RaftError } | undefined> {
  for (const { snapshot, files, last } of spans) {
    const info = await readSnapshotInfo(snapshot).catch(damageOf);
    if (info instanceof RaftError) return { file: snapshot, error: info };
    search.resumeAt(info.timeMs ?? 0);
    let reached = snapshot.index;
    for (const file of files) {
      const times = await readEntryTimes(file, search).catch(damageOf);
      if (times instanceof RaftError) return { file, error: times };
      for (const [index, entryMs] of times) {
        if (index <= reached) continue;
        search.observe(BigInt(index), entryMs);
        reached = index;
      }
    }
    if (last === lastIndex) search.observeEnd(BigInt(last));
  }
  return undefined;
}

type EntryTime = readonly [index: number, timeMs: number];

/** Returns at least each entry at which the log passes the time of `search`. Reads only the header if that is enough. */
async function readEntryTimes(
  file: EntriesFile,
  { timeMs, isPast }: TimeSearch,
): Promise<readonly EntryTime[]> {
  const { timesMs } = await readHeader(file);
  if (timesMs === null || (isPast && timesMs[0] > timeMs)) return [];
  if (timesMs[1] <= timeMs) return [[file.last, timesMs[1]]];
  return (await readEntries(file)).entries.flatMap((entry): EntryTime[] => {
    const entryMs = timeOfEntry(entry);
    return entryMs === undefined ? [] : [[entry.index, entryMs]];
  });
}

function withAdvice({ dir }: Backup, { message }: RaftError): RaftError {
  return new RaftError('damaged', message, {
    suggestions: [`raft backup verify ${quoteShellArg(dir)}   # shows what can be restored`],
  });
}

function notCovered({ dir }: Backup, when: string): RaftError {
  return new RaftError('compacted', `${dir} does not have the state ${when}.`, {
    suggestions: [`raft backup list ${quoteShellArg(dir)}   # shows what can be restored`],
  });
}
