// Output of `raft log inspect` and `raft log verify`. A fact is a named piece of metadata about a log or a database.

import type { InspectRow } from '../../inspect/log/entry/output-rows.ts';
import { PREVIEW_CHARACTERS_MAX } from '../../inspect/log/entry/preview.ts';
import type { ForeignKeyChange } from '../../inspect/log/foreign/key-history.ts';
import type { IndexName } from '../../inspect/log/locate.ts';
import type { ForeignLogMetadata, StateFileReport, VerifyOutcome } from '../../inspect/log/log-source.ts';
import type { SnapshotReport } from '../../inspect/log/snapshot-file.ts';
import type { VerifyProblem, VerifyReport } from '../../inspect/log/verify.ts';
import { formatServerList, type LogMetadata, type StateMetadata } from '../../inspect/model/metadata.ts';
import { sum } from '../../lib/math.ts';
import { formatLocalTime } from '../../lib/sys/format-time.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { isPreallocated } from '../../logfmt/damage.ts';
import { describeFlippedBit } from '../../logfmt/damaged-frame.ts';
import { formatOperation } from '../../machines/kv/operations.ts';
import type { Output } from '../io/output.ts';
import { fitToWidth } from '../io/output.ts';
import { hanging, paragraph } from '../io/paragraph.ts';
import { span } from '../tui/screen/line.ts';
import { measureText } from '../tui/screen/text-width.ts';

/** The fixed widths of all columns but the last. Rows are streamed, so a longer value shifts the rest of its line. */
const COLUMN_WIDTHS = { offset: 10, index: 8, term: 6, time: 19, size: 8, kind: 8 } as const;

const CHECKED_TEXTS = { structure: 'structure, not values', partly: 'only partly, because etcd is writing to it' };

type ColumnName = keyof typeof COLUMN_WIDTHS | 'caller' | 'command';

const CALLER_WIDTH = 16;

export function formatInspectHeading(indexName: IndexName = 'index', showsCallers = false): string {
  return formatCells((column) => (column === 'index' ? indexName : column), indexName, showsCallers);
}

/** Returns the width left for the command column. It has a minimum, because some terminals report a width of 0. */
export function computeCommandWidth(terminalWidth: number): number {
  const fixedColumnsWidth = sum(Object.values(COLUMN_WIDTHS).map((each) => each + 2));
  return Math.max(PREVIEW_CHARACTERS_MAX, terminalWidth - fixedColumnsWidth);
}

/** A session only protects a command against retries, so the table does not tell the two apart. */
const KIND_LABELS: Readonly<Record<string, string>> = { session: 'command', configuration: 'config' };

export function formatInspectRow(row: InspectRow, indexName: IndexName = 'index', showsCallers = false): string {
  if (row.type === 'entry') {
    const previous = row.bounds?.previous;
    const lowerBound = previous === undefined ? '' : `>${formatLocalTime(previous.timeMs)}`;
    // `timeIs` is the accuracy of the time.
    const time = row.time === undefined ? lowerBound : formatEntryTime(row.time, row.timeIs);
    const { index, term, overwritten, operation } = row;
    const kind = (operation && formatOperation(operation)) ?? KIND_LABELS[row.kind] ?? row.kind;
    const preview =
      operation !== undefined && row.preview.startsWith(`${kind} `) ? row.preview.slice(kind.length + 1) : row.preview;
    const command = overwritten === true ? `overwritten: ${preview}` : preview;
    const caller = escapeControlCharacters(row.caller ?? '-');
    const cells = { offset: String(row.offset), index, term, time, size: String(row.size), kind, caller, command };
    return formatCells((column) => cells[column], indexName, showsCallers);
  }
  const text = `${row.problem}: ${row.detail}`;
  // Zeros that a server preallocated are not damage, so they get no `!!`.
  const description = isPreallocated({ kind: row.problem, fatal: row.fatal })
    ? text
    : `!! ${text} (${pluralize(row.length, 'byte')}, ${row.fatal ? 'fatal' : 'not fatal'})`;
  return `${String(row.offset).padStart(COLUMN_WIDTHS.offset)}  ${description}`;
}

export function renderVerifyReport(report: VerifyReport): Output {
  const { file, bytes, entries, first, last, problems, problemsLeftOut, ok } = report;
  const range =
    first === null || last === null
      ? ''
      : `, index ${first.index} to ${last.index}, term ${first.term} to ${last.term}`;
  // Spell out "no entries": an empty log is valid, but it may have been truncated by mistake.
  const entryCount = entries === 0 ? 'no entries' : pluralize(entries, 'entry', 'entries');
  // A file without any entry may as well be an intact file of another program.
  const isUnknown = entries === 0 && problems[0]?.problem === 'not-a-log' && !problems[0].flippedBit;
  const failure = isUnknown ? 'NOT RECOGNIZED' : 'DAMAGED';
  const verdict = report.suspectTail ? `${ok ? '' : 'DAMAGED, '}SUSPECT TAIL` : ok ? 'ok' : failure;
  return [
    renderFileVerdict(file, verdict, `${entryCount} in ${pluralize(bytes, 'byte')}${range}`),
    problems.map(renderVerifyProblem),
    problemsLeftOut === 0 ? undefined : `  and ${pluralize(problemsLeftOut, 'more problem')}`,
  ];
}

