import type { Key, NamedKey } from './keys.ts';

type KeyName = NamedKey['type'];

const ESCAPE = '\u001b';

/** Matches one key. A terminal sends an escape sequence in one piece, so a lone ESC is the Esc key. */
const KEY_PATTERN = new RegExp(String.raw`${ESCAPE}(?:\[\[?|O)[0-?]*[ -/]*[@-~]|[\s\S]`, 'gu');

/** Matches the part of a sequence after ESC. Captures its first number and last character, and skips modifiers. */
const SEQUENCE_PATTERN = /^(?:\[|O)(\d*)(?:;\d+)*([A-Z~])$/;

/** Key names by the final character of the sequence, or by its number if that character is `~`. */
const KEYS_BY_SEQUENCE: ReadonlyMap<string, KeyName> = new Map([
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

const KEYS_BY_CHARACTER: ReadonlyMap<string, KeyName> = new Map([
  [ESCAPE, 'escape'],
  ['\r', 'enter'],
  ['\n', 'enter'],
  ['\u007f', 'backspace'],
]);

/** Key names by the letter pressed with Ctrl, as in `less`. An `edit` key has a meaning only in a prompt. */
const KEYS_BY_CTRL_LETTER: ReadonlyMap<string, KeyName> = new Map([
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

/** Parses terminal input into keys. Keys that no view uses, such as F1, are dropped. */
export function parseKeys(text: string): readonly Key[] {
  return Array.from(text.matchAll(KEY_PATTERN), ([input]) => parseKey(input)).filter((key) => key !== undefined);
}

function parseKey(input: string): Key | undefined {
  const [, number = '', finalCharacter = ''] = SEQUENCE_PATTERN.exec(input.slice(ESCAPE.length)) ?? [];
  const type = KEYS_BY_CHARACTER.get(input) ?? KEYS_BY_SEQUENCE.get(finalCharacter === '~' ? number : finalCharacter);
  if (type !== undefined) return { type };
  const ctrlLetter = toControlLetter(input);
  const ctrlKeyName = KEYS_BY_CTRL_LETTER.get(ctrlLetter);
  if (ctrlKeyName !== undefined) return { type: ctrlKeyName, ctrlLetter };
  return /\p{C}/u.test(input) ? undefined : { type: 'text', character: input };
}

/** Maps a control character to the letter that is pressed with Ctrl to type it: 0x03 to `C`. */
function toControlLetter(input: string): string {
  return String.fromCharCode(input.charCodeAt(0) + 0x40);
}
