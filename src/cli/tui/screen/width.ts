import { eastAsianWidth } from 'get-east-asian-width';

/** Most text has only characters that are one column wide. */
const PLAIN = /^[\x20-\x7e\u2500-\u259f…]*$/;

/** Combining characters take no column. */
const COMBINING = /^\p{M}$/u;

/** The width of a text in terminal columns. */
export function textWidth(text: string): number {
  if (PLAIN.test(text)) return text.length;
  let width = 0;
  for (const character of text) width += characterWidth(character);
  return width;
}

export function cutText(text: string, columns: number): string {
  const head = text.slice(0, Math.max(0, columns));
  if (PLAIN.test(head)) return head;
  let end = 0;
  let width = 0;
  for (const character of text) {
    width += characterWidth(character);
    if (width > columns) break;
    end += character.length;
  }
  return text.slice(0, end);
}

/** Breaks a text into pieces of a width. There is always at least one. */
export function wrapText(text: string, columns: number): readonly string[] {
  const pieces: string[] = [];
  let rest = text;
  do {
    const piece = cutText(rest, columns);
    // A character that is too wide gets a piece of its own.
    const length = piece.length === 0 ? (Array.from(rest)[0] ?? '').length : piece.length;
    pieces.push(rest.slice(0, length));
    rest = rest.slice(length);
  } while (rest !== '');
  return pieces;
}

/** Breaks a sentence into lines of a width, between words if possible. */
export function wrapWords(text: string, columns: number): readonly string[] {
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const line = lines.at(-1);
    const longer = `${line} ${word}`;
    if (line !== undefined && textWidth(longer) <= columns) lines[lines.length - 1] = longer;
    else lines.push(...wrapText(word, columns));
  }
  return lines;
}

/**
 * Breaks a shell command between its words, with a backslash at the end of each line, so that all lines can be copied
 * together. Nothing is lost with the end of a comment, so that is not broken.
 */
export function wrapCommand(text: string, columns: number): readonly string[] {
  const [command = '', ...comment] = text.split(/(?= {3}# )/);
  if (textWidth(command) <= columns) return [text];
  const lines: string[] = [];
  for (const word of command.match(/ *(?:\\.|'[^']*'|[^ ])+/g) ?? []) {
    const longer = `${lines.at(-1) ?? ''}${word}`;
    if (lines.length > 0 && textWidth(longer) <= columns - 2) lines[lines.length - 1] = longer;
    else lines.push(word);
  }
  return `${lines.join(' \\\n')}${comment.join('')}`.split('\n');
}

function characterWidth(character: string): number {
  const code = character.codePointAt(0) ?? 0;
  if (code < 0x300) return 1;
  if (COMBINING.test(character)) return 0;
  return eastAsianWidth(code);
}
