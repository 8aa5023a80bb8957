import { formatLocalTime } from '../../lib/sys/time-text.ts';
import { DAY_MS } from '../../lib/time.ts';
import { createUsageError } from './values.ts';

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

/** Matches `21/Dec/2026:08:00:12 +0000` (web server logs) and `Mon, 21 Dec 2026 08:00:12 GMT` (mail and HTTP). */
const DAY_FIRST = /^\[?(?:[A-Z][a-z]{2}, )?(\d{1,2})([ /-])([A-Z][a-z]{2})\2(\d{4})(?:[ :]([^\]]+))?\]?$/;

/** Matches `Dec 21 08:00:12` (syslog) and `Mon Dec 21 08:00:12 UTC 2026` (the output of `date`). */
const MONTH_FIRST =
  /^(?:[A-Z][a-z]{2} )?([A-Z][a-z]{2}) {1,2}(\d{1,2})(?: (\d[\d:.,]+))?(?: ([A-Z]{3,5}|[+-]\d{4}))?(?: (\d{4}))?$/;

/** Matches dates such as `10/11/2026` and `21.12.2026`, in which the order of day and month depends on the country. */
const AMBIGUOUS_DATE = /^(\d{1,2})([./-])(\d{1,2})\2(\d{4})\b/;

/** Rewrites a date with a month name to the form `2026-12-21 08:00:12 +0000`. Returns other text unchanged. */
export function toIsoOrder(text: string, nowMs: number): string {
  rejectAmbiguousDate(text);
  const [, day = '', , month = '', year = '', rest = ''] = DAY_FIRST.exec(text) ?? [];
  if (year !== '') return `${formatIsoDate(year, month, day)} ${rest}`.trim();
  const [, name, date = '', time = '', zone = '', explicitYear] = MONTH_FIRST.exec(text) ?? [];
  if (name === undefined) return text;
  return `${formatIsoDate(explicitYear ?? inferYear(name, date, nowMs), name, date)} ${time} ${zone}`.trim();
}

/** Formats a date as `YYYY-MM-DD`. An unknown month name becomes 00, which makes the date invalid. */
function formatIsoDate(year: string, month: string, day: string): string {
  return `${year}-${String(MONTHS.indexOf(month) + 1).padStart(2, '0')}-${day.padStart(2, '0')}`;
}

/** Infers the year that syslog omits. Logs describe the past, so a date after tomorrow belongs to last year. */
function inferYear(month: string, day: string, nowMs: number): string {
  const today = formatLocalTime(nowMs).replace(/ .*/, '');
  const year = today.slice(0, 4);
  const isAhead = Date.parse(formatIsoDate(year, month, day)) > Date.parse(today) + DAY_MS;
  return String(Number(year) - Number(isAhead));
}

function rejectAmbiguousDate(text: string): void {
  const [, first = '', , second = '', year] = AMBIGUOUS_DATE.exec(text) ?? [];
  if (year === undefined) return;
  const dates = [
    [first, second],
    [second, first],
  ]
    .filter(([month]) => Number(month) >= 1 && Number(month) <= 12)
    .map((parts) => [year, ...parts.map((part) => part.padStart(2, '0'))].join('-'));
  if (dates.length === 0) return;
  throw createUsageError(`"${text}" is ambiguous: the month could be the first or the second number.`, [
    `Use ${[...new Set(dates)].join(' or ')}.`,
  ]);
}
