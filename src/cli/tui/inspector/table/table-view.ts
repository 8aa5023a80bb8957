// The inspector's view of several logs side by side: its keys, and its panels. `selectedLog` is the number of a column.

import { lacksEntries } from '../../../../inspect/log/index/coverage.ts';
import type { TableMembers } from '../../../../inspect/tools/browse/log-table.ts';
import type { TableRows } from '../../../../inspect/tools/browse/table-rows.ts';
import { getKeyName, type Key, type KeyHelp, renderKeys } from '../../screen/keys.ts';
import { type Line, line, PANEL_FRAME, span, wrapToLines } from '../../screen/line.ts';
import { measureText } from '../../screen/text-width.ts';
import { reduceInspector } from '../inspector-reducer.ts';
import { computeInspectorLayout, type InspectorEvent, type InspectorState } from '../inspector-state.ts';
import { buildInspectorHelp, type InspectorView, renderScrollHint, renderStatusBar } from '../inspector-view.tsx';
import { jumpIfFound, jumpRememberingOrigin, setCursor } from '../navigation.ts';
import {
  computeTableLayout,
  type DescribedRow,
  formatLegend,
  renderCommitLine,
  renderTableHeading,
  renderTableRow,
  renderVersions,
} from './table-lines.ts';

export interface TableData {
  readonly rows: TableRows;
  readonly names: readonly string[];
  readonly members?: TableMembers;
  /** The rows from `listTop` on that fit the screen. */
  readonly visibleRows: readonly DescribedRow[];
}

/** The inspector's keys that need the entries of one log. */
const SINGLE_LOG_KEYS = new Set('&@[]cCoxyYLs');

const KEY_BAR: readonly KeyHelp[] = [
  ['?', 'help'],
  ['q', 'quit'],
  ['n', 'next difference'],
  ['← →', 'log'],
  ['Enter', 'open it'],
  ['f', 'follow'],
  ['/', 'search'],
  [':', 'go to'],
];

const SEARCH_KEY_BAR = KEY_BAR.flatMap((key): KeyHelp[] =>
  key[0] === 'n'
    ? [
        ['n', 'next match'],
        ['Esc', 'end search'],
      ]
    : [key],
);

