// Builds the rows that `raft log dump` and `raft log inspect` print: one per entry or damaged byte range. An item's
// `frame` is the entry as stored. Foreign logs are those of etcd, Consul, Nomad and Vault.

import { formatUtcTime } from '../../../lib/sys/format-time.ts';
import type { ProblemKind } from '../../../logfmt/damage.ts';
import type { Configuration } from '../../../raft/model/configuration.ts';
import type { PayloadKind } from '../../../raft/model/entry.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import type { TimeHint } from '../../model/foreign-replay.ts';
import { readForeignBatches } from '../foreign/read.ts';
import type { KnownCommitIndex } from '../known-commit.ts';
import type { LogLocation } from '../locate.ts';
import type { SegmentItem } from '../log-file.ts';
import type { LogProgress } from '../progress.ts';
import { type ReadOptions, readLogBatches } from '../read-log.ts';
import type { ChangeBounds, ChangeTimes } from './change-times.ts';
import { formatConfigurationSummary } from './entry-summary.ts';
import { parseKvPayload } from './expression/entry-values.ts';
import type { MemberHistory } from './members.ts';
import {
  type AnyPayload,
  decodeEntryPayload,
  findEntryCaller,
  getCommandSize,
  getPayloadKind,
  getPayloadTimeMs,
} from './payload.ts';
import { findPayloadText } from './payload-text.ts';
import { formatCommandPreview, formatTextPreview, PREVIEW_CHARACTERS_MAX } from './preview.ts';
import { isMaskedEntry, type SecretMasker } from './secrets.ts';
import { type MatchCount, type Selection, Selector } from './selection.ts';

/** A line of `raft log dump`. Every uint64 is a decimal string. */
export type DumpRow = DumpEntry | DumpDamage;

/** A line of `raft log inspect`. */
export type InspectRow = InspectEntry | InspectDamage;

interface EntryFields {
  readonly offset: number;
  readonly index: string;
  readonly term: string;
  /** The length of the command in bytes. */
  readonly size: number;
  readonly kind: PayloadKind;
  /** The leader's clock in UTC, for the kinds `noop` and `session`. */
  readonly time?: string;
  /** Set if `time` was inferred for a time filter: `exact`, approximate (`about`), or a lower bound (`after`). */
  readonly timeIs?: TimeHint['precision'];
  /** The client that sent the command, if its certificate or token has a name. */
  readonly caller?: string;
  /** The client session. This field and `sequence` are set only for the kind `session`. */
  readonly session?: string;
  readonly sequence?: string;
  /** Omitted if the log format has no checksums. */
  readonly checksum?: 'ok';
  /** Set if a later entry has replaced this one. Only foreign logs retain such entries. */
  readonly overwritten?: true;
  /** Set if the entry has secrets. `raft log dump` then omits `command`. */
  readonly masked?: true;
}

interface DumpEntry extends EntryFields {
  /** The name of the segment, if the log is a directory. */
  readonly segment?: string;
  /** The command as stored in the file, in base64. */
  readonly command?: string;
  /** The client's command in base64, without the session header. Set only for the kind `session`. */
  readonly clientCommand?: string;
  readonly configuration?: Configuration;
  /** The text of the entry; null if it is not UTF-8. */
  readonly text: string | null;
}

interface DumpDamage {
  readonly segment?: string;
  readonly offset: number;
  readonly length: number;
  readonly problem: ProblemKind;
  readonly detail: string;
}

interface InspectEntry extends EntryFields {
  readonly type: 'entry';
  readonly segment: string;
  readonly preview: string;
  /** The verb of a key-value command or a level. Set only with the option `members`. */
  readonly operation?: string | undefined;
  /** Set for a change of members that has no time, and only with the option `changeTimes`. */
  readonly bounds?: ChangeBounds | undefined;
  /** Whether the entry was known to be committed when the command started. Omitted if the log does not record that. */
  readonly knownCommitted?: boolean;
}

interface InspectDamage extends DumpDamage {
  readonly type: 'damage';
  readonly segment: string;
  /** Whether this damage keeps a node from starting from this log. */
  readonly fatal: boolean;
}

