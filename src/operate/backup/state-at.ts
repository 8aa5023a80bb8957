import { formatZonedTime } from '../../inspect/time-text.ts';
import { RaftError } from '../../lib/errors.ts';
import { shellWord } from '../../lib/shell-word.ts';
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
  const { found, damage } = await search(backup, timeMs);
  const [index, ...others] = found;
  if (index === undefined) throw damage ?? notCovered(backup, `at ${formatZonedTime(timeMs)}`);
  if (others.length === 0) return index;
  throw new RaftError(
    'usage',
    `The clock went back, so the log was at this time more than once: after index ${found.join(', ')}.`,
    {
      suggestions: ['Choose one of them: --index INDEX'],
    },
  );
}

/** Begins again without each damaged file, so that its entries count as missing. */
async function search(
  backup: Backup,
  timeMs: number,
): Promise<{ found: readonly number[]; damage: RaftError | undefined }> {
  let damage: RaftError | undefined;
  for (let usable = backup; ; ) {
    const result = await passesIn(spansOf(usable), timeMs, lastIndexOf(backup));
    if (!('error' in result)) return { found: result, damage };
    damage ??= withAdvice(backup, result.error);
    usable = without(usable, result.file);
  }
}

/** The indexes after which the log passes a time, or the first damaged file. */
async function passesIn(
  spans: readonly Span[],
  timeMs: number,
  lastIndex: number,
): Promise<number[] | { file: object; error: RaftError }> {
  const found: number[] = [];
  for (const { snapshot, files, last } of spans) {
    const info = await readSnapshotInfo(snapshot).catch(damageOf);
    if (info instanceof RaftError) return { file: snapshot, error: info };
    let [reached, wasLater] = [snapshot.index, (info.timeMs ?? 0) > timeMs];
    for (const file of files) {
      const compared = await comparedIn(file, timeMs, wasLater).catch(damageOf);
      if (compared instanceof RaftError) return { file, error: compared };
      const fresh = compared.filter(([index]) => index > reached);
      found.push(...passesAmong(fresh, wasLater));
      [reached, wasLater] = fresh.at(-1) ?? [reached, wasLater];
    }
    if (!wasLater && last === lastIndex) found.push(last);
  }
  return found;
}

type Compared = readonly [index: number, isLater: boolean];

function passesAmong(compared: readonly Compared[], wasLater: boolean): readonly number[] {
  return compared
    .filter(([, isLater], at) => isLater && !(compared[at - 1]?.[1] ?? wasLater))
    .map(([index]) => index - 1);
}

/** At least each entry at which the log passes a time. */
async function comparedIn(
  file: EntriesFile,
  timeMs: number,
  wasLater: boolean,
): Promise<readonly Compared[]> {
  const { timesMs } = await readHeader(file);
  if (timesMs === null || (wasLater && timesMs[0] > timeMs)) return [];
  if (timesMs[1] <= timeMs) return [[file.last, false]];
  return (await readEntries(file)).entries.flatMap((entry): Compared[] => {
    const entryMs = timeOfEntry(entry);
    return entryMs === undefined ? [] : [[entry.index, entryMs > timeMs]];
  });
}

function withAdvice({ dir }: Backup, { message }: RaftError): RaftError {
  return new RaftError('damaged', message, {
    suggestions: [`raft backup verify ${shellWord(dir)}   # shows what can be restored`],
  });
}

function notCovered({ dir }: Backup, when: string): RaftError {
  return new RaftError('compacted', `${dir} does not have the state ${when}.`, {
    suggestions: [`raft backup list ${shellWord(dir)}   # shows what can be restored`],
  });
}
