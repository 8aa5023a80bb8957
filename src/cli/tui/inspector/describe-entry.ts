// Renders the payload of a log entry for the inspector's detail pane. A `foreign` entry comes from a log of etcd,
// Consul, Nomad or Vault. A `level` entry raises the cluster's feature level.

import { type ChangeBounds, hasClockGoneBack, type TimedEntry } from '../../../inspect/log/entry/change-times.ts';
import { parseKvPayload } from '../../../inspect/log/entry/expression/entry-values.ts';
import type { MemberHistory } from '../../../inspect/log/entry/members.ts';
import {
  type AnyPayload,
  decodeEntryPayload,
  findEntryCaller,
  getPayloadKind,
  getPayloadTimeMs,
  listTransactionChanges,
} from '../../../inspect/log/entry/payload.ts';
import { formatTextPreview, parseJsonObjectOrArray, renderValueLines } from '../../../inspect/log/entry/preview.ts';
import type { EntryContent, RequestedChange } from '../../../inspect/model/foreign-entry.ts';
import type { KeyView } from '../../../inspect/model/log-format.ts';
import { decodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { formatUtcTime } from '../../../lib/sys/format-time.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import type { Configuration, Member } from '../../../raft/model/configuration.ts';
import { type Line, type Style, span } from '../screen/line.ts';
import { truncateToWidth, wrapParagraph } from '../screen/text-width.ts';

/** The rest of a longer text would not be visible in any terminal. */
export const FIELD_CHARACTERS_MAX = 2_000;

/** A value up to this length is read in the headline, and is not repeated below it. */
const SHORT_VALUE_CHARACTERS_MAX = 40;

const LABEL_COLUMNS = 10;

export function describeEntry(index: bigint, entry: EntryContent, members: MemberHistory, keyView?: KeyView) {
  const payload = decodeEntryPayload(entry);
  const caller = findEntryCaller(entry);
  return {
    caller,
    headline: formatHeadline(index, payload, members),
    fields: renderEntryFields(payload, caller, members),
    rawFields: renderRawFields(payload),
    isBinary: isBinary(payload),
    text: renderEntryText(payload, keyView),
  };
}

function formatHeadline(index: bigint, payload: AnyPayload, members: MemberHistory): string {
  if (payload.kind === 'noop') return 'noop: a new leader starts its term with this empty entry';
  if (payload.kind === 'level') return `feature level ${payload.level}: older versions cannot read later entries`;
  if (payload.kind === 'unknown') return `unknown kind ${payload.kindByte}: this version cannot apply it`;
  return members.describe(index, payload, FIELD_CHARACTERS_MAX) || getPayloadKind(payload);
}

/** Renders the members of a configuration, or the time of an entry and the client that sent it. */
function renderEntryFields(payload: AnyPayload, caller: string | undefined, members: MemberHistory): readonly Line[] {
  if (payload.kind === 'configuration') return renderNamedMembers(payload.configuration, members);
  const timeMs = getPayloadTimeMs(payload);
  const servers = payload.kind === 'foreign' ? (payload.servers ?? []) : [];
  return [
    ...servers.map(({ id, address, role }) => renderField(role, `${address}  ${id}  ${members.names.get(id) ?? ''}`)),
    ...(timeMs === undefined ? [] : [renderField('time', formatUtcTime(timeMs))]),
    ...(caller === undefined ? [] : [renderField('caller', caller)]),
  ];
}

/** Renders what the log shows about the time of a change of members, and where to find the rest. */
export function renderChangeTime(change: ChangeBounds, columns: number): readonly Line[] {
  const renderBound = (label: string, entry: TimedEntry | undefined) =>
    entry ? wrapField(label, `${formatUtcTime(entry.timeMs)} (entry ${entry.index}, term ${entry.term})`, columns) : [];
  return [
    ...renderBound('after', change.previous),
    ...renderBound('before', change.next),
    ...(hasClockGoneBack(change) ? wrapField('', 'The clock went back between these entries.', columns, 'note') : []),
    ...wrapField('audit', `For the exact time and caller, see "audit:" in the leader's output`, columns),
  ];
}

/** Renders what goes with the hex dump: the ids of members, and the place of a command in its client's session. */
function renderRawFields(payload: AnyPayload): readonly Line[] {
  if (payload.kind === 'configuration') return renderMembers(payload.configuration, formatMemberId);
  if (payload.kind === 'foreign' && payload.member !== undefined) return [renderField('member', payload.member.id)];
  if (payload.kind !== 'session') return [];
  const { place } = payload;
  const openedAt = 'openedAt' in place ? `index ${place.openedAt}` : `log time ${place.openedAtMs} ms`;
  return [
    renderField('session', `${place.session}, command ${place.sequence}`),
    renderField('opened', `at ${openedAt}; responses below ${place.acknowledgedBelow} acknowledged`),
  ];
}

/** Renders the value or the command of an entry, unless the headline shows it. JSON is pretty-printed. */
function renderEntryText(payload: AnyPayload, keyView?: KeyView): readonly string[] {
  // The text of a Nomad message is its type, and then its fields as JSON.
  if (payload.kind === 'foreign' && payload.nomad !== undefined)
    return renderValueLines(payload.nomad.formatMessage().replace(/^.*?: /, ''));
  if (payload.kind === 'foreign') return renderValues(payload.changes, keyView);
  if (!('command' in payload)) return [];
  const command = parseKvPayload(payload);
  if (command === null) return [decodeUtf8(payload.command)].filter(needsOwnLines).flatMap(renderValueLines);
  return renderValues(
    'value' in command ? [{ ...command, value: command.value ?? '' }] : listTransactionChanges(command),
  );
}

/** Whether an entry has no better form than hex: its kind is unknown, or its command is not text. */
function isBinary(payload: AnyPayload): boolean {
  return (
    getPayloadKind(payload) === 'unknown' || ('command' in payload && tryDecodeUtf8(payload.command) === undefined)
  );
}

function needsOwnLines(text: string): boolean {
  return text.length > SHORT_VALUE_CHARACTERS_MAX || text.includes('\n') || parseJsonObjectOrArray(text) !== undefined;
}

export function formatWrittenValue({ key, bytes, value }: RequestedChange, keyView?: KeyView): string {
  return (bytes && keyView?.formatValue(bytes, key)) ?? value;
}

function renderValues(changes: readonly RequestedChange[], keyView?: KeyView): readonly string[] {
  return changes.flatMap((change) => {
    const text = formatWrittenValue(change, keyView);
    return needsOwnLines(text) ? [escapeControlCharacters(`${change.key}:`), ...renderValueLines(text)] : [];
  });
}

export function renderNamedMembers(configuration: Configuration, members: MemberHistory): readonly Line[] {
  return renderMembers(configuration, (member) => {
    const [name, url] = [members.formatName(member), member.url ?? ''];
    // A member without a known name is already shown by its address.
    return url.endsWith(`//${name}`) ? url : `${name}  ${url}`;
  });
}

function renderMembers(
  { voters, oldVoters, learners }: Configuration,
  format: (member: Member) => string,
): readonly Line[] {
  return Object.entries({ 'old voter': oldVoters ?? [], voter: voters, learner: learners }).flatMap(([role, members]) =>
    members
      .map(format)
      .sort()
      .map((text) => renderField(role, text)),
  );
}

/** A member's incarnation is the random id of its data directory. */
function formatMemberId({ id, url, incarnation }: Member): string {
  return [id, url ?? 'in the same process', ...(incarnation === null ? [] : [`incarnation ${incarnation}`])].join('  ');
}

export function renderField(name: string, text: string, style: Style = 'plain'): Line {
  return [span(name.padEnd(LABEL_COLUMNS), 'dim'), span(formatTextPreview(text, FIELD_CHARACTERS_MAX), style)];
}

export function wrapField(name: string, text: string, columns: number, style?: Style, linesMax?: number): Line[] {
  const pieces = wrapAndTruncate(text, Math.max(1, columns - LABEL_COLUMNS), linesMax);
  return pieces.map((piece, i) => renderField(i === 0 ? name : '', piece, style));
}

export function wrapAndTruncate(text: string, columns: number, linesMax = Number.POSITIVE_INFINITY): readonly string[] {
  const lines = wrapParagraph(text, columns);
  if (lines.length <= linesMax) return lines;
  // The last line continues into the next word, which may be a long value and would otherwise not show at all.
  const rest = lines.slice(linesMax - 1, linesMax + 1).join(' ');
  return [...lines.slice(0, linesMax - 1), `${truncateToWidth(rest, columns - 1)}…`];
}
