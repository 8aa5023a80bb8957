import { Selection, type SelectionRequest } from '../../inspect/entry/selection.ts';
import type { TimedIndexRange } from '../../inspect/source/foreign/log-times.ts';
import type { LogLocation } from '../../inspect/source/locate.ts';
import { createLogProgress } from '../../inspect/source/progress.ts';
import { createLogSource } from '../../inspect/source/source-of.ts';
import { formatZonedTime } from '../../lib/sys/time-text.ts';
import { describeTimeFlags } from '../flags/time-flag.ts';
import { createUsageError } from '../flags/values.ts';
import { withProgressBar } from './progress.ts';

/**
 * The entries of a log that some flags select. `note` is told how times were understood, and what is known about entries
 * without times. Errors: `usage`.
 */
export async function selectionIn(
  location: LogLocation,
  flags: SelectionRequest,
  note: (text: string) => void,
): Promise<Selection> {
  // Wrong flags are reported before the log is read.
  const selection = await Selection.create(flags);
  if (!selection.hasTimeRange) return selection;
  const understood = describeTimeFlags({ since: flags.since, until: flags.until });
  if (understood !== undefined) note(understood);
  const times = await withProgressBar('Reading times', async ({ update }) =>
    createLogSource(location).estimateTimes(await createLogProgress(location, update)),
  );
  if (times === undefined) return selection;
  if (!times.areKnown)
    throw createUsageError('Nothing in this log says when its entries were written.', [
      'Select them by index: --from, --to',
    ]);
  const dated = await Selection.create(flags, times);
  if (dated.dated !== undefined) note(datedWords(dated.dated));
  return dated;
}

/** What the log says about the time of the selected entries. */
function datedWords({ from, to, afterMs, beforeMs }: TimedIndexRange): string {
  // To whole seconds, away from the entries.
  const known = [
    ...(afterMs === undefined ? [] : [`after ${formatZonedTime(afterMs)}`]),
    ...(beforeMs === undefined ? [] : [`before ${formatZonedTime(beforeMs + 999)}`]),
  ];
  const range = to === undefined ? `those from index ${from} on` : `index ${from} to ${to}`;
  const when = known.length === 0 ? 'may all be from that time' : `were written ${known.join(' and ')}`;
  return `Entries of this log have no times. By what some of them say, ${range} ${when}.`;
}
