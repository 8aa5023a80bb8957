// Parses key-value commands that were logged in data format 1. Replaying them must give the same results as it did
// originally. Their entries have the feature level `FORMAT_1_LEVEL`.

import { concatBytes, encodeUtf8 } from '../../lib/bytes.ts';
import { toFormat1Message } from '../../lib/text/legacy-messages.ts';
import { FORMAT_1_LEVEL } from '../../raft/model/format-1.ts';
import { type ParsedKvCommand, parseKvCommand } from './kv-command.ts';

const CARRIAGE_RETURN = 0x0d;
const LINE_FEED = encodeUtf8('\n');

/** Parses a logged key-value command by the rules of its entry's feature level, which may be `FORMAT_1_LEVEL`. */
export function parseKvCommandAtLevel(bytes: Uint8Array, level: number): ParsedKvCommand {
  return level === FORMAT_1_LEVEL ? parseFormat1(bytes) : parseKvCommand(bytes, level);
}

/** Parses a command by the rules of data format 1, in which a lone CR also ended the line. */
function parseFormat1(bytes: Uint8Array): ParsedKvCommand {
  const endsWithCarriageReturn = bytes.at(-1) === CARRIAGE_RETURN;
  const parsed = parseKvCommand(endsWithCarriageReturn ? concatBytes([bytes, LINE_FEED]) : bytes, FORMAT_1_LEVEL);
  if (parsed.ok) return parsed;
  const { code, message } = parsed.problem;
  return { ok: false, problem: { code, message: toFormat1Message(message) } };
}
