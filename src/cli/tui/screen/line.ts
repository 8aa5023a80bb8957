import { cutText, textWidth } from './width.ts';

/** The look of a text. Colours never carry information that the text does not have. */
export type Style =
  | 'plain'
  | 'dim'
  | 'bold'
  | 'heading'
  | 'selected'
  | 'match'
  | 'fatal'
  | 'note'
  | 'crc'
  | 'term'
  | 'index'
  | 'size'
  | 'kind'
  | 'healthy'
  | 'removed'
  | 'added';

export interface Span {
  readonly text: string;
  readonly style: Style;
}

/** A line that is wider than the screen is cut when it is drawn. */
export type Line = readonly Span[];

export function span(text: string, style: Style = 'plain'): Span {
  return { text, style };
}

export function line(text: string, style: Style = 'plain'): Line {
  return [span(text, style)];
}

export const EMPTY_LINE: Line = line('');

/** Highlights a span of the selected row. Warnings keep their colour. */
export function selected(part: Span): Span {
  return part.style === 'fatal' || part.style === 'note' ? part : { ...part, style: 'selected' };
}

export function textOfLine(spans: Line): string {
  return spans
    .map(({ text }) => text)
    .join('')
    .trimEnd();
}

/** A line with a text at its right end. If there is not enough room, the left part is cut. */
export function justified(left: Line, right: string, columns: number): Line {
  const room = Math.max(0, columns - right.length - (right === '' ? 0 : 1));
  const cut = cutLine(left, room);
  const gap = ' '.repeat(Math.max(0, columns - right.length - widthOf(cut)));
  return right === '' ? cut : [...cut, span(gap + right, 'dim')];
}

/** Cuts a line, with an ellipsis at the end. */
export function cutLine(spans: Line, columns: number): Line {
  if (widthOf(spans) <= columns) return spans;
  const cut: Span[] = [];
  let room = columns - 1;
  for (const { text, style } of spans) {
    const piece = cutText(text, room);
    if (piece !== '') cut.push(span(piece, style));
    if (piece !== text) break;
    room -= textWidth(piece);
  }
  return columns <= 0 ? [] : [...cut, span('…', 'dim')];
}

/** A line without its first columns. */
export function withoutStart(spans: Line, columns: number): Line {
  let left = columns;
  return spans.flatMap(({ text, style }) => {
    const cut = cutText(text, left);
    left -= textWidth(cut);
    return cut === text ? [] : [span(text.slice(cut.length), style)];
  });
}

/** Puts as many pieces on each line as fit. */
export function wrapPieces(pieces: readonly Span[], columns: number, gap = '   '): readonly Line[] {
  const lines: Span[][] = [];
  let width = Number.POSITIVE_INFINITY;
  for (const piece of pieces) {
    const pieceWidth = gap.length + textWidth(piece.text);
    if (width + pieceWidth > columns) {
      lines.push([piece]);
      width = textWidth(piece.text);
    } else {
      lines.at(-1)?.push(span(gap), piece);
      width += pieceWidth;
    }
  }
  return lines;
}

/** Cuts or pads a line to an exact width. */
export function fittedLine(spans: Line, columns: number): Line {
  const cut = cutLine(spans, columns);
  return [...cut, span(' '.repeat(Math.max(0, columns - widthOf(cut))))];
}

/** Cuts or pads to an exact number of lines, and cuts each to the width. */
export function filled(lines: readonly Line[], count: number, columns: number): readonly Line[] {
  return Array.from({ length: count }, (_, i) => cutLine(lines[i] ?? EMPTY_LINE, columns));
}

function widthOf(spans: Line): number {
  return spans.reduce((width, { text }) => width + textWidth(text), 0);
}
