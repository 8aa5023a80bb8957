import { localTime } from '../../inspect/time-text.ts';
import { RaftError } from '../../lib/errors.ts';
import { shellWord } from '../../lib/shell-word.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import { type Backup, type EntriesFile, lastIndexOf, type Span, spanFrom, spansOf } from './directory.ts';
import { damageOf, readEntries, readHeader, readSnapshot, readSnapshotInfo, timeOfEntry } from './files.ts';
import { BackupReplay } from './replay.ts';

/**
 * The state after an index. If a file is damaged, it tries an older snapshot, or other files with the same entries. Errors:
 * `compacted` if the backup does not have this index, `damaged`.
 */
export async function stateAt(backup: Backup, index: number): Promise<Snapshot> {
  let damage: RaftError | undefined;
  for (let { snapshots, entries } = backup; ; ) {
    const base = snapshots.findLast((snapshot) => snapshot.index <= index);
    const span = base && spanFrom(base, { entries });
    if (span === undefined || span.last < index) throw damage ?? notCovered(backup, `after index ${index}`);
    let reading: object = span.snapshot;
    try {
      const replay = new BackupReplay(await readSnapshot(span.snapshot));
      for (const file of span.files) {
        if (replay.info.index === index) break;
        reading = file;
        replay.apply(file, await readEntries(file), Math.min(index, file.last));
      }
      return replay.snapshot();
    } catch (error) {
      const { message } = damageOf(error);
      damage ??= new RaftError('damaged', message, {
        suggestions: [`raft backup verify ${shellWord(backup.dir)}   # shows what can be restored`],
      });
      snapshots = snapshots.filter((file) => file !== reading);
      entries = entries.filter((file) => file !== reading);
    }
  }
}

/**
 * The last index before an entry that is later than a time, as `raft log state` finds it; or the last one of all. Errors:
 * `compacted` if entries are missing there, `usage` if the clock went back over this time.
 */
export async function indexAt(backup: Backup, timeMs: number): Promise<number> {
  const found: number[] = [];
  for (const span of spansOf(backup)) {
    let wasLater: boolean | undefined;
    for await (const [index, isLater] of comparedTimes(span, timeMs)) {
      if (isLater && wasLater === false) found.push(index - 1);
      wasLater = isLater;
    }
    if (wasLater !== true && span.last === lastIndexOf(backup)) found.push(span.last);
  }
  const [index, ...others] = found;
  if (index === undefined) throw notCovered(backup, `at ${localTime(timeMs)}`);
  if (others.length === 0) return index;
  throw new RaftError(
    'usage',
    `The clock went back, so the log was at this time more than once: after index ${found.join(', ')}.`,
    {
      suggestions: ['Choose one of them: --index INDEX'],
    },
  );
}

type Compared = readonly [index: number, isLater: boolean];

/** At least each entry at which the log passes a time. Damage is skipped: if it matters, the replay meets it. */
async function* comparedTimes({ snapshot, files }: Span, timeMs: number): AsyncGenerator<Compared, void> {
  const info = await readSnapshotInfo(snapshot).catch(damageOf);
  let last: Compared = [snapshot.index, info instanceof RaftError || (info.timeMs ?? 0) > timeMs];
  yield last;
  for (const file of files) {
    const compared = await comparedIn(file, timeMs, last[1]).catch(damageOf);
    if (compared instanceof RaftError) continue;
    for (last of compared.filter(([index]) => index > last[0])) yield last;
  }
}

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

function notCovered({ dir }: Backup, when: string): RaftError {
  return new RaftError('compacted', `${dir} does not have the state ${when}.`, {
    suggestions: [`raft backup list ${shellWord(dir)}   # shows what can be restored`],
  });
}
