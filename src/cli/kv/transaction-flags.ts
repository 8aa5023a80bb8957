// Parses the flags and the JSON input of `raft kv txn`.

import * as Flags from '@oclif/core/flags';
import { createUsageError, type RaftError } from '../../lib/errors.ts';
import { isRecord, type JsonObject, tryParseJson } from '../../lib/json.ts';
import { INDEX_MAX } from '../../lib/limits.ts';
import { describeInvalidJson } from '../../lib/text/error-place.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { decodeTextFile } from '../../lib/text/text-encoding.ts';
import { normalizeLifetime } from '../../machines/kv/key-lifetime.ts';
import { parseTxn } from '../../machines/kv/txn-command.ts';
import { LEVEL_MAX } from '../../raft/model/level.ts';
import type { Condition, Transaction, Write } from '../../raft/model/transaction.ts';
import { parseWholeNumber } from '../flags/parse-values.ts';
import { peekAtInput } from '../io/standard-input.ts';
import { parseAmount } from './kv.ts';

function createRepeatableFlag<T extends Condition | Write>(
  helpValue: string,
  description: string,
  parse: (text: string) => T,
) {
  const flag = Flags.custom<T>({ multiple: true, multipleNonGreedy: true, parse: async (text) => parse(text) });
  return flag({ helpValue, description });
}

export const transactionFlags = {
  if: createRepeatableFlag('KEY=VALUE', 'The key must have this value.', parseKeyValue),
  'if-index': createRepeatableFlag('KEY=INDEX', 'The key must have been last written at this index.', (text) => {
    const [key, index] = parseNameAndNumber(text);
    return { key, index };
  }),
  'if-exists': createRepeatableFlag('KEY', 'The key must exist.', (key) => ({ key, exists: true })),
  'if-absent': createRepeatableFlag('KEY', 'The key must not exist.', (key) => ({ key, exists: false })),
  'if-lock': createRepeatableFlag('NAME=TOKEN', 'The lock must still be held with this fencing token.', (text) => {
    const [lock, token] = parseNameAndNumber(text);
    return { lock, token };
  }),
  put: createRepeatableFlag('KEY=VALUE', 'Set this key.', (text) => ({ op: 'put', ...parseKeyValue(text) })),
  delete: createRepeatableFlag('KEY', 'Delete this key.', (key) => ({ op: 'delete', key })),
  increment: createRepeatableFlag('KEY=N', 'Add to the integer in this key.', (text) => {
    const { key, value } = parseKeyValue(text, text.lastIndexOf('='));
    return { op: 'increment', key, by: parseAmount(value) };
  }),
  touch: createRepeatableFlag('KEY', 'Give this key the TTL of --ttl, if it exists.', (key) => ({ op: 'touch', key })),
  'delete-prefix': createRepeatableFlag('PREFIX', 'Delete the keys with this prefix.', (prefix) => ({
    op: 'deletePrefix',
    prefix,
  })),
};

export function parseTransactionInput(bytes: Uint8Array): Transaction {
  const json = tryParseJson(decodeTextFile(bytes)?.trim());
  if (json === undefined) throw createInvalidTransactionError(describeInvalidJson(bytes));
  if (!isRecord(json)) throw createInvalidTransactionError('it is not a JSON object');
  const parsed = parseTxn(normalizeLifetime(json, LEVEL_MAX));
  if (parsed.ok) return parsed.command;
  const { message } = parsed.problem;
  throw createInvalidTransactionError(`${locateProblem(json, message)}${message}`);
}

/** Names the condition or change that causes `message`. The parser does not, as its messages are replicated responses. */
function locateProblem(json: JsonObject, message: string): string {
  for (const noun of ['condition', 'change']) {
    const items = json[`${noun}s`];
    if (!Array.isArray(items)) continue;
    const index = items.findIndex((item) => {
      const parsed = parseTxn({ changes: [], [`${noun}s`]: [item] });
      return !parsed.ok && parsed.problem.message === message;
    });
    if (index >= 0) return `${noun} ${index + 1} of ${items.length}: `;
  }
  return '';
}

function createInvalidTransactionError(problem: string): RaftError {
  return createUsageError(`Invalid transaction: ${problem}.`, [
    'For example: {"conditions":[{"key":"a","value":"1"}],"changes":[{"op":"put","key":"a","value":"2"}]}',
  ]);
}

/** Matches the start of a transaction in JSON (even an invalid one), or in the syntax of `etcdctl txn`. */
const TRANSACTION_START_PATTERN = /^\s*(\{.*"(changes|conditions)"\s*:|[a-z]+\(".*?"\) *[=<>!])|^\r?\n(put|del) /s;

/** Throws `usage` if standard input contains a transaction that would be ignored, because the user omitted `-`. */
export function throwIfStdinHasTransaction(): void {
  if (!TRANSACTION_START_PATTERN.test(peekAtInput())) return;
  throw createUsageError('To use the transaction on standard input, add "-". Nothing was changed.', [
    suggest('kv txn', ['-'], 'reads a transaction in JSON, and adds the flags to it'),
  ]);
}

function parseKeyValue(
  text: string,
  separatorIndex = text.indexOf('='),
): { readonly key: string; readonly value: string } {
  if (separatorIndex < 1) throw createUsageError(`Expected a name, "=" and a value, not "${text}".`);
  return { key: text.slice(0, separatorIndex), value: text.slice(separatorIndex + 1) };
}

function parseNameAndNumber(text: string): readonly [name: string, number: number] {
  const { key, value } = parseKeyValue(text, text.lastIndexOf('='));
  return [key, parseWholeNumber(value, { min: 1, max: INDEX_MAX })];
}

/** Warns of a condition that reads like a comparison: `a!=5` is split at its `=`, like any other. */
export function describeComparison(condition: Condition): string | undefined {
  if (!('key' in condition)) return undefined;
  const value = 'value' in condition ? condition.value : undefined;
  if (!/[!<>]\s*$/.test(condition.key) && !value?.startsWith('=')) return undefined;
  const operand = value === undefined ? '' : ` has the value ${JSON.stringify(value)}`;
  return `This tests ${operand && 'whether '}the key ${JSON.stringify(condition.key)}${operand}. Conditions test only for equality.`;
}
