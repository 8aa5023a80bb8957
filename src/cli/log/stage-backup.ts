// Opens a directory of `raft backup` as a log, and tells the user what it covers.

import { createUsageError } from '../../lib/errors.ts';
import { formatZonedTime } from '../../lib/sys/format-time.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { type BackupContents, type RestorePoint, readBackupContents } from '../../operate/backup/contents.ts';
import { type BackupListing, withBackupListing } from '../../operate/backup/directory.ts';
import { createDamagedFileError } from '../../operate/backup/files.ts';
import { createNotInBackupError, withVerifyAdvice } from '../../operate/backup/state-at.ts';
import { describeMissingFiles } from '../../operate/backup/verify.ts';
import { BackupStager } from '../../operate/staging/backup-stager.ts';
import {
  type BackupWindow,
  chooseViewedRange,
  findRangeWindow,
  findSelectionWindow,
  findStateWindow,
} from '../../operate/staging/backup-window.ts';
import type { Output } from '../io/output.ts';
import { formatMibPerSecond, withPollingProgressBar } from '../io/progress-bar.ts';
import type { LogUse, OpenedLog } from './chosen-log.ts';

/** Errors: `usage`; `compacted` or `damaged` if the backup lacks a state that is needed; those of `StagedLog`. */
export async function stageBackup(dir: string, use: LogUse, note: (output: Output) => void): Promise<OpenedLog> {
  const { replay, flags } = use;
  if (flags.follow)
    throw createUsageError('--follow does not work with a backup.', [
      suggest('log inspect', [dir], 'shows what it has now'),
    ]);
  const [backup, contents, window] = await withBackupListing(
    dir,
    async (listing) => [listing, await readBackupContents(listing), await findWindow(listing, use)] as const,
  );
  for (const line of describeCoverage(contents)) note(line);
  const stager = new BackupStager(dir, window);
  // The contents omit the snapshots that proved to be damaged.
  for (const file of backup.snapshots)
    if (!contents.snapshots.includes(file.index))
      stager.damage.set(file.path, createDamagedFileError(file, 'is damaged'));
  const getProgress = () => ({ done: stager.stagedBytes, total: undefined });
  await withPollingProgressBar('Unpacking', { getProgress, describeRate: formatMibPerSecond }, () =>
    stager.stage({ isForReplay: replay !== 'none' }),
  );
  const errors = [...stager.damage.values()];
  const damage = errors[0] && withVerifyAdvice(backup, errors[0]);
  const ranges = await Promise.all(stager.logs.map((log) => log.locate()));
  const location = ranges.at(replay === 'on-demand' ? chooseViewedRange(flags) : -1);
  const missingEnd =
    stager.logs.at(-1)?.lastIndex === window.last
      ? undefined
      : (damage ?? createNotInBackupError(backup, `after index ${window.last}`));
  if (location === undefined || (replay === 'state' && missingEnd)) throw missingEnd;
  const lost = describeLostEntries(contents, stager.gaps);
  const missingFiles = describeMissingFiles(backup);
  const problems = [...errors.map(({ message }) => message), ...lost, ...missingFiles];
  if (problems.length > 0) problems.push(`To check the backup: ${suggest('backup verify', [dir])}`);
  // A state is exact or an error, the viewer shows one range, and a gap that the backup has recorded is no damage.
  const lacksEntries =
    (replay === 'none' || replay === 'history') &&
    (lost.length > 0 || missingEnd !== undefined || (missingFiles.length > 0 && stager.gaps.length > 0));
  if (!lacksEntries) note(problems);
  const hasGaps = lost.length > 0 || contents.ranges[0]?.to.index !== contents.lastIndex;
  if (replay === 'on-demand' && hasGaps)
    note('The viewer shows one range at a time. To choose another, add --from, --to, --since or --until.');
  return {
    location,
    title: hasGaps ? `${dir} (one range of a backup with gaps)` : undefined,
    writerStatus: 'none',
    earlierRanges: ranges.slice(0, -1),
    indexAtTime: flags.at instanceof Date ? BigInt(window.last) : undefined,
    doubts: lacksEntries ? problems : [],
    damage: replay === 'history' ? (missingEnd ?? (lost.length > 0 ? damage : undefined)) : undefined,
  };
}

async function findWindow(backup: BackupListing, { replay, flags }: LogUse): Promise<BackupWindow> {
  if (replay === 'state') return await findStateWindow(backup, flags.at);
  if (replay === 'on-demand') return await findRangeWindow(backup, flags);
  const window = await findSelectionWindow(backup, flags);
  // If no entry is in the time range, a history still needs a state.
  return replay === 'history' && window.last === 0 ? await findStateWindow(backup, undefined) : window;
}

function* describeCoverage({ dir, ranges, lastIndex }: BackupContents): Generator<string, void> {
  for (const [i, { from, to }] of ranges.entries()) {
    yield `The backup ${dir} covers ${formatPoint(from)} to ${formatPoint(to)}.`;
    const gapEnd = ranges[i + 1]?.from.index ?? lastIndex;
    if (gapEnd > to.index) yield `It has a gap from index ${to.index + 1} to ${gapEnd}.`;
  }
}

/** Describes the gaps that the file names did not show: a file was damaged, or was pruned meanwhile. */
function describeLostEntries({ ranges }: BackupContents, gaps: readonly BackupWindow[]): readonly string[] {
  return gaps.flatMap((gap) =>
    ranges.flatMap(({ from, to }) => {
      const [after, last] = [Math.max(gap.after, from.index), Math.min(gap.last, to.index)];
      return after < last ? `The entries from index ${after + 1} to ${last} had to be skipped.` : [];
    }),
  );
}

function formatPoint({ index, time }: RestorePoint): string {
  return time === null ? `index ${index}` : `index ${index} (${formatZonedTime(Date.parse(time))})`;
}
