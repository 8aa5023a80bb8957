import { assertNever } from '../../lib/assert.ts';
import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { SEARCH_TEXT_CHARACTERS_MAX } from '../../lib/limits.ts';
import { pluralize, pluralizeNoun } from '../../lib/text/counted.ts';
import { quoteValue } from '../../lib/text/quoted-value.ts';
import type { KvCommand } from '../../raft/kv/protocol.ts';
import type { Configuration, Member } from '../../raft/model/configuration.ts';
import { describeCondition, type Transaction } from '../../raft/model/transaction.ts';
import { kvCommandOf } from './expression/entry-values.ts';
import type { AnyPayload } from './payload.ts';
import { previewOf, shortText } from './preview.ts';
import { textOfEntry } from './readable.ts';

/** An entry on one line of a list. Control characters are replaced by dots. */
export function briefWords(payload: AnyPayload, charactersMax: number): string {
  if (payload.kind === 'configuration')
    return shortText(configurationWords(payload.configuration), charactersMax);
  if (payload.kind === 'foreign') return shortText(payload.words, charactersMax);
  if (payload.kind === 'level') return shortText(levelWords(payload), charactersMax);
  const command = kvCommandOf(payload);
  if (command !== null) return shortText(kvWords(command), charactersMax);
  return 'command' in payload ? previewOf(payload.command, charactersMax) : '';
}

/** What `--grep` and a search match, one text at a time: the text of an entry, and what lists show of it. */
export function searchableTexts(payload: AnyPayload): readonly string[] {
  return [textOfEntry(payload), ...shownTexts(payload)];
}

/** The kinds `command` and `session` are not searchable, because they would match nearly every entry. */
function shownTexts(payload: AnyPayload): readonly string[] {
  switch (payload.kind) {
    case 'noop':
      return [payload.kind, 'no-op'];
    case 'unknown':
      return [payload.kind];
    case 'level':
      return [levelWords(payload)];
    case 'foreign':
      return payload.shownKind === 'command' ? [] : [payload.shownKind];
    case 'configuration':
      return [payload.kind, configurationWords(payload.configuration)];
    case 'command':
    case 'session': {
      const command = kvCommandOf(payload);
      if (command !== null) return [kvWords(command)];
      const isText = tryDecodeUtf8(payload.command) !== undefined;
      return isText ? [] : [previewOf(payload.command, SEARCH_TEXT_CHARACTERS_MAX)];
    }
    default:
      return assertNever(payload, 'kind of entry');
  }
}

function levelWords({ level }: { readonly level: number }): string {
  return `level ${level}`;
}

export function kvWords(command: KvCommand): string {
  const quoted = (text: string) => JSON.stringify(text);
  switch (command.op) {
    case 'put':
      return `put ${quoted(command.key)} = ${quoteValue(command.value)}`;
    case 'get':
    case 'delete':
      return `${command.op} ${quoted(command.key)}`;
    case 'cas': {
      const expect = command.expect === null ? 'does not exist' : `is ${quoteValue(command.expect)}`;
      return `cas ${quoted(command.key)} = ${quoteValue(command.value)} if it ${expect}`;
    }
    case 'replace': {
      const whose = command.index === null ? 'exists' : `has index ${command.index}`;
      const what = command.value === null ? 'delete' : 'put';
      const value = command.value === null ? '' : ` = ${quoteValue(command.value)}`;
      return `${what} ${quoted(command.key)}${value} if it ${whose}`;
    }
    case 'list':
      return `list at most ${pluralize(command.limit, 'key')} with the prefix ${quoted(command.prefix)}`;
    case 'txn':
      return transactionWords(command);
    case 'grant':
      return `grant a lease of ${command.ttlMs / 1_000} s`;
    case 'lock': {
      const slots = command.slots === 1 ? '' : `, ${command.slots} slots`;
      return `${command.wait ? 'ask for' : 'try'} lock ${quoted(command.lock)} as ${command.owner}, lease of ${command.ttlMs / 1_000} s${slots}`;
    }
    case 'release':
    case 'expire':
      return `${command.op} lease ${command.lease}${command.lock === undefined ? '' : ` of lock ${quoted(command.lock)}`}`;
    default:
      return assertNever(command, 'operation');
  }
}

function transactionWords({ changes, conditions = [], ttlMs, lease }: Transaction): string {
  return [
    changes.length === 0 ? 'check' : changes.map(kvWords).join(', '),
    ...(ttlMs === undefined ? [] : [`for ${ttlMs / 1_000} s`]),
    ...(lease === undefined ? [] : [`with lease ${lease}`]),
    ...(conditions.length === 0 ? [] : [`if ${conditions.map(describeCondition).join(' and ')}`]),
  ].join(' ');
}

/** The counts come first, because ids are long and a list has little room. */
export function configurationWords({ voters, oldVoters, learners }: Configuration): string {
  const counts = oldVoters === null ? [voters] : [oldVoters, voters];
  const votes = `${counts.map(({ length }) => length).join(' + ')} ${pluralizeNoun(voters.length, 'voter')}`;
  const learns = pluralize(learners.length, 'learner');
  const ids = counts.map(idsOf).join(' + ');
  return learners.length === 0 ? `${votes}: ${ids}` : `${votes}, ${learns}: ${ids}; ${idsOf(learners)}`;
}

function idsOf(members: readonly Member[]): string {
  return members.map(({ id }) => id).join(',');
}
