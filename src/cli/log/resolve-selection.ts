import { createLogSource } from '../../inspect/log/create-source.ts';
import { findTailBoundary } from '../../inspect/log/entry/find-tail.ts';
import { Selection, type SelectionRequest } from '../../inspect/log/entry/selection.ts';
import type { TimedIndexRange } from '../../inspect/log/foreign/log-times.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import { createLogProgress } from '../../inspect/log/progress.ts';
import { createUsageError } from '../../lib/errors.ts';
import { formatZonedTime } from '../../lib/sys/format-time.ts';
import { describeTimeFlags } from '../flags/time-flag.ts';
import { withThroughputBar } from '../io/progress-bar.ts';
import { loadMemberNames } from './member-names.ts';

/**
 * Builds the selection of log entries that `flags` ask for. If the log's entries have no timestamps, a time range is
 * mapped to indexes by estimated times. `note` tells the user how the range was interpreted. Errors: `usage`.
 */
export async function resolveSelection(
  location: LogLocation,
  flags: SelectionRequest & { readonly dir?: string | undefined },
  note: (text: string) => void,
): Promise<Selection> {
  const selection = await resolveFilters(location, flags, note);
  if (selection.hasTimeRange) selection.changeNames = await loadMemberNames(location, flags.dir);
  if (flags.tail !== undefined)
    selection.tail = { count: flags.tail, boundary: await findTailBoundary(location, selection, flags.tail) };
  return selection;
}

async function resolveFilters(location: LogLocation, flags: SelectionRequest, note: (text: string) => void) {
  // Report invalid flags before reading the log.
  const selection = await Selection.create(flags);
  if (!selection.hasTimeRange) return selection;
  const timeNote = describeTimeFlags({ since: flags.since, until: flags.until });
  if (timeNote !== undefined) note(timeNote);
  const estimatedTimes = await withThroughputBar('Reading times', async ({ update }) =>
    createLogSource(location).estimateTimes(await createLogProgress(location, update)),
  );
  if (estimatedTimes === undefined) return selection;
  // A hint is a timestamp that some entries contain. The times of the other entries are estimated from the hints.
  if (!estimatedTimes.hasHints)
    throw createUsageError('This log does not record when its entries were written.', [
      'Select them by index: --from, --to',
    ]);
  const estimatedSelection = await Selection.create(flags, estimatedTimes);
  if (estimatedSelection.indexesInTimeRange !== undefined)
    note(describeEstimatedTimeRange(estimatedSelection.indexesInTimeRange));
  return estimatedSelection;
}

/** Tells the user if the time range has met entries without a timestamp. Call it after reading the log. */
export function noteUntimedEntries(selection: Selection, note: (text: string) => void): void {
  const { leftOut, inherited } = selection.untimed;
  // Entry 1 alone is not worth a note: hashicorp/raft gives its first configuration no timestamp.
  if (leftOut !== undefined && leftOut.last > 1n)
    note(
      `No entry from index ${leftOut.first} to ${leftOut.last} has a timestamp, so --since and --until skip them. Use --from and --to.`,
    );
  if (inherited !== undefined)
    note(
      `Commands from index ${inherited.first} to ${inherited.last} that have no timestamp were filtered by the time of an earlier entry.`,
    );
  for (const text of describeUntimedChanges(selection)) note(text);
}

export function describeUntimedChanges({ untimedChanges }: Selection): readonly string[] {
  return Array.from(untimedChanges, ([index, { description, isShown }]) => {
    const doubt = isShown
      ? 'It counts as in the time range, but may be later'
      : 'It was left out, but may be in the time range';
    return `The change of members at index ${index} has no timestamp. ${doubt}: ${description}`;
  });
}

/** Describes the time bounds that the log gives for a range of entries without timestamps. */
function describeEstimatedTimeRange({ from, to, earlierHintAtMs, laterHintAtMs }: TimedIndexRange): string {
  // Times are displayed truncated to seconds, so add 999 ms to round the upper bound up.
  const bounds = [
    ...(earlierHintAtMs === undefined ? [] : [`after ${formatZonedTime(earlierHintAtMs)}`]),
    ...(laterHintAtMs === undefined ? [] : [`before ${formatZonedTime(laterHintAtMs + 999)}`]),
  ];
  const range = to === undefined ? `entries from index ${from} on` : `entries ${from} to ${to}`;
  const timeClause = bounds.length === 0 ? 'may all be from that time' : `were written ${bounds.join(' and ')}`;
  return `This log has no timestamps. Judging by times found in its values, ${range} ${timeClause}.`;
}
