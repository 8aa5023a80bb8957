// Renders overviews of the whole log: the bar beside the inspector's list, and the table of terms.

import type { RowLookup } from '../../../inspect/browse/row-index.ts';
import { type Line, type Span, span, type TerminalSize } from '../screen/line.ts';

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
    // A notch in the line, because a `!` would read as a remark on the row beside it.
    if (log.hasDamage(from, to)) return span('╪', 'fatal');
    return cursor >= from && cursor < to ? span('█', 'kind') : span(isHeavy ? '┃' : '│', 'dim');
  });
}

/** Renders the terms around the selected row, each with its first index and a bar for its number of rows. */
export function renderTerms(log: RowLookup, cursor: number, { rows, columns }: TerminalSize): readonly Line[] {
  let from = Math.min(cursor + 1, log.rowCount);
  for (let i = 0; i < rows / 2 && from > 0; i++) from = log.findPreviousTermChange(from) ?? 0;
  const terms = [];
  while (from < log.rowCount && terms.length < rows) {
    const to = log.findNextTermChange(from) ?? log.rowCount;
    const row = log.getRow(from);
    if (row.type === 'entry') terms.push({ from, to, label: `term ${row.term} from index ${row.index}` });
    from = to;
  }
  const labelWidth = Math.max(...terms.map(({ label }) => label.length)) + 2;
  const countMax = Math.max(...terms.map(({ from, to }) => to - from));
  const barWidth = Math.max(1, columns - labelWidth - `>  ${countMax} damaged`.length);
  return terms.map(({ from, to, label }) => {
    const isSelected = cursor >= from && cursor < to;
    return [
      span(`${isSelected ? '>' : ' '} ${label.padEnd(labelWidth)}`, isSelected ? 'bold' : 'plain'),
      span('■'.repeat(Math.ceil((barWidth * (to - from)) / countMax)), isSelected ? 'term' : 'dim'),
      span(` ${to - from}`),
      span(log.hasDamage(from, to) ? ' damaged' : '', 'fatal'),
    ];
  });
}
