import { concatBytes, encodeUtf8 } from '../../lib/bytes.ts';
import { FORMAT_1_LEVEL } from '../model/format-1.ts';
import { type ParsedKvCommand, parseKvCommand } from './kv-command.ts';

const CARRIAGE_RETURN = 0x0d;
const LINE_FEED = encodeUtf8('\n');

/**
 * Error messages that were worded differently in data format 1. Sessions store responses, so replaying an old entry
 * must produce the old wording.
 */
const FORMAT_1_MESSAGES: readonly (readonly [now: string, before: string])[] = [
  ['the command begins with { but is not valid JSON', 'the command begins like JSON but is none'],
  [
    'list takes an optional text "prefix", positive integer "limit" and text "after"',
    'list takes a text "prefix", a positive integer "limit" and a text "after", each if wanted',
  ],
  ['a key must have 1 to ', 'a key has 1 to '],
];

/** Parses a logged key-value command by the rules of its entry's feature level, including those of data format 1. */
export function parseKvCommandAtLevel(bytes: Uint8Array, level: number): ParsedKvCommand {
  return level === FORMAT_1_LEVEL ? parseFormat1(bytes) : parseKvCommand(bytes, level);
}

/** Parses a command by the rules of data format 1, in which a lone CR also ended the line. */
function parseFormat1(bytes: Uint8Array): ParsedKvCommand {
  const endsWithReturn = bytes.at(-1) === CARRIAGE_RETURN;
  const parsed = parseKvCommand(endsWithReturn ? concatBytes([bytes, LINE_FEED]) : bytes, FORMAT_1_LEVEL);
  if (parsed.ok) return parsed;
  const { code, message } = parsed.problem;
  const [current, original] = FORMAT_1_MESSAGES.find(([start]) => message.startsWith(start)) ?? ['', ''];
  return { ok: false, problem: { code, message: original + message.slice(current.length) } };
}
