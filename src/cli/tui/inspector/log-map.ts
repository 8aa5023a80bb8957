// Renders overviews of the whole log: the bar beside the inspector's list, and the table of terms.

import type { RowLookup } from '../../../inspect/log/index/row-index.ts';
import { groupDigits } from '../../../lib/text/format.ts';
import { type Line, line, type Span, span, type TerminalSize } from '../screen/line.ts';

/** Renders one cell for each `height`th of the log. The line changes its weight at each new term. */
export function renderMinimap(log: RowLookup, cursor: number, height: number): readonly Span[] {
  // If the whole log is visible, each cell stands for the row beside it.
  const rowsPerCell = Math.max(1, log.rowCount / height);
  let isHeavy = false;
  let previousTerm: bigint | undefined;
  return Array.from({ length: Math.min(height, log.rowCount) }, (_, i) => {
    const [from, to] = [Math.round(i * rowsPerCell), Math.round((i + 1) * rowsPerCell)];
    const term = log.getTerm(to - 1);
    if (term !== (previousTerm ?? term)) isHeavy = !isHeavy;
    previousTerm = term;
    const isSelected = cursor >= from && cursor < to;
    // A notch in the line, because a `!` would read as a remark on the row beside it.
    if (log.hasDamage(from, to)) return span(isSelected ? '▓' : '╪', 'fatal');
    return isSelected ? span('█', 'kind') : span(isHeavy ? '┃' : '│', 'dim');
  });
}

/** Renders a table of the terms around the selected row. Its height does not depend on the selected row. */
export function renderTerms(log: RowLookup, cursor: number, { rows, columns }: TerminalSize): readonly Line[] {
  const countMax = rows - 1;
  let from = Math.min(cursor + 1, log.rowCount);
  for (let i = 0; i < countMax && from > 0; i++) from = log.findPreviousTermChange(from) ?? 0;
  const nearby = [];
  while (from < log.rowCount && nearby.length < 2 * countMax) {
    const to = log.findNextTermChange(from) ?? log.rowCount;
    const row = log.getRow(from);
    if (row.type === 'entry') nearby.push({ from, to, cells: [`${row.term}`, `${row.index}`, groupDigits(to - from)] });
    from = to;
  }
  const centredStart = nearby.findIndex(({ to }) => cursor < to) - Math.floor(countMax / 2);
  const terms = nearby.slice(Math.max(0, Math.min(centredStart, nearby.length - countMax))).slice(0, countMax);
  const headings = ['term', 'first index', 'rows'];
  const widths = headings.map(({ length }, i) => Math.max(length, ...terms.map(({ cells }) => cells[i]?.length ?? 0)));
  const formatCells = (cells: readonly string[]) => cells.map((text, i) => text.padStart(widths[i] ?? 0)).join('  ');
  const barWidth = Math.max(1, columns - `> ${formatCells(headings)}   damaged`.length);
  const rowCountMax = Math.max(...terms.map(({ from, to }) => to - from));
  const lines = terms.map(({ from, to, cells }) => {
    const isSelected = cursor >= from && cursor < to;
    const isDamaged = log.hasDamage(from, to);
    const barStyle = isDamaged ? 'removed' : isSelected ? 'term' : 'dim';
    return [
      span(`${isSelected ? '>' : ' '} ${formatCells(cells)}  `, isSelected ? 'bold' : 'plain'),
      span('■'.repeat(Math.ceil((barWidth * (to - from)) / rowCountMax)), barStyle),
      span(isDamaged ? ' damaged' : '', 'fatal'),
    ];
  });
  return lines.length === 0 ? [] : [line(`  ${formatCells(headings)}`, 'dim'), ...lines];
}
