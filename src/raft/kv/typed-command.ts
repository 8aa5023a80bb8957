import { areBytesEqual, encodeUtf8 } from '../../lib/bytes.ts';
import { decodeTextFile } from '../../lib/text/saved-text.ts';
import { parseKvCommand } from './kv-command.ts';

/** A command for the key-value store, as a person or another program has written it. */
export type TypedCommand =
  | {
      readonly type: 'command';
      /** The same bytes if nothing had to be corrected. */
      readonly bytes: Uint8Array;
      /** A part of the value that the user may not expect. */
      readonly note?: string;
    }
  | { readonly type: 'blank' }
  | TypedProblem;

export interface TypedProblem {
  readonly type: 'problem';
  /** A clause. */
  readonly message: string;
  readonly suggestions: readonly string[];
}

const QUOTE = /^(put|get|delete) ["'`“”„‘’«]/;
const QUOTED = /^(put|get|delete) (["'])(.*?)\2(?: (["']?)(.*)\4)?$/s;
/** Longer commands are not repeated in a suggestion. */
const EXAMPLE_LENGTH_MAX = 200;

/** A put without quotes around its key, and not in JSON. */
const PLAIN_PUT = /^put (?!["'`])[!-~]+ /;
const PLAIN_HEAD_BYTES = 128;
/** A key in quotes and without blanks. A program that writes such keys also reads them with the quotes. */
const QUOTED_WORD = /^(put|get|delete) (["'`])\S*\2(?:\s|$)/;
const BRACE = 0x7b;
const CARRIAGE_RETURN = 0x0d;

/**
 * Returns the command that the sender probably meant, or why the store would misread it. A node calls this before it logs a
 * command. Commands that the store refuses are not changed, because programs rely on its responses; nor is a CR at the end
 * of a value that was not a line of a text.
 */
export function asMeant(bytes: Uint8Array, isLine: boolean): Uint8Array | TypedProblem {
  if (isPlain(bytes)) return bytes;
  const head = Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(bytes.length, PLAIN_HEAD_BYTES));
  if (QUOTED_WORD.test(head.toString('latin1'))) return bytes;
  const typed = readTyped(bytes);
  if (typed.type === 'command') return !isLine && bytes.at(-1) === CARRIAGE_RETURN ? bytes : typed.bytes;
  return typed.type === 'problem' && parseKvCommand(bytes).ok ? typed : bytes;
}

/** Fast path: whether a command has a usual form, which needs no correction. */
function isPlain(bytes: Uint8Array): boolean {
  if (bytes[0] === BRACE) return true;
  const head = Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(bytes.length, PLAIN_HEAD_BYTES));
  return PLAIN_PUT.test(head.toString('latin1')) && !bytes.includes(CARRIAGE_RETURN);
}

/**
 * Reads a command more leniently than the store, whose rules cannot change without a new level. It removes a byte-order
 * mark, blanks that have no meaning and the CR of a Windows line, and takes tabs between the words. It refuses what the
 * store would misread.
 */
export function readTyped(bytes: Uint8Array): TypedCommand {
  const text = decodeTextFile(bytes);
  if (text === undefined) return problem('it is not UTF-8', ['Convert it: iconv -f LATIN1 -t UTF-8 FILE']);
  const tidy = tidied(text);
  if (tidy === '') return { type: 'blank' };
  if (QUOTE.test(tidy)) return problem('the store takes quotes as a part of the key', [jsonFor(tidy)]);
  if (/^put [^\n]*\r(put|get|delete) /.test(tidy))
    return problem('its lines end with CR alone', ['Save the text with LF or CR LF at the end of lines.']);
  const typed = encodeUtf8(tidy);
  const command = areBytesEqual(typed, bytes) ? bytes : typed;
  const parsed = parseKvCommand(command);
  if (!parsed.ok) return problem(parsed.problem.message, []);
  const value = !tidy.startsWith('{') && parsed.command.op === 'put' ? parsed.command.value : '';
  const note = /^(["']).*\1$/s.test(value)
    ? 'The quotes are part of the value.'
    : /\S[ \t]+$/.test(value)
      ? 'The blanks at the end are part of the value.'
      : value.endsWith('\0')
        ? 'The NUL at the end is part of the value.'
        : undefined;
  return { type: 'command', bytes: command, ...(note === undefined ? {} : { note }) };
}

export const SAVE_AS_UTF8 = 'Save it as UTF-8, or convert it: iconv -f UTF-16 -t UTF-8 FILE';

function tidied(text: string): string {
  // A byte-order mark is a blank for JavaScript.
  const start = withoutReturns(text.trimStart());
  const [head, op, key, separator] = /^(put|get|delete)[^\S\r\n]+(\S+)([^\S\r\n]?)/.exec(start) ?? [];
  if (head === undefined) return start;
  if (op !== 'put') return start.trimEnd();
  const value = start.slice(head.length);
  // A spreadsheet ends a row with a tab for each empty cell.
  return `${op} ${key}${separator === '' ? '' : ' '}${separator === '\t' ? value.replace(/\t+$/, '') : value}`;
}

/** Not a regular expression: on a long value it would try a match at every CR. */
function withoutReturns(text: string): string {
  let end = text.length;
  while (text[end - 1] === '\r') end--;
  return text.slice(0, end);
}

/** The JSON form of a command with quotes, as the user has probably meant it. */
function jsonFor(text: string): string {
  const [, op = 'put', , key = 'my key', , value = op === 'put' ? 'v' : undefined] =
    text.length > EXAMPLE_LENGTH_MAX ? [] : (QUOTED.exec(text) ?? []);
  return `Use JSON: ${JSON.stringify({ op, key, value })}`;
}

function problem(message: string, suggestions: readonly string[]): TypedCommand {
  return { type: 'problem', message, suggestions };
}
