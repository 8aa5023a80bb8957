// Renders a level of the browser: a table, a value, or a sentence about why there is neither.

import type { Item } from '../../../client/client-types.ts';
import { formatRecentTime } from '../../../lib/sys/format-time.ts';
import { formatBytes, groupDigits } from '../../../lib/text/format.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { type KeyHelp, renderKeys } from '../screen/keys.ts';
import { type Line, line, span, wrapToLines } from '../screen/line.ts';
import { measurePage } from '../screen/page-view.ts';
import { splitAtWidth } from '../screen/text-width.ts';
import type { BrowserLevel } from './browser-state.ts';
import { type BrowserRow, buildKeyTable, buildLockTable, formatDeadline, formatQuantity } from './browser-tables.ts';
import { includesIgnoreCase } from './node-order.ts';
import { explainNoStore, type TopState } from './top-state.ts';

const MARKER = '> ';

/** A large value takes too much time to wrap again for each key that scrolls it. */
const wrappedValues = new WeakMap<Item, { readonly columns: number; readonly lines: readonly Line[] }>();

export function buildBrowserPage(state: TopState, level: BrowserLevel, overview: ClusterOverview) {
  const { query, result, selectedId } = level;
  const { columns, rows: pageRows } = measurePage(state.size);
  const nowMs = Math.max(overview.atMs, result?.atMs ?? 0);
  const tableColumns = columns - MARKER.length;
  const table = result?.usage
    ? buildKeyTable(result.usage, { columns: tableColumns, nowMs, sort: state.browserSort })
    : buildLockTable(result?.locks ?? [], tableColumns, nowMs);
  const reason = explainNoStore(state, overview);
  const rows = reason ? [] : filterRows(table.rows, level, state.filter);
  const position = Math.max(
    0,
    rows.findIndex(({ id }) => id === selectedId),
  );
  const selected = rows[position];
  const value = result?.item && wrapValue(result.item, columns);
  const [length, height] = value ? [value.length, pageRows] : [rows.length, pageRows - 1];
  const wantedTop = Math.max(0, Math.min(state.page?.top ?? 0, length - height));
  const top = value ? wantedTop : Math.min(position, Math.max(wantedTop, position - height + 1));
  const renderTable = () => [
    [span(' '.repeat(MARKER.length)), ...table.heading.map(({ text }) => span(text, 'bold'))],
    ...rows.slice(top, top + height).map((row) => markRow(row.render(), row === selected)),
  ];
  const renderSentence = () =>
    wrapToLines(escapeControlCharacters(reason ?? result?.failure ?? explainNoRows(level, state.filter)), columns);
  const title = { keys: 'Store', value: 'Value of', locks: 'Locks and elections' }[query.type];
  const range = length > height ? `${top + 1}-${top + height} of ${groupDigits(length)}` : '';
  const order = result?.usage ? `sorted by ${state.browserSort}` : '';
  return {
    title: [span(title, 'bold'), span(query.name === '' ? '' : ` ${JSON.stringify(query.name)}`)],
    titleRight: line([range, order].filter((part) => part !== '').join(', '), 'dim'),
    renderBody: () => value?.slice(top, top + height) ?? (selected ? renderTable() : renderSentence()),
    footer: renderSummary(level, nowMs),
    keys: renderKeys(reason ? [['q', 'back']] : listKeys(level, selected), state.size.columns),
    viewport: { rows, position, top, height, length },
    selected,
  };
}

/** A table with only the largest rows may lack the name that the user types, so it gets a row to look for that name. */
function filterRows(
  rows: readonly BrowserRow[],
  { query, result }: BrowserLevel,
  filter: string,
): readonly BrowserRow[] {
  const matches = rows.filter(({ text }) => includesIgnoreCase(text, filter));
  if (filter === '' || matches.length === 0 || !result?.usage?.rest.rows) return matches;
  const name = query.name + filter;
  const text = `(names that begin with ${escapeControlCharacters(JSON.stringify(filter))})`;
  const search = { id: 'search', text, target: { type: 'keys', name }, render: () => line(text, 'dim') } as const;
  return matches.some(({ target }) => target?.name.startsWith(name)) ? [...matches, search] : [search, ...matches];
}

function markRow(row: Line, isSelected: boolean): Line {
  const [name = span(''), ...cells] = row;
  return isSelected ? [span(MARKER), span(name.text, 'selected'), ...cells] : [span(' '.repeat(MARKER.length)), ...row];
}

function wrapValue(item: Item, columns: number): readonly Line[] {
  const known = wrappedValues.get(item);
  if (known?.columns === columns) return known.lines;
  const pieces = item.value.split('\n').flatMap((text) => splitAtWidth(escapeControlCharacters(text), columns));
  const lines = pieces.map((text) => line(text));
  wrappedValues.set(item, { columns, lines });
  return lines;
}

function explainNoRows({ query, result }: BrowserLevel, filter: string): string {
  if (result === undefined) return 'Loading...';
  if (query.type === 'value') return 'This key was deleted, or has expired. Press i to see its changes.';
  // The table has only the largest rows, so the name may exist all the same.
  if (filter !== '')
    return `No row matches. Enter looks for names that begin with ${JSON.stringify(query.name + filter)}.`;
  if (query.type === 'locks') return 'No lock is held, and no election has a leader.';
  return query.name === '' ? 'The store is empty.' : 'No key has this prefix.';
}

function renderSummary({ result }: BrowserLevel, nowMs: number): Line {
  const { usage, item, locks, atMs = 0 } = result ?? {};
  if (usage) {
    const total = span(`${formatQuantity(usage.total.keys, 'key')}, ${formatBytes(usage.total.bytes, 'binary')}`);
    return [
      total,
      usage.isComplete ? span(` at ${formatRecentTime(atMs, nowMs)}`, 'dim') : span(' so far, counting...', 'key'),
    ];
  }
  if (item) {
    const expiry = item.expiresAtMs === undefined ? '' : `, expiry: ${formatDeadline(item.expiresAtMs, nowMs)}`;
    const lease = item.lease === undefined ? '' : `, lease ${item.lease}`;
    return line(
      `${formatBytes(Buffer.byteLength(item.value), 'binary')}, written at index ${item.index}${expiry}${lease}`,
    );
  }
  const waiting = locks?.reduce((sum, lock) => sum + lock.waiting, 0) ?? 0;
  return locks?.length ? line(`${groupDigits(locks.length)} held, ${groupDigits(waiting)} waiting`) : [];
}

function listKeys({ query, parent, result }: BrowserLevel, selected: BrowserRow | undefined): readonly KeyHelp[] {
  const back = { q: parent ? 'up' : 'back' };
  if (result?.failure) return Object.entries({ ...back, r: 'try again' });
  if (query.type === 'locks') return Object.entries({ ...back, i: 'log of this lock', '/': 'filter' });
  if (query.type === 'value') return Object.entries({ ...back, i: 'who wrote it', r: 'reload', 'j k': 'scroll' });
  const enter = selected?.target?.type === 'value' ? 'value' : 'open';
  return Object.entries({ ...back, Enter: enter, i: 'who wrote it', '/': 'filter', s: 'sort', r: 'recount' });
}
