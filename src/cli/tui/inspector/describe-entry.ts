// Renders the payload of a log entry for the inspector's detail pane. A `foreign` entry comes from a log of etcd,
// Consul, Nomad or Vault. A `level` entry raises the cluster's feature level.

import { formatKvCommand } from '../../../inspect/entry/entry-summary.ts';
import { findDefinedOperation, parseKvPayload } from '../../../inspect/entry/expression/entry-values.ts';
import { type AnyPayload, getPayloadTimeMs } from '../../../inspect/entry/payload.ts';
import {
  formatTextPreview,
  parseJsonObjectOrArray,
  renderIndentedJson,
  renderValueLines,
} from '../../../inspect/entry/preview.ts';
import type { RequestedChange } from '../../../inspect/systems/foreign-entry.ts';
import { assertNever } from '../../../lib/assert.ts';
import { decodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { formatLocalTime, formatUtcTime } from '../../../lib/sys/format-time.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import type { Configuration, Member } from '../../../raft/model/configuration.ts';
import { type Line, line, span } from '../screen/line.ts';

/** The rest of a longer text would not be visible in any terminal. */
export const FIELD_CHARACTERS_MAX = 2_000;

/** Renders an entry as labelled fields. `caller` is the client that sent it, if known. */
export function renderEntrySummary(payload: AnyPayload, caller: string | undefined): readonly Line[] {
  const lines = renderPayload(payload);
  return caller === undefined ? lines : [renderField('caller', escapeControlCharacters(caller)), ...lines];
}

function renderPayload(payload: AnyPayload): readonly Line[] {
  switch (payload.kind) {
    case 'noop':
      return [
        line('no-op: the first entry of a leader, which commits entries of earlier terms', 'kind'),
        ...renderTime(payload),
      ];
    case 'configuration':
      return renderConfiguration(payload.configuration);
    case 'session': {
      // `place` holds the command's session id and sequence number, which identify a retry.
      const { place } = payload;
      const { session, sequence, acknowledgedBelow } = place;
      const openedAtText = 'openedAt' in place ? `index ${place.openedAt}` : `log time ${place.openedAtMs} ms`;
      return [
        ...renderTime(payload),
        renderField('session', `${session}, command ${sequence} in it`),
        renderField(
          'client',
          `has the responses to commands below ${acknowledgedBelow}; session opened at ${openedAtText}`,
        ),
        ...renderCommand(payload),
      ];
    }
    case 'command':
      return renderCommand(payload);
    case 'level':
      return [
        line(`level ${payload.level}: older versions of raft cannot read what follows`, 'kind'),
        ...renderTime(payload),
      ];
    case 'foreign':
      return [renderField(payload.shownKind, payload.description)];
    case 'unknown':
      return [renderField('unknown', `kind ${payload.kindByte}: nodes of this version stop here`)];
    default:
      return assertNever(payload, 'kind of entry');
  }
}

/** Renders the content of an entry as text. A JSON command or value is pretty-printed. */
export function renderEntryText(payload: AnyPayload): readonly string[] {
  if (payload.kind === 'configuration') return renderIndentedJson(payload.configuration);
  // The text of a Nomad message is its type, and then its fields as JSON.
  if (payload.kind === 'foreign' && payload.nomad !== undefined)
    return renderValueLines(payload.nomad.formatMessage().replace(/^.*?: /, ''));
  if (payload.kind === 'foreign') return renderForeignValues(payload.changes);
  if (!('command' in payload)) return [];
  const jsonWrite = findJsonValueWrite(payload);
  if (jsonWrite !== undefined)
    return [escapeControlCharacters(`${jsonWrite.key}:`), ...renderValueLines(jsonWrite.value)];
  return renderValueLines(decodeUtf8(payload.command));
}

/** Whether an entry reads better as text than as hex: it is JSON, or it writes a JSON or decoded value. */
export function shouldShowAsText(payload: AnyPayload): boolean {
  if (payload.kind === 'foreign')
    return (
      payload.nomad !== undefined ||
      payload.changes.some(({ value, text }) => text !== undefined || parseJsonObjectOrArray(value) !== undefined)
    );
  if (!('command' in payload)) return false;
  if (parseKvPayload(payload) !== null) return findJsonValueWrite(payload) !== undefined;
  return parseJsonObjectOrArray(tryDecodeUtf8(payload.command) ?? '') !== undefined;
}

/** Returns the key and value that an entry writes, if the value is JSON. */
function findJsonValueWrite(payload: AnyPayload): { readonly key: string; readonly value: string } | undefined {
  const command = parseKvPayload(payload);
  if (command === null || !('value' in command) || command.value === null) return undefined;
  const { key, value } = command;
  return parseJsonObjectOrArray(value) === undefined ? undefined : { key, value };
}

function renderForeignValues(changes: readonly RequestedChange[]): readonly string[] {
  return changes
    .filter(({ value }) => value !== '')
    .flatMap(({ key, value, text = value }) => [escapeControlCharacters(`${key}:`), ...renderValueLines(text)]);
}

function renderCommand(payload: AnyPayload & { readonly command: Uint8Array }): readonly Line[] {
  const command = parseKvPayload(payload);
  if (command !== null) return [renderField('key-value', formatKvCommand(command))];
  const text = tryDecodeUtf8(payload.command);
  if (text === undefined) return [renderField('command', `${pluralize(payload.command.length, 'byte')}, not text`)];
  if (findDefinedOperation(payload) !== undefined) return [renderField('command', text)];
  const json = parseJsonObjectOrArray(text);
  return [json === undefined ? renderField('text', text) : renderField('JSON', JSON.stringify(json))];
}

function renderConfiguration({ voters, oldVoters, learners }: Configuration): readonly Line[] {
  const heading =
    oldVoters === null
      ? 'configuration'
      : 'joint configuration: decisions need a majority of the old and of the new voters';
  return [
    line(heading, 'kind'),
    ...(oldVoters ?? []).map((member) => renderField('old voter', formatMember(member))),
    ...voters.map((member) => renderField('voter', formatMember(member))),
    ...learners.map((member) => renderField('learner', formatMember(member))),
  ];
}

function renderTime(payload: AnyPayload): readonly Line[] {
  const timeMs = getPayloadTimeMs(payload);
  return timeMs === undefined ? [] : [renderField('time', `${formatLocalTime(timeMs)} (${formatUtcTime(timeMs)})`)];
}

/** A member's incarnation is the random id of its data directory. */
function formatMember({ id, url, incarnation }: Member): string {
  return [id, url ?? 'in the same process', ...(incarnation === null ? [] : [`incarnation ${incarnation}`])].join('  ');
}

function renderField(name: string, text: string): Line {
  return [span(`${name}: `, 'kind'), span(formatTextPreview(text, FIELD_CHARACTERS_MAX))];
}
