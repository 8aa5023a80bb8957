import { formatLocalTime } from '../../lib/sys/time-text.ts';
import { DAY_MS } from '../../lib/time.ts';
import { usage } from './values.ts';

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

/** `21/Dec/2026:08:00:12 +0000` in logs of web servers, `Mon, 21 Dec 2026 08:00:12 GMT` in mail and HTTP. */
const DAY_FIRST = /^\[?(?:[A-Z][a-z]{2}, )?(\d{1,2})([ /-])([A-Z][a-z]{2})\2(\d{4})(?:[ :]([^\]]+))?\]?$/;

/** `Dec 21 08:00:12` in syslog, `Mon Dec 21 08:00:12 UTC 2026` as `date` prints it. */
const MONTH_FIRST =
  /^(?:[A-Z][a-z]{2} )?([A-Z][a-z]{2}) {1,2}(\d{1,2})(?: (\d[\d:.,]+))?(?: ([A-Z]{3,5}|[+-]\d{4}))?(?: (\d{4}))?$/;

/** `10/11/2026`, `21.12.2026`: which is the month? */
const NUMBERS = /^(\d{1,2})([./-])(\d{1,2})\2(\d{4})\b/;

/** Puts the parts of a date with the name of a month in the order of `2026-12-21 08:00:12 +0000`. Others stay as they are. */
export function inIsoOrder(text: string, nowMs: number): string {
  refuseNumbers(text);
  const [, day = '', , month = '', year = '', rest = ''] = DAY_FIRST.exec(text) ?? [];
  if (year !== '') return `${dateOf(year, month, day)} ${rest}`.trim();
  const [, name, date = '', time = '', zone = '', written] = MONTH_FIRST.exec(text) ?? [];
  if (name === undefined) return text;
  return `${dateOf(written ?? yearOf(name, date, nowMs), name, date)} ${time} ${zone}`.trim();
}

/** An unknown month is 00, which is no date. */
function dateOf(year: string, month: string, day: string): string {
  return `${year}-${String(MONTHS.indexOf(month) + 1).padStart(2, '0')}-${day.padStart(2, '0')}`;
}

/** Syslog leaves out the year. Logs are of the past, so a later date than tomorrow is one of last year. */
function yearOf(month: string, day: string, nowMs: number): string {
  const today = formatLocalTime(nowMs).replace(/ .*/, '');
  const year = today.slice(0, 4);
  const isAhead = Date.parse(dateOf(year, month, day)) > Date.parse(today) + DAY_MS;
  return String(Number(year) - Number(isAhead));
}

function refuseNumbers(text: string): void {
  const [, first = '', , second = '', year] = NUMBERS.exec(text) ?? [];
  if (year === undefined) return;
  const dates = [
    [first, second],
    [second, first],
  ]
    .filter(([month]) => Number(month) >= 1 && Number(month) <= 12)
    .map((parts) => [year, ...parts.map((part) => part.padStart(2, '0'))].join('-'));
  if (dates.length === 0) return;
  throw usage(`"${text}" is ambiguous: the month could be the first or the second number.`, [
    `Use ${[...new Set(dates)].join(' or ')}.`,
  ]);
}
