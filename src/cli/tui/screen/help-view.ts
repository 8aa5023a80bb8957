import type { KeyHelp } from './keys.ts';
import { type Line, span } from './line.ts';
import type { Page } from './page-view.ts';
import type { TerminalSize } from './size.ts';
import { wrapParagraph } from './width.ts';

/** Builds a page that lists keys and their descriptions in two columns. */
export function buildHelpPage(
  keys: readonly KeyHelp[],
  legend: readonly Line[],
  { columns }: TerminalSize,
): Page {
  const keysWidth = Math.max(...keys.map(([names]) => names.length)) + 2;
  const lines = keys.flatMap(([names, description]) =>
    wrapParagraph(description, Math.max(1, columns - keysWidth)).map(
      (piece, i): Line => [span((i === 0 ? names : '').padEnd(keysWidth), 'bold'), span(piece)],
    ),
  );
  return { lines, legend, keys: { scroll: 'j k move', back: 'other keys go back' } };
}
