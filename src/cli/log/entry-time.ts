import type { ForeignKeyChange } from '../../inspect/source/foreign/key-history.ts';
import { formatLocalTime } from '../../lib/sys/time-text.ts';

/** `~` stands before a time that is close, and `>` before one after which the entry was written. */
export function entryTime(time: string, timeIs: NonNullable<ForeignKeyChange['timeIs']> = 'exact'): string {
  const sign = { exact: '', about: '~', after: '>' }[timeIs];
  // To the nearest second: the time of an entry close by says no more.
  return `${sign}${formatLocalTime(Date.parse(time) + (timeIs === 'about' ? 500 : 0))}`;
}
