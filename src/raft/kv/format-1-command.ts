import { concatBytes, encodeUtf8 } from '../../lib/bytes.ts';
import { FORMAT_1_LEVEL } from '../model/format-1.ts';
import { type ParsedKvCommand, parseKvCommand } from './kv-command.ts';

const CARRIAGE_RETURN = 0x0d;
const LINE_FEED = encodeUtf8('\n');

/** Messages that have changed since format 1. They are part of the responses that sessions keep. */
const FORMER_MESSAGES: readonly (readonly [now: string, before: string])[] = [
  ['the command begins with { but is not valid JSON', 'the command begins like JSON but is none'],
  [
    'list takes an optional text "prefix", positive integer "limit" and text "after"',
    'list takes a text "prefix", a positive integer "limit" and a text "after", each if wanted',
  ],
  ['a key must have 1 to ', 'a key has 1 to '],
];

/** Parses the key-value command in an entry whose rules have this level. */
export function parseAtLevel(bytes: Uint8Array, level: number): ParsedKvCommand {
  return level === FORMAT_1_LEVEL ? parseFormat1(bytes) : parseKvCommand(bytes, level);
}

/** In format 1, a CR alone also ended the line. */
function parseFormat1(bytes: Uint8Array): ParsedKvCommand {
  const endsWithReturn = bytes.at(-1) === CARRIAGE_RETURN;
  const parsed = parseKvCommand(endsWithReturn ? concatBytes([bytes, LINE_FEED]) : bytes, FORMAT_1_LEVEL);
  if (parsed.ok) return parsed;
  const { code, message } = parsed.problem;
  const [now, before] = FORMER_MESSAGES.find(([start]) => message.startsWith(start)) ?? ['', ''];
  return { ok: false, problem: { code, message: before + message.slice(now.length) } };
}
