import { assertNever } from '../../../lib/assert.ts';
import { tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { SEARCH_TEXT_CHARACTERS_MAX } from '../../../lib/limits.ts';
import { formatUtcTime } from '../../../lib/sys/format-time.ts';
import { pluralize, pluralizeNoun } from '../../../lib/text/pluralize.ts';
import { quoteValue } from '../../../lib/text/quote.ts';
import type { KvCommand } from '../../../machines/kv/protocol.ts';
import type { Configuration, Member } from '../../../raft/model/configuration.ts';
import { parseReservationName } from '../../../raft/model/lock.ts';
import { describeCondition, type KeyLifetime, type Transaction, type Write } from '../../../raft/model/transaction.ts';
import { parseKvPayload } from './expression/entry-values.ts';
import type { AnyPayload } from './payload.ts';
import { getLossyPayloadText } from './payload-text.ts';
import { formatCommandPreview, formatTextPreview } from './preview.ts';

/** Formats a command or a level as one line; empty for other entries. Control characters are replaced by dots. */
export function formatEntrySummary(payload: AnyPayload, charactersMax: number, formatId = (id: string) => id): string {
  if (payload.kind === 'level') return formatTextPreview(formatLevel(payload), charactersMax);
  const command = parseKvPayload(payload);
  if (command !== null) return formatTextPreview(formatKvCommand(command, formatId), charactersMax);
  return 'command' in payload ? formatCommandPreview(payload.command, charactersMax) : '';
}

/** Lists the texts of an entry that `--grep` and searches look in. A match cannot span two of them. */
export function listSearchableTexts(payload: AnyPayload): readonly string[] {
  return [getLossyPayloadText(payload), ...listSummaryTexts(payload)];
}

/** Omits the kind names `command` and `session`, because they would match nearly every entry. */
function listSummaryTexts(payload: AnyPayload): readonly string[] {
  switch (payload.kind) {
    case 'noop':
      return [payload.kind, 'no-op'];
    case 'unknown':
      return [payload.kind];
    case 'level':
      return [formatLevel(payload)];
    case 'foreign':
      if (payload.nomad !== undefined) return [payload.description];
      return payload.shownKind === 'command' ? [] : [payload.shownKind];
    case 'configuration':
      return [payload.kind, formatConfigurationSummary(payload.configuration)];
    case 'command':
    case 'session': {
      const command = parseKvPayload(payload);
      if (command !== null) return [formatKvCommand(command)];
      const isText = tryDecodeUtf8(payload.command) !== undefined;
      return isText ? [] : [formatCommandPreview(payload.command, SEARCH_TEXT_CHARACTERS_MAX)];
    }
    default:
      return assertNever(payload, 'kind of entry');
  }
}

function formatLevel({ level }: { readonly level: number }): string {
  return `feature level ${level}`;
}

/** The words that a summary adds to a native entry, except a configuration. A search relies on a complete list. */
export const SUMMARY_WORDS =
  'and at by cas check delete incr keeping its new until up to does exists expire for get grant held if index is it keys last lease list lock most ' +
  'not prefix put release reservation slots stop the token TTL wait was with written feature level noop no-op unknown';

function formatKvCommand(command: KvCommand | Write, formatId = (id: string) => id): string {
  const quote = (text: string) => JSON.stringify(text);
  const formatLock = (name: string) => {
    const node = parseReservationName(name);
    return node === undefined ? `lock ${quote(name)}` : `stop reservation for ${formatId(node.id)}`;
  };
  switch (command.op) {
    case 'put':
      return `put ${quote(command.key)} = ${quoteValue(command.value)}${formatLifetime(command as KeyLifetime)}`;
    case 'increment': {
      const bound = command.max === undefined ? '' : ` up to ${command.max}`;
      const ttl = command.ttlMs === undefined ? '' : ` (TTL ${command.ttlMs / 1_000} s if new)`;
      return `incr ${quote(command.key)} by ${command.by ?? 1}${bound}${ttl}`;
    }
    case 'deletePrefix':
      return `delete prefix ${quote(command.prefix)}`;
    case 'expireKeys':
      return `expire ${command.keys.map(quote).join(', ')}`;
    case 'get':
    case 'delete':
      return `${command.op} ${quote(command.key)}`;
    case 'cas': {
      const expectation = command.expect === null ? 'does not exist' : `is ${quoteValue(command.expect)}`;
      return `cas ${quote(command.key)} = ${quoteValue(command.value)} if it ${expectation}`;
    }
    case 'replace': {
      const condition = command.index === null ? 'exists' : `was last written at index ${command.index}`;
      const verb = command.value === null ? 'delete' : 'put';
      const value = command.value === null ? '' : ` = ${quoteValue(command.value)}`;
      return `${verb} ${quote(command.key)}${value} if it ${condition}`;
    }
    case 'list':
      return `list at most ${pluralize(command.limit, 'key')} with the prefix ${quote(command.prefix)}`;
    case 'txn':
      return formatTransaction(command);
    case 'grant':
      return `grant lease (TTL ${command.ttlMs / 1_000} s)`;
    case 'lock': {
      const slots = command.slots === 1 ? '' : `, ${command.slots} slots`;
      return `${formatLock(command.lock)} by ${command.owner} (TTL ${command.ttlMs / 1_000} s${slots}${command.wait ? '' : ', no wait'})`;
    }
    case 'release':
    case 'expire':
      return `${command.op} lease ${command.lease}${command.lock === undefined ? '' : ` (${formatLock(command.lock)})`}`;
    default:
      return assertNever(command, 'operation');
  }
}

function formatLifetime({ ttlMs, expiresAtMs, keepTtl }: KeyLifetime): string {
  const ttl = ttlMs === undefined ? '' : ` for ${ttlMs / 1_000} s`;
  return `${expiresAtMs === undefined ? ttl : ` until ${formatUtcTime(expiresAtMs)}`}${keepTtl ? ' keeping its TTL' : ''}`;
}

function formatTransaction({ changes, conditions = [], ttlMs, lease }: Transaction): string {
  return [
    changes.length === 0 ? 'check' : changes.map((change) => formatKvCommand(change)).join(', '),
    ...(ttlMs === undefined ? [] : [`for ${ttlMs / 1_000} s`]),
    ...(lease === undefined ? [] : [`with lease ${lease}`]),
    ...(conditions.length === 0 ? [] : [`if ${conditions.map(describeCondition).join(' and ')}`]),
  ].join(' ');
}

/** Formats a configuration on one line. The counts come first, because ids are long and a list has little room. */
export function formatConfigurationSummary({ voters, oldVoters, learners }: Configuration): string {
  // `oldVoters` is set only during joint consensus.
  const voterGroups = oldVoters === null ? [voters] : [oldVoters, voters];
  const voterCount = `${voterGroups.map(({ length }) => length).join(' + ')} ${pluralizeNoun(voters.length, 'voter')}`;
  const learnerCount = pluralize(learners.length, 'learner');
  const ids = voterGroups.map(joinIds).join(' + ');
  return learners.length === 0
    ? `${voterCount}: ${ids}`
    : `${voterCount}, ${learnerCount}: ${ids}; ${joinIds(learners)}`;
}

function joinIds(members: readonly Member[]): string {
  return members.map(({ id }) => id).join(',');
}