export interface OutputRowOptions extends ReadOptions {
  /** The items of a log that is being followed. Default: those that its files have now. */
  readonly followed?: AsyncIterable<readonly SegmentItem[]> | undefined;
  /** The rows to include. Default: all. */
  readonly selection?: Selection;
  /** Called with every item that is read, selected or not. */
  readonly progress?: LogProgress | undefined;
  /** Updated with the number of entries that were read and selected. */
  readonly matches?: MatchCount;
  /** If set, the rows of `inspectLog` have `knownCommitted`. */
  readonly commitIndex?: KnownCommitIndex;
  /** The maximum length of a preview, in characters. */
  readonly previewMax?: number | undefined;
  /** If set, previews are written for people: in words, and with members by name. */
  readonly members?: MemberHistory | undefined;
  /** If set, the changes of members in a native log have `bounds`. */
  readonly changeTimes?: ChangeTimes | undefined;
  /** The policy for masking secrets; unmasked by default. The selection always matches against unmasked entries. */
  readonly secrets?: SecretMasker | undefined;
}

export function dumpLog(location: LogLocation, options: OutputRowOptions = {}): AsyncGenerator<DumpRow, void> {
  return readRows(location, options, (item) => toDumpRow(item, location));
}

export function inspectLog(location: LogLocation, options: OutputRowOptions = {}): AsyncGenerator<InspectRow, void> {
  return readRows(location, options, (item) => toInspectRow(item, options));
}

/** Yields the selected items of a log in order, in bounded memory. */
export function readSelectedItems(location: LogLocation, options: OutputRowOptions): AsyncGenerator<SegmentItem, void> {
  return readRows(location, options, (item) => item);
}

/** Takes one step of an async generator for each selected item, because a step costs more than reading an entry. */
async function* readRows<Row>(
  location: LogLocation,
  { followed, selection, progress, matches, secrets, members, changeTimes, ...options }: OutputRowOptions,
  toRow: (item: SegmentItem) => Row,
): AsyncGenerator<Row, void> {
  const selector = selection && new Selector(selection, location, { isFollowing: followed !== undefined });
  const readBatches = location.segments[0].format === undefined ? readLogBatches : readForeignBatches;
  // A running node may have appended entries since the tail was found.
  let remainingCount = followed ? Infinity : (selection?.tail?.count ?? Infinity);
  let shownChange: ChangeBounds | undefined;
  for await (const batch of followed ?? readBatches(selection?.skipEarlierSegments(location) ?? location, options)) {
    const searched = selector?.needsSearch
      ? batch.map((each) => selector.evaluate(moveToOrigin(each, location).item))
      : [];
    await selector?.search();
    for (const [position, stored] of batch.entries()) {
      progress?.(stored);
      const segmentItem = moveToOrigin(stored, location);
      members?.observeItem(segmentItem);
      const frame = stored.item.type === 'entry' && stored.segment.format === undefined ? stored.item.frame : undefined;
      if (frame) changeTimes?.observe(Number(frame.index), Number(frame.term), frame.command);
      const { isShown = true, shouldStop } = searched[position] ?? selector?.evaluate(segmentItem.item) ?? {};
      matches?.observe(segmentItem.item, { isShown });
      if (isShown) {
        if (stored.item.type === 'entry' && remainingCount-- === 0) return;
        shownChange = (frame && changeTimes?.find(frame)) ?? shownChange;
        const itemWithTime = followed ? segmentItem : addEstimatedTime(segmentItem, selection);
        yield toRow(secrets === undefined ? itemWithTime : maskItemSecrets(itemWithTime, secrets));
      }
      // The upper bound of a change may lie past the selection. In a followed log, it may never arrive.
      const awaitsBound = !followed && shownChange !== undefined && shownChange.next === undefined;
      if (shouldStop && !awaitsBound) return;
    }
  }
}

/** Gives an entry of a partial copy the file name and the offset that it has on its node. */
function moveToOrigin(stored: SegmentItem, { origin, segments }: LogLocation): SegmentItem {
  const { segment, item } = stored;
  if (origin === undefined || item.type !== 'entry' || segment.path !== segments[0].path) return stored;
  const frame = { ...item.frame, offset: origin.offset + item.frame.offset };
  return { segment: { ...segment, name: origin.name }, item: { ...item, frame } };
}

function addEstimatedTime(segmentItem: SegmentItem, selection: Selection | undefined): SegmentItem {
  const { segment, item } = segmentItem;
  const time = item.type === 'entry' ? selection?.estimateTime(item.frame) : undefined;
  return time === undefined || item.type !== 'entry' ? segmentItem : { segment, item: { ...item, time } };
}

export function maskItemSecrets(segmentItem: SegmentItem, secrets: SecretMasker): SegmentItem {
  const { segment, item } = segmentItem;
  if (item.type === 'problem') return segmentItem;
  const frame = secrets.maskEntry(item.frame, segment);
  return secrets.count(frame !== item.frame) ? { segment, item: { ...item, frame } } : segmentItem;
}

