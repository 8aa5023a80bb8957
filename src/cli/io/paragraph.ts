// Prose, which a terminal gets wrapped at words.

import { type Span, span } from '../tui/screen/line.ts';
import { measureText } from '../tui/screen/text-width.ts';
import { type Block, paint, printToStderr, type Surface } from './output.ts';
import { escapeMultilineIfTty } from './terminal.ts';

/** A span must be raft's own words. */
type Part = string | Span;

/** Longer text is data rather than prose. The limit also bounds the time that `UNBREAKABLE` takes. */
const PROSE_CHARACTERS_MAX = 10_000;

const UNBREAKABLE = new RegExp(
  [
    // A quoted key, value or command, and JSON.
    /"(?:\\.|[^"\\])*"|(?<!\w)'[^']*'(?!\w)|`[^`]*`|\{.*\}|\[[^\]]*\]/,
    // A command that ends the line.
    /(?<=: )raft [a-z].*[^.\n]$/,
    // A later line that is no sentence, such as a node's output or a part of the user's text.
    /(?<=\n)(?:\s.*|.*[^.\n])$/,
    // Indents, and the gaps between columns.
    /^ +| {2,}/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'gm',
);

/** Further lines get the indent of the first. */
export function paragraph(...parts: readonly Part[]): Block {
  const [first = ''] = parts;
  const indent = (typeof first === 'string' ? first : first.text).search(/[^ ]|$/);
  return hanging(indent, ...parts);
}

/** Further lines begin with `margin`, or with so many spaces. */
export function hanging(margin: number | string, ...parts: readonly Part[]): Block {
  const marginText = typeof margin === 'string' ? margin : ' '.repeat(margin);
  return (surface) => {
    const spans = parts
      .map((part) => (typeof part === 'string' ? span(part) : part))
      .map(({ text, style }) => span(escapeMultilineIfTty(text, surface), style));
    const breaks = findLineBreaks(spans.map(({ text }) => text).join(''), marginText.length, surface);
    let [result, start] = ['', 0];
    for (const { text, style } of spans) {
      const wrapped = text.replaceAll(' ', (space, at: number) => (breaks.has(start + at) ? `\n${marginText}` : space));
      result += paint(surface, wrapped, style);
      start += text.length;
    }
    return result;
  };
}

export function warning(message: string): Block {
  return hanging('Warning: '.length, span('Warning:', 'caution'), ` ${message}`);
}

export function errorMessage(message: string): Block {
  return hanging('Error: '.length, span('Error:', 'fatal'), ` ${message}`);
}

export function printWarning(message: string): void {
  printToStderr(warning(message));
}

/** Returns the positions of the spaces that become line breaks. A word that is too long for any line stays whole. */
function findLineBreaks(text: string, marginWidth: number, { columns, phrases }: Surface): ReadonlySet<number> {
  const breaks = new Set<number>();
  if (text.length > PROSE_CHARACTERS_MAX || 2 * text.length <= columns) return breaks;
  const bind = (words: string) => words.replaceAll(' ', '_');
  let bound = text.replaceAll(UNBREAKABLE, bind);
  for (const phrase of phrases)
    for (let at = text.indexOf(phrase); at !== -1; at = text.indexOf(phrase, at + 1))
      bound = bound.slice(0, at) + bind(phrase) + bound.slice(at + phrase.length);
  let column = 0;
  for (const { index, 0: word, 1: gap = '' } of bound.matchAll(/(^|[ \n])[^ \n]*/g)) {
    if (gap === '\n') column = -1;
    const width = gap.length + measureText(word.slice(gap.length));
    const mustBreak = gap === ' ' && word !== gap && column > marginWidth && column + width > columns;
    if (mustBreak) breaks.add(index);
    column = (mustBreak ? marginWidth - 1 : column) + width;
  }
  return breaks;
}
