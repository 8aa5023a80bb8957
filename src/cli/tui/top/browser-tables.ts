// The tables of the browser: prefixes and keys by size, and locks with their holders and waiters.

import type { Usage } from '../../../client/kv-usage.ts';
import { formatBytes, formatCount, formatDuration, formatPercent, groupDigits } from '../../../lib/text/format.ts';
import { pluralizeNoun } from '../../../lib/text/pluralize.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import type { ListedLock } from '../../../raft/model/lock.ts';
import { fitLine, type Line, line, span } from '../screen/line.ts';
import { measureText } from '../screen/text-width.ts';
import type { BrowserQuery } from './browser-state.ts';
import type { TopState } from './top-state.ts';

export interface BrowserRow {
  readonly id: string;
  /** The text that the filter searches. */
  readonly text: string;
  /** Missing in the row that sums the rest. */
  readonly target?: BrowserQuery;
  /** Only the visible rows are rendered. */
  readonly render: () => Line;
}

export interface BrowserTable {
  readonly heading: Line;
  readonly rows: readonly BrowserRow[];
}

const BAR_WIDTH = 12;
const BAR_ENDS = ' ▏▎▍▌▋▊▉';
/** A narrower table has no bar, expiry or token. */
const WIDE_COLUMNS_MIN = 70;

export function formatQuantity(count: number, noun: string): string {
  return `${groupDigits(count)} ${pluralizeNoun(count, noun)}`;
}

export function buildKeyTable(
  { prefix, rows, rest, total }: Usage,
  {
    columns,
    nowMs,
    sort,
  }: { readonly columns: number; readonly nowMs: number; readonly sort: TopState['browserSort'] },
): BrowserTable {
  const isWide = columns >= WIDE_COLUMNS_MIN;
  const renderCells = (name: Line, [size = '', share = '', bar = '', keys = '', expiry = '']: readonly string[]) => [
    ...fitLine(name, Math.min(64, columns - (isWide ? 36 + BAR_WIDTH : 24))),
    span(size.padStart(11) + share.padStart(5)),
    span(isWide ? ` ${bar.padEnd(BAR_WIDTH)}` : '', 'rate-middle'),
    span(keys.padStart(8) + (isWide ? expiry.padStart(11) : '')),
  ];
  const renderRow = (name: Line, { bytes, keys, expiring }: Usage['total'], expiresAtMs?: number) => {
    const share = bytes / total.bytes;
    const eighths = Math.max(1, Math.round(share * BAR_WIDTH * 8));
    const bar = '█'.repeat(Math.floor(eighths / 8)) + BAR_ENDS.charAt(eighths % 8).trim();
    const expiry = expiresAtMs === undefined ? formatExpiring(keys, expiring) : formatDeadline(expiresAtMs, nowMs);
    return renderCells(name, [formatBytes(bytes, 'binary'), formatPercent(share), bar, formatCount(keys), expiry]);
  };
  const sorted = rows.toSorted((a, b) =>
    sort === 'name' ? (a.name < b.name ? -1 : 1) : sort === 'keys' ? b.keys - a.keys : 0,
  );
  // A typed prefix may end inside a segment.
  const parentLength = Math.max(prefix.lastIndexOf('/'), prefix.lastIndexOf(':')) + 1;
  const listed = sorted.map((row): BrowserRow => {
    // A key can be the prefix itself.
    const text = row.name.slice(parentLength) || row.name;
    return {
      id: `${row.isKey} ${row.name}`,
      text,
      target: { type: row.isKey ? 'value' : 'keys', name: row.name },
      render: () => renderRow(line(escapeControlCharacters(text), row.isKey ? 'plain' : 'kind'), row, row.expiresAtMs),
    };
  });
  const restName = line(`(${formatQuantity(rest.rows, 'smaller row')})`, 'dim');
  return {
    heading: renderCells(line('name'), ['size', '', '', 'keys', 'expires']),
    rows: rest.rows === 0 ? listed : [...listed, { id: 'rest', text: '', render: () => renderRow(restName, rest) }],
  };
}

function formatExpiring(keys: number, expiring: number): string {
  if (expiring === 0) return 'never';
  return expiring < keys ? `${formatCount(expiring)} do` : keys === 1 ? 'yes' : 'all do';
}

export function formatDeadline(expiresAtMs: number, nowMs: number): string {
  return expiresAtMs > nowMs ? `in ${formatDuration(expiresAtMs - nowMs, 'compact')}` : 'expired';
}

export function buildLockTable(locks: readonly ListedLock[], columns: number, nowMs: number): BrowserTable {
  const isWide = columns >= WIDE_COLUMNS_MIN;
  const textColumns = Math.min(100, columns - (isWide ? 30 : 20));
  const longestName = locks.reduce((width, { name }) => Math.max(width, measureText(name)), 12);
  const nameWidth = Math.min(longestName, Math.floor(textColumns / 2));
  const renderCells = (name: string, status: Line, who: Line, time = '', token = '') => [
    ...fitLine(line(escapeControlCharacters(name)), nameWidth),
    ...fitLine([span('  '), ...status], 13),
    ...fitLine(who, textColumns - nameWidth),
    span(time.padStart(7) + (isWide ? token.padStart(10) : '')),
  ];
  const rows = locks.flatMap(({ name, slots, holders, waiting, waiters = [] }) => {
    const target = { type: 'locks', name } as const;
    const claims = [...holders, ...waiters].map((claim, i): BrowserRow => {
      const holder = holders[i];
      const status = holder
        ? line(slots === 1 ? 'holds' : `holds ${holder.slot}/${slots}`, 'added')
        : line(`waits #${i - holders.length + 1}`, 'command');
      const render = () => {
        const time = formatDuration(claim.sinceMs === undefined ? null : Math.max(0, nowMs - claim.sinceMs), 'compact');
        const owner = line(escapeControlCharacters(claim.owner));
        return renderCells(name, status, owner, time, holder && String(holder.token));
      };
      return { id: String(claim.lease), text: `${name} ${claim.owner}`, target, render };
    });
    const unnamed = waiting - waiters.length;
    const who = line(formatQuantity(unnamed, waiters.length === 0 ? 'client' : 'more client'), 'dim');
    const render = () => renderCells(name, line('waits', 'command'), who);
    return unnamed === 0 ? claims : [...claims, { id: `rest ${name}`, text: name, target, render }];
  });
  return { heading: renderCells('name', line('state'), line('who'), 'for', 'token'), rows };
}
