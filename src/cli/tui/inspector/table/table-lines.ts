// Renders several logs side by side: the table, and the details of one of its rows. A cell shows the term of an entry.

import type { SecretMasker } from '../../../../inspect/log/entry/secrets.ts';
import { type RowContent, readRowContents } from '../../../../inspect/log/index/row-content.ts';
import type { LogTable } from '../../../../inspect/tools/browse/log-table.ts';
import type { Absence } from '../../../../inspect/tools/browse/table-column.ts';
import type { TableRow, TableRows, TableVersion } from '../../../../inspect/tools/browse/table-rows.ts';
import { fitLine, type Line, line, measureLine, type Span, type Style, span, wrapToLines } from '../../screen/line.ts';
import { measureText } from '../../screen/text-width.ts';
import { PAST_COMMIT_TEXT, renderPreview } from '../list-view.ts';

/** A row, with the description of each of its versions. */
export interface DescribedRow extends TableRow {
  readonly previews: readonly Line[];
}

export interface TableLayout {
  readonly names: readonly string[];
  /** The logs that fit the screen. */
  readonly shownColumns: readonly number[];
  readonly indexWidth: number;
  readonly cellWidth: number;
  readonly selectedColumn: number | undefined;
  readonly commitIndex: bigint;
}

const ABSENCES: Readonly<Record<Absence, { readonly sign: string; readonly text: string; readonly style: Style }>> = {
  missing: { sign: '·', text: 'not in', style: 'dim' },
  compacted: { sign: '~', text: 'compacted in', style: 'dim' },
  damaged: { sign: 'x', text: 'damaged in', style: 'alarm' },
  unknown: { sign: '-', text: 'unknown in', style: 'note' },
};

const LEGEND = '! conflict  ? commit unknown  · missing  ~ compacted  x damaged';

const VERDICT_LABELS: Readonly<Record<TableVersion['verdict'], Span>> = {
  committed: span('committed', 'healthy'),
  newest: span(`in the newest log, ${PAST_COMMIT_TEXT}`, 'note'),
  unknown: span(PAST_COMMIT_TEXT, 'note'),
  deposed: span('from a deposed leader', 'removed'),
  replaced: span('lost: from a deposed leader', 'removed'),
};

const TERM_STYLES = ['term-0', 'term-1', 'term-2', 'term-3', 'term-4'] as const;

const ENTRY_COLUMNS_MIN = 16;

/** A narrower pane is tall, so the logs of each version get a line of their own. */
const ONE_LINE_COLUMNS_MIN = 70;

export function formatLegend({ runs }: TableRows): string {
  return runs.some(({ cells }) => cells.includes('unknown')) ? `${LEGEND}  - unknown` : LEGEND;
}

/** Drops the directories that all names start or end with, as in `raft-data/node1` and `node1/member/wal`. */
export function shortenNames(paths: readonly string[]): readonly string[] {
  const parts = paths.map((path) => path.split(/[\\/]/).filter((part) => part !== ''));
  const [first = []] = parts;
  const countShared = (position: (i: number) => number) =>
    first.findIndex((_, i) =>
      parts.some((each) => i + 1 >= each.length || each.at(position(i)) !== first.at(position(i))),
    );
  const [start, end] = [countShared((i) => i), countShared((i) => -1 - i)];
  return parts.map((each, i) => each.slice(start, each.length - end).join('/') || (paths[i] ?? ''));
}

/** Narrows the cells until all logs fit in `width`. If they still do not, shows those around the selected one. */
export function computeTableLayout(
  rows: TableRows,
  names: readonly string[],
  width: number,
  selectedColumn?: number,
): TableLayout {
  const indexWidth = Math.max('index'.length, ...rows.logs.map(({ last }) => String(last?.index ?? 0).length));
  const room = width - indexWidth - 3 - ENTRY_COLUMNS_MIN;
  // A cell has two brackets, a sign and a space besides the term.
  const widthMin = 4 + Math.max(...rows.logs.map(({ last }) => String(last?.term ?? 0).length));
  const nameWidth = Math.min(Math.max(...names.map(measureText)), Math.floor(room / names.length) - 1);
  const cellWidth = Math.max(widthMin, nameWidth);
  const count = Math.max(1, Math.min(names.length, Math.floor(room / (cellWidth + 1))));
  const first = Math.max(0, (selectedColumn ?? 0) - count + 1);
  return {
    names,
    shownColumns: [...names.keys()].slice(first, first + count),
    indexWidth,
    cellWidth,
    selectedColumn,
    commitIndex: rows.commitIndex,
  };
}

/** Reads the versions in the rows from `from` to before `to`. Errors: `not-permitted`, `disk-failed`. */
export async function readDescribedRows(
  { rows, columns }: LogTable,
  from: number,
  to: number,
  secrets: SecretMasker,
): Promise<readonly DescribedRow[]> {
  const tableRows = Array.from({ length: Math.max(0, Math.min(to, rows.rowCount) - from) }, (_, i) =>
    rows.at(from + i),
  );
  const entries = tableRows.map((row) =>
    row.versions.map(({ columns: [column = 0] }) => ({ column, entry: rows.findEntry(row, column) })),
  );
  const contents = new Map<unknown, RowContent>();
  for (const [i, { rows: log }] of columns.entries()) {
    const own = entries.flat().flatMap(({ column, entry }) => (column === i ? (entry ?? []) : []));
    for (const content of await readRowContents(own, secrets, undefined, log.members))
      contents.set(content.row, content);
  }
  return tableRows.map((row, i) => ({
    ...row,
    previews: (entries[i] ?? []).map(({ entry }) => (entry ? renderPreview(entry, contents.get(entry), false) : [])),
  }));
}

