import { createInterface, emitKeypressEvents, type Key as Keypress } from 'node:readline';
import { PassThrough } from 'node:stream';
import type { Key, NamedKey } from './keys.ts';

type KeyName = NamedKey['type'];

const ESCAPE = '\u001b';

/** An ESC is the Esc key unless the rest of a sequence follows within this time. The value is Vim's. */
const ESCAPE_TIMEOUT_MS = 100;

/** After this much silence, the end of a paste counts as lost. */
const PASTE_TIMEOUT_MS = 3_000;

const SEQUENCE_BODY = String.raw`(\[\[?[0-?]*|O[\d;]*)`;
const SEQUENCE = new RegExp(`${ESCAPE}${SEQUENCE_BODY}[$@-~]?`, 'g');
const UNFINISHED_SEQUENCE = new RegExp(`${ESCAPE}${SEQUENCE_BODY}?$`);
/** With any other sequence, readline swallows the next key, or takes the tail for keys. */
const READLINE_SEQUENCE = /^.(\[\[?(\d{1,3}(;\d)?)?|O\d?)[A-Za-z~^$]$/;

/** A paste can only go into a one-line prompt, so the rest of a longer one is dropped. */
const PASTE_LENGTH_MAX = 1_000;

const KEYS_BY_READLINE_NAME: ReadonlyMap<string, KeyName> = new Map([
  ...(['up', 'down', 'left', 'right', 'home', 'end', 'delete'] as const).map((name) => [name, name] as const),
  ['pageup', 'page-up'],
  ['pagedown', 'page-down'],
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

/** Returns a function to call with each read from the terminal. Keys that no view uses, such as F1, are dropped. */
export function createKeyDecoder(onKey: (key: Key) => void): (bytes: Buffer) => void {
  const input = new PassThrough();
  let pastedText: string | undefined;
  let isBurst = false;
  let unfinished = '';
  let silenceTimer: NodeJS.Timeout | undefined;
  const endPaste = () => {
    onKey({ type: 'paste', text: pastedText?.match(/\P{C}+/gu)?.join(' ') ?? '' });
    pastedText = undefined;
  };
  const onSilence = () => {
    if (pastedText !== undefined) endPaste();
    else if (unfinished === ESCAPE) onKey({ type: 'escape' });
    unfinished = '';
  };
  emitKeypressEvents(input, createInterface({ input: new PassThrough(), escapeCodeTimeout: ESCAPE_TIMEOUT_MS }));
  input.on('keypress', (character: string | undefined, keypress: Keypress) => {
    if (keypress.name === 'paste-start') {
      pastedText ??= '';
    } else if (pastedText === undefined || (character === '\u0003' && !isBurst)) {
      // A typed Ctrl-C works even if the end of a paste was lost.
      for (const key of toKeys(keypress)) onKey(key.type === 'text' ? { ...key, mayBePasted: isBurst } : key);
    } else if (keypress.name === 'paste-end') {
      endPaste();
    } else if (pastedText.length < PASTE_LENGTH_MAX) {
      pastedText += character ?? '';
    }
  });
  return (bytes) => {
    isBurst = bytes.length > 1;
    // Latin-1 keeps the bytes of a character that is split between reads.
    const text = unfinished + bytes.toString('latin1');
    unfinished = UNFINISHED_SEQUENCE.exec(text)?.[0] ?? '';
    const readable = text
      .slice(0, text.length - unfinished.length)
      .replace(SEQUENCE, (sequence) => (READLINE_SEQUENCE.test(sequence) ? sequence : ''));
    input.emit('data', Buffer.from(readable, 'latin1'));
    clearTimeout(silenceTimer);
    silenceTimer = setTimeout(onSilence, pastedText === undefined ? ESCAPE_TIMEOUT_MS : PASTE_TIMEOUT_MS).unref();
  };
}

/** readline takes Esc and the next key for that key with Alt. No view uses Alt, so they count as two keys. */
function toKeys({ name = '', sequence = '', code }: Keypress & { readonly code?: string }): readonly Key[] {
  if (code === undefined) return Array.from(sequence).flatMap((character) => parseCharacter(character) ?? []);
  const types = [sequence[1] === ESCAPE ? 'escape' : undefined, KEYS_BY_READLINE_NAME.get(name)] as const;
  return types.flatMap((type) => (type === undefined ? [] : { type }));
}

function parseCharacter(input: string): Key | undefined {
  const type = KEYS_BY_CHARACTER.get(input);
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