function toDumpRow({ segment, item }: SegmentItem, location: Pick<LogLocation, 'kind'>): DumpRow {
  // A log that is a single file has no segments to tell apart.
  const segmentField = location.kind === 'directory' ? { segment: segment.name } : {};
  if (item.type === 'problem') {
    const { offset, length, kind, detail } = item.problem;
    return { ...segmentField, offset, length, problem: kind, detail };
  }
  const { offset, index, term, command } = item.frame;
  const payload = decodeEntryPayload(item.frame);
  return {
    ...segmentField,
    offset,
    index: index.toString(),
    term: term.toString(),
    size: getCommandSize(item.frame),
    kind: getPayloadKind(payload),
    ...buildTimeFields(payload, item.time),
    ...buildCallerField(item.frame),
    ...buildSessionFields(payload),
    ...buildChecksumField(item.frame),
    ...(item.isOverwritten === true ? { overwritten: true } : {}),
    ...(isMaskedEntry(item.frame) ? { masked: true } : { command: encodeBase64(command) }),
    ...(payload.kind === 'session' ? { clientCommand: encodeBase64(payload.command) } : {}),
    ...(payload.kind === 'configuration' ? { configuration: payload.configuration } : {}),
    text: findPayloadText(payload) ?? null,
  };
}

export function toInspectRow(
  { segment, item }: SegmentItem,
  { previewMax, members, changeTimes, commitIndex }: OutputRowOptions = {},
): InspectRow {
  if (item.type === 'problem') {
    const { kind, offset, length, detail, fatal } = item.problem;
    return { type: 'damage', segment: segment.name, offset, length, problem: kind, detail, fatal };
  }
  const { offset, index, term } = item.frame;
  const payload = decodeEntryPayload(item.frame);
  return {
    type: 'entry',
    segment: segment.name,
    offset,
    index: index.toString(),
    term: term.toString(),
    kind: getPayloadKind(payload),
    ...buildTimeFields(payload, item.time),
    ...buildCallerField(item.frame),
    ...buildSessionFields(payload),
    size: getCommandSize(item.frame),
    ...buildChecksumField(item.frame),
    ...(item.isOverwritten === true ? { overwritten: true } : {}),
    ...(isMaskedEntry(item.frame) && { masked: true }),
    preview:
      members?.describe(index, payload, previewMax ?? PREVIEW_CHARACTERS_MAX) ??
      formatPayloadPreview(payload, previewMax),
    ...(members && { operation: payload.kind === 'level' ? 'level' : parseKvPayload(payload)?.op }),
    ...(changeTimes && payload.kind === 'configuration' && { bounds: changeTimes.find(item.frame) }),
    ...(commitIndex !== undefined && { knownCommitted: index <= commitIndex && item.isOverwritten !== true }),
  };
}

/** Formats the `preview` in JSON: a command, or a summary of a configuration. Even an emoji's joiner is a dot. */
export function formatPayloadPreview(payload: AnyPayload, charactersMax?: number): string {
  if (payload.kind === 'configuration') return formatConfigurationSummary(payload.configuration);
  const command = 'command' in payload ? formatCommandPreview(payload.command, charactersMax) : '';
  const preview = payload.kind === 'foreign' ? formatTextPreview(payload.description, charactersMax) : command;
  return preview.replaceAll('\u200D', '.');
}

function encodeBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
}

function buildTimeFields(payload: AnyPayload, hint?: TimeHint): Pick<DumpEntry, 'time' | 'timeIs'> {
  const timeMs = getPayloadTimeMs(payload);
  if (timeMs !== undefined) return { time: formatUtcTime(timeMs) };
  return hint === undefined ? {} : { time: formatUtcTime(hint.timeMs), timeIs: hint.precision };
}

function buildCallerField(frame: LogEntry): { readonly caller?: string } {
  const caller = findEntryCaller(frame);
  return caller === undefined ? {} : { caller };
}

function buildChecksumField({ foreign }: LogEntry): { readonly checksum?: 'ok' } {
  return foreign !== undefined && foreign.crc === undefined ? {} : { checksum: 'ok' };
}

function buildSessionFields(payload: AnyPayload): { readonly session?: string; readonly sequence?: string } {
  if (payload.kind !== 'session') return {};
  // `place` is the command's position in its client session.
  const { session, sequence } = payload.place;
  return { session, sequence: String(sequence) };
}