export function renderTableHeading({ names, shownColumns, indexWidth, cellWidth, selectedColumn }: TableLayout): Line {
  const cells = shownColumns.flatMap((column) => {
    const name = names[column] ?? '';
    // Names tend to differ at their end.
    const text = name.length > cellWidth ? `…${name.slice(1 - cellWidth)}` : name;
    return [span(' '), span(centre(text, cellWidth), column === selectedColumn ? 'selected' : 'bold')];
  });
  return [span(` ${'index'.padStart(indexWidth)} `, 'bold'), ...cells, span('  entry', 'bold')];
}

/** With `selectedWidth`, the row is the selected one, and its highlight is that wide. */
export function renderTableRow(row: DescribedRow, layout: TableLayout, selectedWidth?: number): Line {
  const isSelected = selectedWidth !== undefined;
  const cells = layout.shownColumns.flatMap((column) => {
    const { text, style } = renderCell(row, column, layout.commitIndex);
    const inner = centre(text, layout.cellWidth - 2);
    return [span(' '), span(isSelected && column === layout.selectedColumn ? `[${inner}]` : ` ${inner} `, style)];
  });
  const index = `${isSelected ? '>' : ' '}${String(row.index).padStart(layout.indexWidth)} `;
  const start = [span(index, isSelected ? 'selected' : 'plain'), ...cells, span(' ')];
  const preview = [span(' '), ...(row.previews[0] ?? [])];
  const isDim = layout.commitIndex > 0n && row.versions[0]?.verdict !== 'committed';
  if (!isSelected) return [...start, ...preview.map((each) => (isDim ? span(each.text, 'dim') : each))];
  return [...start, ...fitLine(preview, selectedWidth - measureLine(start)).map(({ text }) => span(text, 'selected'))];
}

function renderCell(row: TableRow, column: number, commitIndex: bigint): Span {
  const { index, cells, versions, isContradictory, afterDamage } = row;
  const version = versions.find(({ columns }) => columns.includes(column));
  const cell = cells[column];
  if (version === undefined) {
    const { sign, style } = ABSENCES[typeof cell === 'string' ? cell : 'missing'];
    return span(sign, style);
  }
  const { term, verdict } = version;
  const isWinner = !isContradictory && (verdict === 'committed' || verdict === 'newest');
  const isInConflict = verdict === 'deposed' || (versions.length > 1 && !isWinner);
  // Without a sign, an entry above the commit line would look committed.
  const sign = isInConflict ? '!' : verdict !== 'committed' && index <= commitIndex ? '?' : ' ';
  return afterDamage.includes(column) ? span(`${sign}${term}x`, 'alarm') : span(`${sign}${term} `, getTermStyle(term));
}

function getTermStyle(term: bigint): Style {
  return TERM_STYLES[Number(term % BigInt(TERM_STYLES.length))] ?? 'plain';
}

function centre(text: string, width: number): string {
  const padding = Math.max(0, width - measureText(text));
  return `${' '.repeat(Math.floor(padding / 2))}${text}${' '.repeat(Math.ceil(padding / 2))}`;
}

/** Renders the line below the last committed row. `arrow` points to that row if it is out of view. */
export function renderCommitLine(commitIndex: bigint, width: number, arrow = '', isLowerBound = false): Line {
  const text =
    commitIndex === 0n
      ? 'the logs do not show what is committed'
      : `committed ${isLowerBound ? 'at least ' : ''}up to ${commitIndex}${arrow}`;
  return line(`────── ${text} `.padEnd(width, '─'), commitIndex === 0n || arrow !== '' ? 'dim' : 'healthy');
}

/** Renders each version of an entry with its logs and its verdict, and then the logs that lack the entry. */
export function renderVersions(row: DescribedRow, names: readonly string[], width: number): readonly Line[] {
  const listNames = (columns: readonly number[]) => columns.map((column) => names[column]).join(', ');
  const versions = row.versions.flatMap(({ term, columns, verdict }, i): readonly Line[] => {
    const isWinner = verdict === 'committed' && row.versions.length > 1;
    // A version that contradicts another was not simply overruled by a new leader.
    const label = row.isContradictory && verdict !== 'committed' ? VERDICT_LABELS.unknown : VERDICT_LABELS[verdict];
    const heading = [
      span(` term ${term} `, getTermStyle(term)),
      span(isWinner && !row.isContradictory ? ' won: ' : ' ', label.style),
      label,
    ];
    const holders = `in ${listNames(columns)}`;
    const preview = [span('  '), ...(row.previews[i] ?? [])];
    if (width >= ONE_LINE_COLUMNS_MIN && measureLine(heading) + 2 + holders.length <= width)
      return [[...heading, span(`  ${holders}`)], preview];
    return [heading, preview, ...wrapToLines(holders, width - 2).map((each) => [span('  '), ...each])];
  });
  const absences = Object.entries(ABSENCES).flatMap(([absence, { text }]) => {
    const columns = [...row.cells.keys()].filter((column) => row.cells[column] === absence);
    return columns.length === 0
      ? []
      : wrapToLines(`${text} ${listNames(columns)}`, width, absence === 'damaged' ? 'fatal' : 'dim');
  });
  if (row.afterDamage.length > 0)
    absences.push(...wrapToLines(`follows damage in ${listNames(row.afterDamage)}`, width, 'fatal'));
  const warning = 'Raft rules this out: a log is damaged, or from another cluster.';
  return [...(row.isContradictory ? wrapToLines(warning, width, 'fatal') : []), ...versions, ...absences];
}