export function reduceTable(state: InspectorState, event: InspectorEvent, rows: TableRows): InspectorState {
  const isCommandKey =
    event.type === 'key' &&
    state.prompt === undefined &&
    state.helpTop === undefined &&
    !/[m']/.test(state.pendingKeys);
  const afterKey = { ...state, message: undefined, isSeekingDamage: false, pendingKeys: '' };
  const next = (isCommandKey && handleTableKey(afterKey, event.key, rows)) || reduceInspector(state, event, rows);
  if (next.search !== undefined && 'time' in next.search)
    return { ...next, search: undefined, message: 'Expected an index.' };
  if (event.type !== 'indexed' || !state.isSeekingDamage) return next;
  // The view opens at the first conflict or damage, or else at the end.
  const row = rows.findNextDamage(-1);
  if (row === undefined) return setCursor(next, rows.isPartial ? 0 : rows.rowCount - 1, rows);
  const { cells, versions, afterDamage } = rows.at(row);
  const damagedLog = cells.includes('damaged') ? cells.indexOf('damaged') : afterDamage[0];
  const selectedLog = damagedLog ?? versions.at(-1)?.columns[0];
  return jumpRememberingOrigin({ ...next, selectedLog, isSeekingDamage: false }, row, rows);
}

/** Returns undefined for a key that works as it does with one log. */
function handleTableKey(state: InspectorState, key: Key, rows: TableRows): InspectorState | undefined {
  const { cursor, selectedLog = 0 } = state;
  const name = getKeyName(key);
  if (state.pattern !== undefined && (name === 'n' || name === 'N')) return undefined;
  switch (name) {
    case 'escape':
      return { ...reduceInspector(state, { type: 'key', key }, rows), pattern: undefined };
    case 'n':
      return jumpIfFound(state, rows.findDifference(cursor, 1), 'No further difference below this row.', rows);
    case 'N':
      return jumpIfFound(state, rows.findDifference(cursor, -1), 'No further difference above this row.', rows);
    case 'left':
      return { ...state, selectedLog: Math.max(0, selectedLog - 1) };
    case 'right':
      return { ...state, selectedLog: Math.min(rows.logs.length - 1, selectedLog + 1) };
    case 'enter':
      if (rows.unknownColumns.includes(selectedLog)) return { ...state, message: 'This log cannot be fetched.' };
      return { ...state, isOpeningLog: true };
    default:
      if (!SINGLE_LOG_KEYS.has(name)) return undefined;
      return { ...state, message: `${name} works on one log. Enter opens the selected one.` };
  }
}

/** Also returns how far the details can scroll. */
export function buildTableView(
  state: InspectorState,
  data: TableData,
): InspectorView & { readonly detailTopMax: number } {
  const { size, helpTop, cursor, listTop, detailTop } = state;
  const { pane, isWide, listRows, listColumns, detailRows, detailColumns } = computeInspectorLayout(state);
  const selected = data.visibleRows[cursor - listTop];
  const logs = isWide ? renderLogs(state, data).slice(0, Math.floor(detailRows / 2)) : [];
  const logsPanel = { title: line('Logs', 'bold'), children: logs, height: logs.length + PANEL_FRAME.rows };
  const versions = [
    ...(selected === undefined ? [] : renderVersions(selected, data.names, detailColumns)),
    ...listUnknown(data).flatMap(({ name, reason }) => wrapToLines(`${name}: ${reason}`, detailColumns, 'note')),
  ];
  const detailTopMax = Math.max(0, versions.length - detailRows + (isWide ? logsPanel.height : 0));
  const detail = {
    title: line(selected === undefined ? 'No entry' : `Entry ${selected.index}`, 'bold'),
    titleRight: renderScrollHint(detailTopMax - detailTop),
    children: versions.slice(detailTop),
  };
  const list = {
    title: renderTitle(data),
    titleRight: describeFaults(data),
    footer: line(formatLegend(data.rows), 'dim'),
    children: renderTable(state, data),
    ...(isWide ? { width: listColumns + PANEL_FRAME.columns } : { height: listRows + 2 + PANEL_FRAME.rows }),
  };
  const details = pane === 'list' ? [] : [detail, ...(isWide ? [logsPanel] : [])];
  const help = helpTop === undefined ? undefined : { page: buildInspectorHelp(state), top: helpTop };
  return {
    size,
    help,
    isWide,
    list,
    details,
    detailTopMax,
    ...renderStatusBar(state, (room) => renderKeys(state.pattern === undefined ? KEY_BAR : SEARCH_KEY_BAR, room)),
  };
}

/** The commit line stays at the edge if the commit index is out of view. */
function renderTable(state: InspectorState, { rows, names, visibleRows }: TableData): readonly Line[] {
  const { listColumns } = computeInspectorLayout(state);
  const { commitIndex } = rows;
  const layout = computeTableLayout(rows, names, listColumns, state.selectedLog);
  const lines = visibleRows.map((row, i) =>
    renderTableRow(row, layout, state.listTop + i === state.cursor ? listColumns : undefined),
  );
  const [first, last] = [visibleRows[0]?.index, visibleRows.at(-1)?.index];
  if (first === undefined || last === undefined) return [renderTableHeading(layout)];
  const arrow = commitIndex > last ? ' ↓' : commitIndex + 1n < first ? ' ↑' : '';
  const committedCount = visibleRows.filter(({ index }) => index <= commitIndex).length;
  const isLowerBound = rows.coverages.some((each) => each?.laterCount && each.commitIndex > commitIndex);
  return [
    renderTableHeading(layout),
    ...lines.toSpliced(committedCount, 0, renderCommitLine(commitIndex, listColumns, arrow, isLowerBound)),
  ];
}

/** Lists the current members whose logs could not be fetched. */
function listUnknown({ names, members }: TableData): readonly { name: string; reason: string }[] {
  return names.flatMap((name, i) => {
    const reason = members?.unknownReasons?.[i];
    return reason === undefined || members?.removedColumns.includes(i) ? [] : { name, reason };
  });
}

function renderTitle(data: TableData): Line {
  const { names, members } = data;
  const unknownNames = listUnknown(data).map(({ name }) => name);
  const unknown = unknownNames.length === 0 ? '' : `, unknown: ${unknownNames.join(' ')}`;
  const { removedColumns = [], missingNames = [] } = members ?? {};
  const removed = removedColumns.length === 0 ? '' : `, removed: ${removedColumns.map((i) => names[i]).join(' ')}`;
  const missing = missingNames.length === 0 ? '' : `, no log: ${missingNames.join(' ')}`;
  return line(`${names.length} logs${unknown}${missing}${removed}`, 'bold');
}

function describeFaults(data: TableData): Line {
  const { rows } = data;
  const row = rows.findNextDamage(-1);
  const gap = row === undefined && !rows.isPartial ? rows.findGap() : undefined;
  if (gap !== undefined) return line(`no log has index ${gap.from} to ${gap.to}`, 'note');
  if (row === undefined && listUnknown(data).length > 0) return line('not all compared', 'note');
  if (row === undefined) {
    if (!rows.isPartial) return line('no conflict', 'healthy');
    const range = rows.findComparedRange();
    return range
      ? line(`no conflict so far, in ${range.from} to ${range.to}`, 'healthy')
      : line('not compared so far', 'note');
  }
  const { index, versions } = rows.at(row);
  if (versions.length <= 1) return line(`first damage at index ${index}`, 'fatal');
  const isFirst = rows.coverages.every(
    (each) => !each?.earlierCount && !(each?.laterCount && each.lastIndex - each.laterCount < index),
  );
  return line(
    isFirst ? `first conflict at index ${index}` : `conflict at index ${index}, earlier ones unknown`,
    'note',
  );
}

function renderLogs({ selectedLog }: InspectorState, { rows, names, members }: TableData): readonly Line[] {
  const table = [
    ['', 'first', 'last', 'commit'],
    ...rows.logs.map(({ first, last, committedThrough }, i) => {
      const coverage = rows.coverages[i];
      const indexes =
        coverage && lacksEntries(coverage)
          ? [coverage.firstIndex, coverage.lastIndex, coverage.commitIndex]
          : [first?.index, rows.isComplete ? last?.index : undefined, committedThrough];
      return [names[i], ...indexes].map((value) => String(value || '-'));
    }),
  ];
  const widths = [0, 1, 2, 3].map((i) => Math.max(...table.map((cells) => measureText(cells[i] ?? ''))));
  return table.map((cells, row) => {
    const text = cells.map((cell, i) => (i === 0 ? cell.padEnd(widths[i] ?? 0) : cell.padStart(widths[i] ?? 0)));
    const { standing = 'unknown' } = rows.logs[row - 1] ?? {};
    const isBlank = standing === 'unknown' && members?.unknownReasons?.[row - 1] === undefined;
    return [
      span(`${text.join('  ')}  `, row === 0 ? 'dim' : row - 1 === selectedLog ? 'bold' : 'plain'),
      span(isBlank ? '' : standing, standing === 'diverged' ? 'removed' : 'dim'),
    ];
  });
}

/** Describes a conflict that has ended between two updates, because the change of a few cells is easy to miss. */
export function describeReplacement(before: TableRows, after: TableRows, names: readonly string[]): string | undefined {
  for (const { from, versions } of before.runs.filter((run) => run.versions.length > 1)) {
    const match = after.findRowByIndex(from);
    if (match?.isExact !== true) continue;
    const { versions: now, cells } = after.at(match.row);
    const dropped = versions.find(({ term }) => now.length > 0 && now.every((version) => version.term !== term));
    const columns = dropped?.columns.filter((column) => cells[column] !== 'unknown') ?? [];
    if (dropped !== undefined && columns.length > 0)
      return `${columns.map((column) => names[column]).join(', ')} replaced entry ${from} of term ${dropped.term}.`;
  }
  return undefined;
}