function renderFileVerdict(file: string, verdict: string, facts: string): Output {
  const style = verdict === 'ok' ? 'healthy' : verdict === 'SUSPECT TAIL' ? 'caution' : 'fatal';
  const renderStart = (rest: string) => hanging(4, `${file}: `, span(verdict, style), rest);
  if (facts === '') return renderStart('');
  const width = measureText(`${file}: ${verdict}, ${facts}`);
  return fitToWidth((columns) =>
    width <= columns ? renderStart(`, ${facts}`) : [renderStart(','), paragraph(`    ${facts}`)],
  );
}

/** Formats the metadata of a log of etcd, Consul, Nomad or Vault. */
export function formatLogSummary({ system, metadata }: ForeignLogMetadata): string {
  return `${system}: ${listFacts(metadata).map(formatFact).join(', ')}`;
}

type Fact = readonly [name: string, value: string];

function listFacts(metadata: LogMetadata & StateMetadata): readonly Fact[] {
  const { servers, checked } = metadata;
  const shown = {
    ...metadata,
    servers: servers && formatServerList(servers),
    checked: checked && CHECKED_TEXTS[checked],
  };
  return Object.entries(shown)
    .filter(([, value]) => value !== undefined && value !== false)
    .map(([name, value]) => [name, value === true ? 'yes' : String(value)]);
}

function formatFact([name, value]: Fact): string {
  if (name === 'hash') return value === 'right' ? 'SHA-256 matches' : 'SHA-256 does not match';
  if (name === 'keys') return pluralize(Number(value), 'key');
  if (name === 'bytes' || name === 'stateBytes') return `${value} bytes${name === 'bytes' ? '' : ' of state'}`;
  return `${formatFactName(name)} ${value}`;
}

/** Converts a camelCase name to lowercase words. */
export function formatFactName(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
}

/** Returns the metadata and the outcome as one JSON object. The outcome's keys override facts of the same name. */
export function toLogSummaryJson(
  { system, metadata }: ForeignLogMetadata,
  { ok, failure, verdict, notChecked, advice }: VerifyOutcome,
): object {
  const factFields = Object.fromEntries(listFacts(metadata));
  return { system, ...factFields, ok, failure, verdict, notChecked, advice };
}

/** Adds a blank line after each indented block of commands, so that it is clear where to stop copying. */
export function separateCommandBlocks(advice: readonly string[]): readonly string[] {
  return advice.flatMap((line, i) => (advice[i - 1]?.startsWith(' ') && /^\S/.test(line) ? ['', line] : line));
}

/** Renders the report on a backup, or on a database stored next to a log. */
export function renderStateFileReport({ file, ok, metadata, problems }: StateFileReport): Output {
  const factList = listFacts(metadata).map(formatFact).join(', ');
  return [renderFileVerdict(file, ok ? 'ok' : 'DAMAGED', factList), problems.map((text) => paragraph(`  ${text}`))];
}

export function toStateFileJson({ file, ok, metadata, problems }: StateFileReport, advice?: readonly string[]): object {
  const factFields = Object.fromEntries(listFacts(metadata));
  return { file, ok, ...factFields, problems, ...(advice === undefined ? {} : { advice }) };
}

export function renderSnapshotReport({ file, snapshotOf: snapshotIndex, ok }: SnapshotReport): Output {
  const content = snapshotIndex === '0' ? 'a snapshot' : `the state after index ${snapshotIndex}`;
  return renderFileVerdict(file, ok ? 'ok' : 'DAMAGED', content);
}

function renderVerifyProblem({ problem: kind, offset, length, detail, fatal, flippedBit }: VerifyProblem): Output {
  const margin = ' '.repeat('  fatal  '.length);
  const label = fatal ? span('  fatal', 'fatal') : span('  note ', 'note');
  return [
    hanging(margin, label, `  ${kind} at offset ${offset}, ${pluralize(length, 'byte')}: ${detail}`),
    flippedBit
      ? paragraph(`${margin}${describeFlippedBit(flippedBit)}: bit ${flippedBit.bit} at offset ${flippedBit.offset}.`)
      : undefined,
  ];
}

function formatCells(getCell: (column: ColumnName) => string, indexName: IndexName, showsCallers: boolean): string {
  const alignRight = (column: keyof typeof COLUMN_WIDTHS) => getCell(column).padStart(COLUMN_WIDTHS[column]);
  const time = getCell('time');
  // The `~` or `>` of an estimated time goes in the margin, so that the digits stay aligned.
  const timeCell = (time.length > COLUMN_WIDTHS.time ? time : ` ${time}`).padEnd(COLUMN_WIDTHS.time + 1);
  const position = `${alignRight('offset')}  ${alignRight('index')}${indexName === 'index' ? `  ${alignRight('term')}` : ''}`;
  const kind = getCell('kind').padEnd(COLUMN_WIDTHS.kind);
  const caller = showsCallers ? `${getCell('caller').padEnd(CALLER_WIDTH)}  ` : '';
  return `${position} ${timeCell}  ${alignRight('size')}  ${kind}  ${caller}${getCell('command')}`.trimEnd();
}

/** Formats an entry's time in the local zone. `~` marks an estimate (`about`), and `>` a lower bound (`after`). */
export function formatEntryTime(time: string, accuracy: NonNullable<ForeignKeyChange['timeIs']> = 'exact'): string {
  const prefix = { exact: '', about: '~', after: '>' }[accuracy];
  // An estimate comes from a nearby entry, so round it to the nearest second. Formatting truncates, hence the 500 ms.
  return `${prefix}${formatLocalTime(Date.parse(time) + (accuracy === 'about' ? 500 : 0))}`;
}
