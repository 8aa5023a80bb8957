import type { Key, NamedKey } from './keys.ts';

type KeyName = NamedKey['type'];

const ESCAPE = '\u001b';

/** One key: an escape sequence, or a character. A terminal sends a sequence at once, so a lone ESC is the key Esc. */
const KEYS = new RegExp(String.raw`${ESCAPE}(?:\[\[?|O)[0-?]*[ -/]*[@-~]|[\s\S]`, 'gu');

/** A sequence after ESC: its first number, then modifiers such as Shift, then its last character. */
const SEQUENCE = /^(?:\[|O)(\d*)(?:;\d+)*([A-Z~])$/;

/** By the last character of the sequence, or by its number if that is `~`. */
const SEQUENCE_NAMES: ReadonlyMap<string, KeyName> = new Map([
  ['A', 'up'],
  ['B', 'down'],
  ['C', 'right'],
  ['D', 'left'],
  ['H', 'home'],
  ['F', 'end'],
  ['1', 'home'],
  ['3', 'delete'],
  ['7', 'home'],
  ['4', 'end'],
  ['8', 'end'],
  ['5', 'page-up'],
  ['6', 'page-down'],
]);

const CHARACTER_NAMES: ReadonlyMap<string, KeyName> = new Map([
  [ESCAPE, 'escape'],
  ['\r', 'enter'],
  ['\n', 'enter'],
  ['\u007f', 'backspace'],
]);

/** Keys with Ctrl do the same as in less. */
const CONTROL_NAMES: ReadonlyMap<string, KeyName> = new Map([
  ['A', 'edit'],
  ['B', 'page-up'],
  ['C', 'interrupt'],
  ['D', 'page-down'],
  ['E', 'down'],
  ['F', 'page-down'],
  ['H', 'backspace'],
  ['K', 'up'],
  ['L', 'redraw'],
  ['N', 'down'],
  ['P', 'up'],
  ['R', 'redraw'],
  ['U', 'page-up'],
  ['V', 'page-down'],
  ['W', 'edit'],
  ['Y', 'up'],
  ['Z', 'suspend'],
]);

/** The keys in what a terminal sent. Keys without a function here, such as F1, are left out. */
export function typedKeys(text: string): readonly Key[] {
  return Array.from(text.matchAll(KEYS), ([typed]) => keyOf(typed)).filter((key) => key !== undefined);
}

function keyOf(typed: string): Key | undefined {
  const [, number = '', last = ''] = SEQUENCE.exec(typed.slice(ESCAPE.length)) ?? [];
  const type = CHARACTER_NAMES.get(typed) ?? SEQUENCE_NAMES.get(last === '~' ? number : last);
  if (type !== undefined) return { type };
  const control = controlLetter(typed);
  const controlled = CONTROL_NAMES.get(control);
  if (controlled !== undefined) return { type: controlled, control };
  return /\p{C}/u.test(typed) ? undefined : { type: 'text', character: typed };
}

/** The letter with which Ctrl makes a control character. */
function controlLetter(typed: string): string {
  return String.fromCharCode(typed.charCodeAt(0) + 0x40);
}
