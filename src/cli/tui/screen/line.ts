// Styled text for the full-screen views. A line is a list of spans, and a span is text in one style.

import { measureText, truncateToWidth, wrapParagraph } from './text-width.ts';

/**
 * A named text style. `note` and `fatal` mark warnings and errors; `crc`, `term`, `index`, `size` and `kind` colour
 * the fields of a log entry. Colour never carries information that the text itself lacks.
 */
export type Style =
  | 'plain'
  | 'dim'
  | 'bold'
  | 'selected'
  | 'match'
  | 'fatal'
  | 'note'
  | 'caution'
  | 'command'
  | 'crc'
  | 'term'
  | 'index'
  | 'size'
  | 'kind'
  | 'healthy'
  | 'alarm'
  | 'warning'
  | 'leader'
  | 'key'
  | 'removed'
  | 'added'
  | `term-${0 | 1 | 2 | 3 | 4}`
  | `${'rate' | 'latency'}-${'low' | 'middle' | 'high'}`;

export interface Span {
  readonly text: string;
  readonly style: Style;
}

/** One line of the screen. If it is wider than the screen, it is truncated when drawn. */
export type Line = readonly Span[];

export interface TerminalSize {
  readonly columns: number;
  readonly rows: number;
}

/** The space that a panel takes around its text. */
export const PANEL_FRAME: TerminalSize = { rows: 2, columns: 4 };

const TERMINAL_SIZE_MIN: TerminalSize = { columns: 40, rows: 10 };

export const TOO_SMALL_LINE = line(`Enlarge to ${TERMINAL_SIZE_MIN.columns}x${TERMINAL_SIZE_MIN.rows} or press q.`);

export function isTooSmall({ columns, rows }: TerminalSize): boolean {
  return columns < TERMINAL_SIZE_MIN.columns || rows < TERMINAL_SIZE_MIN.rows;
}

export function span(text: string, style: Style = 'plain'): Span {
  return { text, style };
}

export function line(text: string, style: Style = 'plain'): Line {
  return [span(text, style)];
}

export const EMPTY_LINE: Line = line('');

export function wrapToLines(text: string, columns: number, style: Style = 'plain'): readonly Line[] {
  return wrapParagraph(text, columns).map((piece) => line(piece, style));
}

export function toPlainText(spans: Line): string {
  return spans
    .map(({ text }) => text)
    .join('')
    .trimEnd();
}

export function truncateLine(spans: Line, columns: number): Line {
  if (measureLine(spans) <= columns) return spans;
  const fitting: Span[] = [];
  let remainingColumns = columns - 1;
  for (const { text, style } of spans) {
    const piece = truncateToWidth(text, remainingColumns);
    if (piece !== '') fitting.push(span(piece, style));
    if (piece !== text) break;
    remainingColumns -= measureText(piece);
  }
  return columns <= 0 ? [] : [...fitting, span('…', 'dim')];
}

/** Removes the first `columns` columns of a line, for horizontal scrolling. */
export function dropLeadingColumns(spans: Line, columns: number): Line {
  let remaining = columns;
  return spans.flatMap(({ text, style }) => {
    const dropped = truncateToWidth(text, remaining);
    remaining -= measureText(dropped);
    return dropped === text ? [] : [span(text.slice(dropped.length), style)];
  });
}

/** Distributes spans over lines, separated by `gap`, with as many on each line as fit. */
export function wrapSpans(pieces: readonly Span[], columns: number, gap = '   '): readonly Line[] {
  const lines: Span[][] = [];
  // Starts infinite, so that the first span opens a line.
  let lineWidth = Number.POSITIVE_INFINITY;
  for (const piece of pieces) {
    const pieceWidth = gap.length + measureText(piece.text);
    if (lineWidth + pieceWidth > columns) {
      lines.push([piece]);
      lineWidth = measureText(piece.text);
    } else {
      lines.at(-1)?.push(span(gap), piece);
      lineWidth += pieceWidth;
    }
  }
  return lines;
}

/** Truncates or pads a line to exactly `columns`. */
export function fitLine(spans: Line, columns: number): Line {
  const truncated = truncateLine(spans, columns);
  return [...truncated, span(' '.repeat(Math.max(0, columns - measureLine(truncated))))];
}

export function measureLine(spans: Line): number {
  return spans.reduce((width, { text }) => width + measureText(text), 0);
}
