import type { Line, Style } from './line.ts';

/** The parameters of the ANSI escape sequence (SGR, Select Graphic Rendition) that turn a text attribute on and off. */
type SgrCode = readonly [on: string, off: string];

const BOLD: SgrCode = ['1', '22'];
const INVERSE: SgrCode = ['7', '27'];

/**
 * Colours from the fixed part of the 256-colour palette, because colours 0 to 15 vary between terminals. Medium
 * brightness keeps them legible on both black and white, so the background need not be detected.
 */
const GREY = createForegroundCode(244);
const RED = createForegroundCode(196);
const ORANGE = createForegroundCode(166);
const GREEN = createForegroundCode(28);
const CYAN = createForegroundCode(30);
const BLUE = createForegroundCode(63);
const MAGENTA = createForegroundCode(163);

export const STYLE_CODES: Readonly<Record<Style, readonly SgrCode[]>> = {
  plain: [],
  dim: [GREY],
  bold: [BOLD],
  selected: [INVERSE],
  // Black on yellow, even in the selected row.
  match: [createForegroundCode(232), ['48;5;178', '49']],
  fatal: [BOLD, RED],
  note: [ORANGE],
  crc: [MAGENTA],
  term: [CYAN],
  index: [GREEN],
  size: [ORANGE],
  kind: [BLUE],
  healthy: [BOLD, GREEN],
  // Badges: white on red, black on orange, and white on blue.
  alarm: [BOLD, createForegroundCode(231), ['48;5;160', '49']],
  warning: [BOLD, createForegroundCode(232), ['48;5;208', '49']],
  leader: [BOLD, createForegroundCode(231), ['48;5;62', '49']],
  key: [BOLD, BLUE],
  removed: [RED],
  added: [GREEN],
  'rate-low': [BOLD, createForegroundCode(33)],
  'rate-middle': [BOLD, createForegroundCode(31)],
  'rate-high': [BOLD, createForegroundCode(29)],
  'latency-low': [BOLD, createForegroundCode(99)],
  'latency-middle': [BOLD, createForegroundCode(134)],
  'latency-high': [BOLD, createForegroundCode(168)],
};

/** The colours of `dim`, `note` and `fatal`, as Ink names them. */
export const BORDER_COLOURS = { dim: 'ansi256(244)', note: 'ansi256(166)', fatal: 'ansi256(196)' } as const;

export function toAnsiText(line: Line): string {
  return line.map(({ text, style }) => (text === '' ? '' : applyCodes(text, STYLE_CODES[style]))).join('');
}

function applyCodes(text: string, codes: readonly SgrCode[]): string {
  return codes.reduce((inner, [on, off]) => `\u001b[${on}m${inner}\u001b[${off}m`, text);
}

function createForegroundCode(colour: number): SgrCode {
  return [`38;5;${colour}`, '39'];
}
