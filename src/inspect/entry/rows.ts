import { formatUtcTime } from '../../lib/sys/time-text.ts';
import type { ProblemKind } from '../../logfmt/damage.ts';
import type { Configuration } from '../../raft/model/configuration.ts';
import type { PayloadKind } from '../../raft/model/entry.ts';
import type { LogLocation } from '../source/locate.ts';
import type { SegmentItem } from '../source/log-file.ts';
import type { LogProgress } from '../source/progress.ts';
import type { ReadOptions } from '../source/read-log.ts';
import { sourceOf } from '../source/source-of.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import type { TimeHint } from '../systems/foreign-replay.ts';
import { configurationWords } from './entry-words.ts';
import { type AnyPayload, callerOf, commandBytes, kindOf, payloadOf, timeOf } from './payload.ts';
import { previewOf, shortText } from './preview.ts';
import { readableText } from './readable.ts';
import type { Secrets } from './secrets.ts';
import { type MatchCount, type Selection, Selector } from './selection.ts';

/** A line of `raft log dump`. Every uint64 is a decimal string. */
export type DumpRow = DumpEntry | DumpDamage;

interface DumpEntry {
  /** The name of the segment, if the log is a directory. */
  readonly segment?: string;
  readonly offset: number;
  readonly index: string;
  readonly term: string;
  /** The length of the command in bytes. */
  readonly size: number;
  readonly kind: PayloadKind;
  /** Only for the kinds `noop` and `session`: the leader's clock, in UTC. */
  readonly time?: string;
  /** Only if the entry has no time, and some were selected by theirs: `time` is close to it, or before it. */
  readonly timeIs?: TimeHint['is'];
  /** The client that sent a command, if its certificate or token names it. */
  readonly caller?: string;
  /** Only for the kind `session`, like `sequence`. */
  readonly session?: string;
  readonly sequence?: string;
  /** Omitted in the logs of systems that have none. */
  readonly checksum?: 'ok';
  /** Only in logs of other systems: a later entry of the log has replaced it. */
  readonly overwritten?: true;
  /** The command in the file, in base64. */
  readonly command: string;
  /** Only for the kind `session`: the command of the client, in base64. */
  readonly clientCommand?: string;
  /** Only for the kind `configuration`. */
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

/** A line of `raft log inspect`. */
export type InspectRow = InspectEntry | InspectDamage;

interface InspectEntry {
  readonly type: 'entry';
  readonly segment: string;
  readonly offset: number;
  readonly index: string;
  readonly term: string;
  readonly kind: PayloadKind;
  /** See `DumpEntry`. */
  readonly time?: string;
  readonly timeIs?: TimeHint['is'];
  readonly caller?: string;
  /** Of kind `session`: the client's session, and the command's sequence in it. */
  readonly session?: string;
  readonly sequence?: string;
  readonly size: number;
  /** Omitted in the logs of systems that have none. */
  readonly checksum?: 'ok';
  /** See `DumpEntry`. */
  readonly overwritten?: true;
  /** See `previewOf`. */
  readonly preview: string;
}

interface InspectDamage {
  readonly type: 'damage';
  readonly segment: string;
  readonly offset: number;
  readonly length: number;
  readonly problem: ProblemKind;
  readonly detail: string;
  readonly fatal: boolean;
}

export interface RowOptions extends ReadOptions {
  /** The default is all rows. */
  readonly selection?: Selection;
  /** Called with every item that is read, selected or not. */
  readonly progress?: LogProgress | undefined;
  readonly matches?: MatchCount;
  /** The length of the previews. */
  readonly previewMax?: number | undefined;
  /** By default, entries are as they are in the log. Conditions always see them so. */
  readonly secrets?: Secrets | undefined;
}

export async function* dumpLog(
  location: LogLocation,
  options: RowOptions = {},
): AsyncGenerator<DumpRow, void> {
  for await (const item of selectedItems(location, options)) yield dumpRow(item, location);
}

export async function* inspectLog(
  location: LogLocation,
  options: RowOptions = {},
): AsyncGenerator<InspectRow, void> {
  for await (const item of selectedItems(location, options)) yield inspectRow(item, options.previewMax);
}

/** The selected items of a log, in order and in bounded memory. */
export async function* selectedItems(
  location: LogLocation,
  { selection, progress, matches, secrets, ...options }: RowOptions,
): AsyncGenerator<SegmentItem, void> {
  const selector = selection === undefined ? undefined : new Selector(selection, location);
  for await (const found of sourceOf(selection?.segmentsOf(location) ?? location).read(options)) {
    progress?.(found);
    const verdict = selector?.see(found.item) ?? { isShown: true, isOver: false };
    matches?.see(found.item, verdict);
    if (verdict.isShown) {
      const dated = withTime(found, selection);
      yield secrets === undefined ? dated : withSecrets(dated, secrets);
    }
    if (verdict.isOver) return;
  }
}

function withTime(found: SegmentItem, selection: Selection | undefined): SegmentItem {
  const { segment, item } = found;
  const time = item.type === 'entry' ? selection?.timeOf(item.frame) : undefined;
  return time === undefined || item.type !== 'entry' ? found : { segment, item: { ...item, time } };
}

/** The item as an output may have it. */
export function withSecrets(found: SegmentItem, secrets: Secrets): SegmentItem {
  const { segment, item } = found;
  if (item.type === 'problem') return found;
  return { segment, item: { ...item, frame: secrets.shown(item.frame, segment) } };
}

function dumpRow({ segment, item }: SegmentItem, location: Pick<LogLocation, 'kind'>): DumpRow {
  const where = location.kind === 'directory' ? { segment: segment.name } : {};
  if (item.type === 'problem') {
    const { offset, length, kind, detail } = item.problem;
    return { ...where, offset, length, problem: kind, detail };
  }
  const { offset, index, term, command } = item.frame;
  const payload = payloadOf(item.frame);
  return {
    ...where,
    offset,
    index: index.toString(),
    term: term.toString(),
    size: commandBytes(item.frame),
    kind: kindOf(payload),
    ...timeIn(payload, item.time),
    ...callerField(item.frame),
    ...placeOf(payload),
    ...checksumOf(item.frame),
    ...(item.isOverwritten === true ? { overwritten: true } : {}),
    command: base64(command),
    ...(payload.kind === 'session' ? { clientCommand: base64(payload.command) } : {}),
    ...(payload.kind === 'configuration' ? { configuration: payload.configuration } : {}),
    text: readableText(payload) ?? null,
  };
}

export function inspectRow({ segment, item }: SegmentItem, previewMax?: number): InspectRow {
  if (item.type === 'problem') {
    const { kind, offset, length, detail, fatal } = item.problem;
    return { type: 'damage', segment: segment.name, offset, length, problem: kind, detail, fatal };
  }
  const { offset, index, term } = item.frame;
  const payload = payloadOf(item.frame);
  return {
    type: 'entry',
    segment: segment.name,
    offset,
    index: index.toString(),
    term: term.toString(),
    kind: kindOf(payload),
    ...timeIn(payload, item.time),
    ...callerField(item.frame),
    ...placeOf(payload),
    size: commandBytes(item.frame),
    ...checksumOf(item.frame),
    ...(item.isOverwritten === true ? { overwritten: true } : {}),
    preview: previewOfPayload(payload, previewMax),
  };
}

/** An entry on one line: the command of the client, or a summary of a configuration. */
export function previewOfPayload(payload: AnyPayload, charactersMax?: number): string {
  if (payload.kind === 'configuration') return configurationWords(payload.configuration);
  if (payload.kind === 'foreign') return shortText(payload.words, charactersMax);
  return 'command' in payload ? previewOf(payload.command, charactersMax) : '';
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
}

function timeIn(payload: AnyPayload, hint?: TimeHint): Pick<DumpEntry, 'time' | 'timeIs'> {
  const timeMs = timeOf(payload);
  if (timeMs !== undefined) return { time: formatUtcTime(timeMs) };
  return hint === undefined ? {} : { time: formatUtcTime(hint.timeMs), timeIs: hint.is };
}

function callerField(frame: LogEntry): { readonly caller?: string } {
  const caller = callerOf(frame);
  return caller === undefined ? {} : { caller };
}

function checksumOf({ foreign }: LogEntry): { readonly checksum?: 'ok' } {
  return foreign !== undefined && foreign.crc === undefined ? {} : { checksum: 'ok' };
}

function placeOf(payload: AnyPayload): { readonly session?: string; readonly sequence?: string } {
  if (payload.kind !== 'session') return {};
  const { session, sequence } = payload.place;
  return { session, sequence: String(sequence) };
}
