import { Selection, type SelectionRequest } from '../../inspect/entry/selection.ts';
import { createLogSource } from '../../inspect/source/create-source.ts';
import type { TimedIndexRange } from '../../inspect/source/foreign/log-times.ts';
import type { LogLocation } from '../../inspect/source/locate.ts';
import { createLogProgress } from '../../inspect/source/progress.ts';
import { formatZonedTime } from '../../lib/sys/format-time.ts';
import { createUsageError } from '../flags/parse-values.ts';
import { describeTimeFlags } from '../flags/time-flag.ts';
import { withProgressBar } from '../io/progress-bar.ts';

/**
 * Builds the selection of log entries that `flags` ask for. Reports through `note` how time flags were interpreted,
 * and how entries without timestamps were dated. Errors: `usage`.
 */
export async function resolveSelection(
  location: LogLocation,
  flags: SelectionRequest,
  note: (text: string) => void,
): Promise<Selection> {
  // Report invalid flags before reading the log.
  const selection = await Selection.create(flags);
  if (!selection.hasTimeRange) return selection;
  const timeNote = describeTimeFlags({ since: flags.since, until: flags.until });
  if (timeNote !== undefined) note(timeNote);
  const times = await withProgressBar('Reading times', async ({ update }) =>
    createLogSource(location).estimateTimes(await createLogProgress(location, update)),
  );
  if (times === undefined) return selection;
  if (!times.hasHints)
    throw createUsageError('Nothing in this log says when its entries were written.', [
      'Select them by index: --from, --to',
    ]);
  const dated = await Selection.create(flags, times);
  if (dated.indexesInTimeRange !== undefined) note(describeDatedRange(dated.indexesInTimeRange));
  return dated;
}

/** Describes the time bounds that the log gives for a range of entries without timestamps. */
function describeDatedRange({ from, to, earlierHintMs, laterHintMs }: TimedIndexRange): string {
  // Round the bounds outward to whole seconds.
  const known = [
    ...(earlierHintMs === undefined ? [] : [`after ${formatZonedTime(earlierHintMs)}`]),
    ...(laterHintMs === undefined ? [] : [`before ${formatZonedTime(laterHintMs + 999)}`]),
  ];
  const range = to === undefined ? `those from index ${from} on` : `index ${from} to ${to}`;
  const when = known.length === 0 ? 'may all be from that time' : `were written ${known.join(' and ')}`;
  return `Entries of this log have no times. By what some of them say, ${range} ${when}.`;
}
