// Measures, truncates and wraps text by its width in terminal columns.

import { eastAsianWidth } from 'get-east-asian-width';

/** Matches text whose characters are all one column wide: the common case, and a fast path. */
export const SINGLE_WIDTH_TEXT = /^[\x20-\x7e\u2500-\u25a0\u2800-\u28ff…★●○]*$/;

/** A zero-width joiner and the pictograph after it are drawn into the previous cell, like a combining mark. */
const CHARACTER = /\u200D\p{ExtPict}|./gsu;
/** Not spacing marks, such as Devanagari's vowel signs, to which the C library gives a column. */
const COMBINING_MARK = /^[\p{Mn}\p{Me}\u200D]/u;

export function measureText(text: string): number {
  if (SINGLE_WIDTH_TEXT.test(text)) return text.length;
  let width = 0;
  for (const [character] of text.matchAll(CHARACTER)) width += measureCharacter(character);
  return width;
}

/** Unlike `measureText`, it reads only as much of a long text as could fit. */
export function fitsWidth(text: string, columns: number): boolean {
  return truncateToWidth(text, columns).length === text.length;
}

export function truncateToWidth(text: string, columns: number): string {
  const head = text.slice(0, Math.max(0, columns));
  if (SINGLE_WIDTH_TEXT.test(head)) return head;
  let end = 0;
  let width = 0;
  for (const [character] of text.matchAll(CHARACTER)) {
    width += measureCharacter(character);
    if (width > columns) break;
    end += character.length;
  }
  return text.slice(0, end);
}

/** Splits text into pieces of at most `columns`, ignoring word boundaries. Always returns at least one piece. */
export function splitAtWidth(text: string, columns: number): readonly string[] {
  const pieces: string[] = [];
  let rest = text;
  do {
    const piece = truncateToWidth(rest, columns);
    // A character that is wider than `columns` gets a piece of its own.
    const length = piece.length === 0 ? (Array.from(rest)[0] ?? '').length : piece.length;
    pieces.push(rest.slice(0, length));
    rest = rest.slice(length);
  } while (rest !== '');
  return pieces;
}

/** Wraps text to `columns`, breaking between words where possible. */
export function wrapParagraph(text: string, columns: number): readonly string[] {
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const line = lines.at(-1);
    const extendedLine = `${line} ${word}`;
    if (line !== undefined && measureText(extendedLine) <= columns) lines[lines.length - 1] = extendedLine;
    else lines.push(...splitAtWidth(word, columns));
  }
  return lines;
}

/** Wraps a shell command with backslash continuations, so that it still runs when pasted. */
export function wrapShellCommand(command: string, columns: number): readonly string[] {
  if (measureText(command) <= columns) return [command];
  const lines: string[] = [];
  // A word includes its leading spaces, and is not split inside single quotes or at an escaped space.
  for (const word of command.match(/ *(?:\\.|'[^']*'|[^ ])+/g) ?? []) {
    const extendedLine = `${lines.at(-1) ?? ''}${word}`;
    // Leave two columns for the space and the backslash.
    if (lines.length > 0 && measureText(extendedLine) <= columns - 2) lines[lines.length - 1] = extendedLine;
    else lines.push(word);
  }
  return lines.join(' \\\n').split('\n');
}

function measureCharacter(character: string): number {
  const code = character.codePointAt(0) ?? 0;
  // Combining and wide characters start at U+0300.
  if (code < 0x300) return 1;
  if (COMBINING_MARK.test(character)) return 0;
  return eastAsianWidth(code);
}
