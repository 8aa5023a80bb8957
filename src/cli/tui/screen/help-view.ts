import type { KeyHelp } from './keys.ts';
import { type Line, span } from './line.ts';
import type { Page } from './page-view.ts';
import type { Size } from './size.ts';
import { wrapWords } from './width.ts';

export function helpPage(keys: readonly KeyHelp[], legend: readonly Line[], { columns }: Size): Page {
  const keysWidth = Math.max(...keys.map(([names]) => names.length)) + 2;
  const lines = keys.flatMap(([names, what]) =>
    wrapWords(what, Math.max(1, columns - keysWidth)).map(
      (piece, i): Line => [span((i === 0 ? names : '').padEnd(keysWidth), 'bold'), span(piece)],
    ),
  );
  return { lines, legend, keys: { scroll: 'j k move', back: 'other keys go back' } };
}
