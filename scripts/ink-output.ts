// Replaces Ink's `Output`, the grid of cells that a frame is drawn into, in the bundle and in the tests. The original
// creates an object and a list of styles for each cell. This one supports only what the views use: no clipping, and
// properly nested styles.

import { measureText, SINGLE_WIDTH_TEXT } from '../src/cli/tui/screen/text-width.ts';

const CSI = '\u001b[';
const STYLE_SEQUENCE = new RegExp(`(${CSI.replace('[', '\\[')}[\\d;]*m)`);
const STYLE_ENDS = new Set([22, 27, 39, 49].map((code) => `${CSI}${code}m`));

/** Fills the second cell of a wide character. */
const CONTINUATION = '';

interface Row {
  readonly characters: string[];
  /** For each cell, the escape sequences that turn its style on. */
  readonly styles: string[];
}

type Transformer = (line: string, index: number) => string;

// biome-ignore lint/style/noDefaultExport: Ink imports its grid as a default export.
export default class Output {
  readonly #rows: readonly Row[];

  constructor({ width, height }: { readonly width: number; readonly height: number }) {
    this.#rows = Array.from({ length: height }, () => ({
      characters: new Array(width).fill(' '),
      styles: new Array(width).fill(''),
    }));
  }

  write(x: number, y: number, text: string, { transformers }: { readonly transformers: readonly Transformer[] }): void {
    text.split('\n').forEach((original, i) => {
      const row = this.#rows[y + i];
      const line = transformers.reduce((each, transform) => transform(each, i), original);
      if (row !== undefined && line !== '') writeLine(row, x, line);
    });
  }

  get(): { readonly output: string; readonly height: number } {
    return { output: this.#rows.map(formatRow).join('\n'), height: this.#rows.length };
  }
}

function writeLine({ characters, styles }: Row, from: number, line: string): void {
  // Covering half of a wide character removes the other half too.
  if (characters[from] === CONTINUATION) characters[from - 1] = ' ';
  const openStyles: string[] = [];
  let x = from;
  for (const piece of line.split(STYLE_SEQUENCE)) {
    if (STYLE_ENDS.has(piece)) openStyles.pop();
    else if (piece.startsWith(CSI)) openStyles.push(piece);
    else {
      const { marks, cells } = splitIntoCells(piece);
      if (x > 0) characters[x - (characters[x - 1] === CONTINUATION ? 2 : 1)] += marks;
      characters.splice(x, cells.length, ...cells);
      styles.fill(openStyles.join(''), x, x + cells.length);
      x += cells.length;
    }
  }
  if (characters[x] === CONTINUATION) characters[x] = ' ';
}

/** `marks` are the combining marks that the text starts with. They belong to the previous cell. */
function splitIntoCells(text: string): { readonly marks: string; readonly cells: readonly string[] } {
  if (SINGLE_WIDTH_TEXT.test(text)) return { marks: '', cells: text.split('') };
  const characters = text.match(/\P{M}(?:\p{M}|\u200D\p{ExtPict}?)*/gu) ?? [];
  const cells = characters.flatMap((each) => (measureText(each) === 2 ? [each, CONTINUATION] : [each]));
  return { marks: /^\p{M}*/u.exec(text)?.[0] ?? '', cells };
}

function formatRow({ characters, styles }: Row): string {
  let text = '';
  for (let from = 0, to = 1; from < styles.length; from = to++) {
    const style = styles[from];
    while (styles[to] === style) to++;
    const run = characters.slice(from, to).join('');
    text += style === '' ? run : `${style}${run}${CSI}0m`;
  }
  return text.trimEnd();
}
