import { formatKvCommand } from '../../../inspect/entry/entry-words.ts';
import { parseKvPayload } from '../../../inspect/entry/expression/entry-values.ts';
import { type AnyPayload, getPayloadTime } from '../../../inspect/entry/payload.ts';
import {
  parseJsonContainer,
  renderIndentedJson,
  renderValueLines,
} from '../../../inspect/entry/value-lines.ts';
import type { KeyChange } from '../../../inspect/systems/foreign-entry.ts';
import { assertNever } from '../../../lib/assert.ts';
import { decodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { formatLocalTime, formatUtcTime } from '../../../lib/sys/time-text.ts';
import { pluralize } from '../../../lib/text/counted.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import type { Configuration, Member } from '../../../raft/model/configuration.ts';
import { type Line, line, type Span, span } from '../screen/line.ts';

/** Explains an entry. `caller` is the client that sent it, if that is known. */
export function describeEntry(payload: AnyPayload, caller: string | undefined): readonly Line[] {
  const lines = linesFor(payload);
  return caller === undefined ? lines : [fact('caller', escapeControlCharacters(caller)), ...lines];
}

function linesFor(payload: AnyPayload): readonly Line[] {
  switch (payload.kind) {
    case 'noop':
      return [
        line('no-op: the first entry of a leader, which commits entries of earlier terms', 'kind'),
        ...timeLines(payload),
      ];
    case 'configuration':
      return configurationLines(payload.configuration);
    case 'session': {
      const { place } = payload;
      const { session, sequence, acknowledgedBelow } = place;
      const opened = 'openedAt' in place ? `index ${place.openedAt}` : `log time ${place.openedAtMs} ms`;
      return [
        ...timeLines(payload),
        fact('session', `${session}, command ${sequence} in it`),
        fact(
          'client',
          `has the responses to commands below ${acknowledgedBelow}; session opened at ${opened}`,
        ),
        ...commandLines(payload),
      ];
    }
    case 'command':
      return commandLines(payload);
    case 'level':
      return [
        line(`level ${payload.level}: older versions of raft cannot read what follows`, 'kind'),
        ...timeLines(payload),
      ];
    case 'foreign':
      return [fact(payload.shownKind, payload.words)];
    case 'unknown':
      return [fact('unknown', `kind ${payload.kindByte}: nodes of this version stop here`)];
    default:
      return assertNever(payload, 'kind of entry');
  }
}

/** The text of an entry. JSON is indented, also in a value. */
export function textLines(payload: AnyPayload): readonly string[] {
  if (payload.kind === 'configuration') return renderIndentedJson(payload.configuration);
  if (payload.kind === 'foreign') return foreignText(payload.changes);
  if (!('command' in payload)) return [];
  const written = writtenJson(payload);
  if (written !== undefined)
    return [escapeControlCharacters(`${written.key}:`), ...renderValueLines(written.value)];
  return renderValueLines(decodeUtf8(payload.command));
}

/** Whether the text says more than the bytes at first sight: it is JSON, or has such a value. */
export function hasJson(payload: AnyPayload): boolean {
  if (payload.kind === 'foreign')
    return payload.changes.some(
      ({ value, text }) => text !== undefined || parseJsonContainer(value) !== undefined,
    );
  if (!('command' in payload)) return false;
  if (parseKvPayload(payload) !== null) return writtenJson(payload) !== undefined;
  return parseJsonContainer(tryDecodeUtf8(payload.command) ?? '') !== undefined;
}

/** A key and its new value, if that is JSON. */
function writtenJson(payload: AnyPayload): { readonly key: string; readonly value: string } | undefined {
  const command = parseKvPayload(payload);
  if (command === null || !('value' in command) || command.value === null) return undefined;
  const { key, value } = command;
  return parseJsonContainer(value) === undefined ? undefined : { key, value };
}

/** The values that an entry of another system writes. */
function foreignText(changes: readonly KeyChange[]): readonly string[] {
  return changes
    .filter(({ value }) => value !== '')
    .flatMap(({ key, value, text = value }) => [
      escapeControlCharacters(`${key}:`),
      ...renderValueLines(text),
    ]);
}

function commandLines(payload: AnyPayload & { readonly command: Uint8Array }): readonly Line[] {
  const command = parseKvPayload(payload);
  if (command !== null) return [fact('key-value', formatKvCommand(command))];
  const text = tryDecodeUtf8(payload.command);
  if (text === undefined) return [fact('command', `${pluralize(payload.command.length, 'byte')}, not text`)];
  const json = parseJsonContainer(text);
  return [json === undefined ? fact('text', text) : fact('JSON', JSON.stringify(json))];
}

function configurationLines({ voters, oldVoters, learners }: Configuration): readonly Line[] {
  const what =
    oldVoters === null
      ? 'configuration'
      : 'joint configuration: decisions need a majority of the old and of the new voters';
  return [
    line(what, 'kind'),
    ...(oldVoters ?? []).map((member) => fact('old voter', memberWords(member))),
    ...voters.map((member) => fact('voter', memberWords(member))),
    ...learners.map((member) => fact('learner', memberWords(member))),
  ];
}

function timeLines(payload: AnyPayload): readonly Line[] {
  const timeMs = getPayloadTime(payload);
  return timeMs === undefined ? [] : [fact('time', `${formatLocalTime(timeMs)} (${formatUtcTime(timeMs)})`)];
}

function memberWords({ id, url, incarnation }: Member): string {
  return [
    id,
    url ?? 'in the same process',
    ...(incarnation === null ? [] : [`incarnation ${incarnation}`]),
  ].join('  ');
}

function fact(name: string, text: string): Line {
  const label: Span = span(`${name}: `, 'kind');
  return [label, span(escapeControlCharacters(text))];
}
