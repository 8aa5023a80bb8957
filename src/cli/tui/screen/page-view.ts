import { getKeyName, type Key, type KeyHelp } from './keys.ts';
import { type Line, span, type TerminalSize } from './line.ts';
import { wrapParagraph } from './text-width.ts';

/** A text that fills the screen, such as the help. It scrolls if it is too long. */
export interface PageText {
  readonly lines: readonly Line[];
  /** Lines that are always visible below the text. */
  readonly legend: readonly Line[];
  /** Hints for the status line: which keys scroll, and which close the page. */
  readonly keyHints: { readonly scroll: string; readonly back: string };
}

/** Returns the largest scroll position that leaves no blank space below the text. */
export function getPageScrollMax(page: PageText, size: TerminalSize): number {
  return Math.max(0, page.lines.length - measurePage(size).rows);
}

/** Returns the first visible line after a key press, or undefined if the key does not scroll. */
export function scrollPage(page: PageText, size: TerminalSize, top: number, key: Key): number | undefined {
  return scrollBy(key, top, getPageScrollMax(page, size), measurePage(size).rows);
}

/** Like `scrollPage`, for any position from 0 to `topMax` in a view of `height` rows. */
export function scrollBy(key: Key, top: number, topMax: number, height: number): number | undefined {
  const screenful = Math.max(1, height - 1);
  const clamp = (line: number) => Math.max(0, Math.min(line, topMax));
  switch (getKeyName(key)) {
    case 'j':
    case 'down':
      return clamp(top + 1);
    case 'k':
    case 'up':
      return clamp(top - 1);
    case ' ':
    case 'page-down':
      return clamp(top + screenful);
    case 'b':
    case 'page-up':
      return clamp(top - screenful);
    case 'g':
    case 'home':
      return clamp(0);
    case 'G':
    case 'end':
      return clamp(topMax);
    default:
      return undefined;
  }
}

/** Returns the space for the text of a page: the screen without the frame and the status bar. */
export function measurePage({ columns, rows }: TerminalSize): TerminalSize {
  return { columns: Math.max(1, columns - 4), rows: Math.max(1, rows - 3) };
}

/** `columns` is the width of the text, as `measurePage` returns it. */
export function buildHelpPage(keys: readonly KeyHelp[], legend: readonly Line[], { columns }: TerminalSize): PageText {
  const keysWidth = Math.max(...keys.map(([keyNames]) => keyNames.length)) + 2;
  const lines = keys.flatMap(([keyNames, description]) =>
    wrapParagraph(description, Math.max(1, columns - keysWidth)).map(
      (piece, i): Line => [span((i === 0 ? keyNames : '').padEnd(keysWidth), 'bold'), span(piece)],
    ),
  );
  return { lines, legend, keyHints: { scroll: 'j k move', back: 'Esc goes back' } };
}
