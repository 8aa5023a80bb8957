import type { ForeignKeyChange } from '../../inspect/source/foreign/key-history.ts';
import { formatLocalTime } from '../../lib/sys/time-text.ts';

/** Formats the time of an entry in the local zone. The prefix `~` marks an estimate, and `>` a lower bound. */
export function formatEntryTime(
  time: string,
  timeIs: NonNullable<ForeignKeyChange['timeIs']> = 'exact',
): string {
  const sign = { exact: '', about: '~', after: '>' }[timeIs];
  // Round an estimate to the nearest second: it comes from a nearby entry, and is no more precise than that.
  return `${sign}${formatLocalTime(Date.parse(time) + (timeIs === 'about' ? 500 : 0))}`;
}
