import type { RaftClient } from '../../client/client-types.ts';
import { listKvItems } from '../../client/kv-list.ts';
import { createNotKvStoreError, parseKvResponse, throwIfNodesLackLevel } from '../../client/kv-response.ts';
import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { createUsageError } from '../../lib/errors.ts';
import { findNonUtf8Line } from '../../lib/text/error-place.ts';
import { joinWithAnd, pluralize } from '../../lib/text/pluralize.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { getEncoding, SAVE_AS_UTF8_SUGGESTION } from '../../lib/text/text-encoding.ts';
import { encodeKvRequest, type KvRequest, type KvResponse } from '../../machines/kv/protocol.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import type { Consistency } from '../../raft/service.ts';
import { requiredArgument } from '../flags/arguments.ts';
import { parseWholeNumber, STDIO_PATH } from '../flags/parse-values.ts';
import { readStandardInput } from '../io/standard-input.ts';
import { warnOfStarPrefix } from './star-prefix.ts';

const HINT_TIMEOUT_MS = 2_000;
const NAMED_KEYS_MAX = 10;

export const keyArgument = requiredArgument('The key.');

/** Sends a key-value command. Throws `machine-error` if the state machine refuses it. */
export async function sendKvCommand<Command extends KvRequest>(
  client: RaftClient,
  command: Command,
): Promise<{ readonly response: KvResponse<Command['op']>; readonly index: number }> {
  const request = encodeKvRequest(command);
  const { index, response: responseBytes } = await client.command(request, { machine: 'kv' });
  throwIfNodesLackLevel(request, tryParseJsonBytes(responseBytes));
  return { response: parseKvResponse(responseBytes) as KvResponse<Command['op']>, index };
}

/** Runs a read-only query on the key-value store. Unlike `sendKvCommand`, it appends no log entry. */
export async function queryKv<Query extends KvRequest>(
  client: Pick<RaftClient, 'query'>,
  query: Query,
  consistency: Consistency,
): Promise<KvResponse<Query['op']>> {
  const responseBytes = await client.query(encodeKvRequest(query), { consistency, machine: 'kv' });
  return parseKvResponse(responseBytes) as KvResponse<Query['op']>;
}

export function parseAmount(text: string): number {
  return parseWholeNumber(text, { min: Number.MIN_SAFE_INTEGER, max: Number.MAX_SAFE_INTEGER });
}

/** Says which keys an import or a restore has left out, and why. Empty without keys. */
export function describeSkippedKeys(keys: readonly string[], reason: 'lease' | 'TTL' | 'expired'): readonly string[] {
  if (keys.length === 0) return [];
  const names = keys.slice(0, NAMED_KEYS_MAX).map((key) => escapeControlCharacters(JSON.stringify(key)));
  if (keys.length > NAMED_KEYS_MAX) names.push(`${keys.length - NAMED_KEYS_MAX} more`);
  const kind =
    reason === 'expired' ? pluralize(keys.length, 'expired key') : `${pluralize(keys.length, 'key')} with a ${reason}`;
  return [`Skipped ${kind}: ${joinWithAnd(names)}.`];
}

/** Only for hints: false if the listing is refused, fails or is slow. */
export async function isPrefixOfOtherKeys(client: RaftClient, prefix: string): Promise<boolean> {
  const items = listKvItems(client, { prefix, limit: 1, timeoutMs: HINT_TIMEOUT_MS });
  const first = await items.next().catch(() => undefined);
  return first?.done === false && first.value.key !== prefix;
}

/** Warns if `prefix` ends in a star and has no keys, but has some without it. */
export function checkStarPrefix(client: RaftClient, prefix: string): Promise<void> {
  const hasKeys = async (prefix: string) =>
    !(await listKvItems(client, { prefix, limit: 1, timeoutMs: HINT_TIMEOUT_MS }).next()).done;
  // A hint must not fail its command.
  return warnOfStarPrefix(prefix, async (meant) => !(await hasKeys(prefix)) && hasKeys(meant)).catch(() => {});
}

export async function readValueArgument(argument: string): Promise<string> {
  if (argument !== STDIO_PATH) return argument;
  const bytes = await readStandardInput();
  // More often than not, the command before the pipe has failed.
  if (bytes.length === 0)
    throw createUsageError('Standard input is empty. Nothing was written.', [
      "For an empty value, pass '' instead of -.",
    ]);
  const text = tryDecodeUtf8(bytes);
  if (text !== undefined) return text;
  if (getEncoding(bytes) !== 'utf-8') throw createUsageError('Standard input is UTF-16.', [SAVE_AS_UTF8_SUGGESTION]);
  throw createUsageError(
    `Standard input is not UTF-8 at line ${findNonUtf8Line(bytes)}. The key-value store holds text only.`,
    ['Convert the text (iconv -f LATIN1 -t UTF-8), or encode binary data (base64).'],
  );
}

export function requireStringField(response: unknown, name: string): string {
  const value = getField(response, name);
  if (typeof value !== 'string') throw createNotKvStoreError();
  return value;
}

export function requireNumberField(response: unknown, name: string): number {
  const value = getField(response, name);
  if (typeof value !== 'number') throw createNotKvStoreError();
  return value;
}
