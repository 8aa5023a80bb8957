import type { Line, Style } from './line.ts';

/** What turns a property of text on, and what turns it off: parameters of the escape sequence SGR. */
type Code = readonly [on: string, off: string];

const BOLD: Code = ['1', '22'];
const UNDERLINE: Code = ['4', '24'];
const INVERSE: Code = ['7', '27'];

/**
 * Colours from the fixed part of the 256. The first 16 are different in each terminal, and most of them are legible
 * either on black or on white. These are halfway between, so that nothing must find out which background there is.
 */
const GREY = ink(243);
const RED = ink(196);
const ORANGE = ink(166);
const GREEN = ink(28);
const CYAN = ink(30);
const BLUE = ink(63);
const MAGENTA = ink(163);

export const LOOKS: Readonly<Record<Style, readonly Code[]>> = {
  plain: [],
  dim: [GREY],
  bold: [BOLD],
  heading: [BOLD, UNDERLINE],
  selected: [INVERSE],
  // Black on yellow, also in the selected row.
  match: [ink(232), ['48;5;178', '49']],
  fatal: [BOLD, RED],
  note: [ORANGE],
  crc: [MAGENTA],
  term: [CYAN],
  index: [GREEN],
  size: [ORANGE],
  kind: [BLUE],
  healthy: [BOLD, GREEN],
  removed: [RED],
  added: [GREEN],
};

/** The line with escape sequences for its looks. */
export function styledLine(line: Line): string {
  return line.map(({ text, style }) => (text === '' ? '' : styled(text, LOOKS[style]))).join('');
}

function styled(text: string, codes: readonly Code[]): string {
  return codes.reduce((inner, [on, off]) => `\u001b[${on}m${inner}\u001b[${off}m`, text);
}

function ink(colour: number): Code {
  return [`38;5;${colour}`, '39'];
}
