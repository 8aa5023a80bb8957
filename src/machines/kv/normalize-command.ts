// Normalizes key-value commands that were typed by hand or exported from other tools, before they enter the log.

import { areBytesEqual, encodeUtf8 } from '../../lib/bytes.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { decodeTextFile, SAVE_AS_UTF8_SUGGESTION } from '../../lib/text/text-encoding.ts';
import { parseKvCommand } from './kv-command.ts';

/** The result of leniently parsing a key-value command from a user or another program. */
export type CommandInput =
  | {
      readonly type: 'command';
      /** The normalized command. It is the input array itself if nothing needed correction. */
      readonly bytes: Uint8Array;
      /** A warning that the value contains something that the user may not have intended, such as quotes. */
      readonly warning?: string;
    }
  | { readonly type: 'blank' }
  | CommandInputProblem;

export interface CommandInputProblem {
  readonly type: 'problem';
  /** What is wrong with the command, as a clause. */
  readonly message: string;
  readonly suggestions: readonly string[];
}

const QUOTED_KEY_PATTERN = /^(put|get|delete) ["'`“”„‘’«]/;
const QUOTED_COMMAND_PATTERN = /^(put|get|delete) (["'])(.*?)\2(?: (["']?)(.*)\4)?$/s;
/** Longer commands are not repeated in a suggestion. */
const SUGGESTED_COMMAND_LENGTH_MAX = 200;

/** Matches `put KEY ` if the key is printable ASCII and not quoted. */
const PLAIN_PUT_PATTERN = /^put (?!["'`])[!-~]+ /;
const EXAMINED_PREFIX_BYTES = 128;
/** Matches a quoted key without spaces. It stays unchanged: a program that writes it also reads it with quotes. */
const QUOTED_WORD_KEY_PATTERN = /^(put|get|delete) (["'`])\S*\2(?:\s|$)/;
const LATER_COMMAND_PATTERN = /\n[ \t]*(?:(?:put|get|delete)[ \t]+\S|\{ *"op" *:)/;
const OPENING_BRACE = 0x7b;
const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;

/**
 * Returns the command that the sender probably meant, or a problem if the store would accept but misread it. A command
 * that is invalid even after correction is returned unchanged, because programs rely on the store's error response.
 * A trailing CR is removed only if `isLine` marks the command as a line of text.
 */
export function normalizeCommand(bytes: Uint8Array, isLine: boolean): Uint8Array | CommandInputProblem {
  if (needsNoCorrection(bytes)) return bytes;
  const prefix = Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(bytes.length, EXAMINED_PREFIX_BYTES));
  if (QUOTED_WORD_KEY_PATTERN.test(prefix.toString('latin1'))) return findSeveralCommands(bytes) ?? bytes;
  const input = parseCommandInput(bytes);
  if (input.type === 'command') return !isLine && bytes.at(-1) === CARRIAGE_RETURN ? bytes : input.bytes;
  return input.type === 'problem' && parseKvCommand(bytes).ok ? input : bytes;
}

/** Finds a later line that is a command, unless the text is one JSON document. A put would store it in its value. */
function findSeveralCommands(bytes: Uint8Array): CommandInputProblem | undefined {
  const text = bytes.includes(LINE_FEED) ? decodeTextFile(bytes)?.trim() : undefined;
  if (text === undefined || !LATER_COMMAND_PATTERN.test(text) || /^\{(?!.*\}\s*\n)/.test(text)) return undefined;
  return toInputProblem('its lines look like several commands', [
    `To send one per line, use POST /raft/commands, or: ${suggest('command', ['-'])} < FILE`,
    `To store such lines as a value, use JSON, PUT /kv/KEY, or: ${suggest('kv put', ['KEY', '-'])} < FILE`,
  ]);
}

/** A fast path for the common forms. */
function needsNoCorrection(bytes: Uint8Array): boolean {
  if (bytes[0] === OPENING_BRACE) return true;
  const prefix = Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(bytes.length, EXAMINED_PREFIX_BYTES));
  const isPlainPut = PLAIN_PUT_PATTERN.test(prefix.toString('latin1'));
  return isPlainPut && !bytes.includes(CARRIAGE_RETURN) && findSeveralCommands(bytes) === undefined;
}

/**
 * Parses a command more leniently than the store does. The store's own parser can never change, because it also
 * replays old entries. Removes a byte-order mark, insignificant whitespace and the CR of a Windows line ending, and
 * accepts tabs between words. Rejects what the store would misread.
 */
export function parseCommandInput(bytes: Uint8Array): CommandInput {
  const text = decodeTextFile(bytes);
  if (text === undefined) return toInputProblem('it is not UTF-8', [SAVE_AS_UTF8_SUGGESTION]);
  const normalized = normalizeWhitespace(text);
  if (normalized === '') return { type: 'blank' };
  const several = findSeveralCommands(bytes);
  if (several !== undefined) return several;
  if (QUOTED_KEY_PATTERN.test(normalized))
    return toInputProblem('the quotes would become part of the key', [suggestJsonForm(normalized)]);
  if (/^put [^\n]*\r(put|get|delete) /.test(normalized))
    return toInputProblem('its lines end with CR alone', ['Save the text with LF or CR LF at the end of lines.']);
  const normalizedBytes = encodeUtf8(normalized);
  const command = areBytesEqual(normalizedBytes, bytes) ? bytes : normalizedBytes;
  const parsed = parseKvCommand(command);
  if (!parsed.ok) return toInputProblem(parsed.problem.message, []);
  const textPutValue = !normalized.startsWith('{') && parsed.command.op === 'put' ? parsed.command.value : '';
  const warning = /^(["']).*\1$/s.test(textPutValue)
    ? 'The quotes are part of the value.'
    : /\S[ \t]+$/.test(textPutValue)
      ? 'The blanks at the end are part of the value.'
      : textPutValue.endsWith('\0')
        ? 'The NUL at the end is part of the value.'
        : undefined;
  return { type: 'command', bytes: command, ...(warning === undefined ? {} : { warning }) };
}

function normalizeWhitespace(text: string): string {
  // `trimStart` also removes a byte-order mark, which JavaScript treats as whitespace.
  const trimmed = stripTrailing(text.trimStart(), '\r');
  const [opAndKey, op, key, separator] = /^(put|get|delete)[^\S\r\n]+(\S+)([^\S\r\n]?)/.exec(trimmed) ?? [];
  if (opAndKey === undefined) return trimmed;
  if (op !== 'put') return trimmed.trimEnd();
  const value = trimmed.slice(opAndKey.length);
  // A spreadsheet ends a row with a tab for each empty cell.
  return `${op} ${key}${separator === '' ? '' : ' '}${separator === '\t' ? stripTrailing(value, '\t') : value}`;
}

/** Uses a loop, because a regular expression would be slow: it would try to match at every position of a long run. */
function stripTrailing(text: string, character: string): string {
  let end = text.length;
  while (text[end - 1] === character) end--;
  return text.slice(0, end);
}

/** Suggests the JSON command that the user probably meant by a command with quotes. */
function suggestJsonForm(text: string): string {
  const [, op = 'put', , key = 'my key', , value = op === 'put' ? 'v' : undefined] =
    text.length > SUGGESTED_COMMAND_LENGTH_MAX ? [] : (QUOTED_COMMAND_PATTERN.exec(text) ?? []);
  return `Use JSON: ${JSON.stringify({ op, key, value })}`;
}

function toInputProblem(message: string, suggestions: readonly string[]): CommandInputProblem {
  return { type: 'problem', message, suggestions };
}
