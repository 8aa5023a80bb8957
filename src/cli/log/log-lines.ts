import { PREVIEW_CHARACTERS_MAX } from '../../inspect/entry/preview.ts';
import type { InspectRow } from '../../inspect/entry/rows.ts';
import type { LogSummary, StateFileReport, VerifySummary } from '../../inspect/source/log-source.ts';
import type { SnapshotReport } from '../../inspect/source/snapshot-file.ts';
import type { VerifyProblem, VerifyReport } from '../../inspect/source/verify.ts';
import { sum } from '../../lib/sum.ts';
import { pluralize } from '../../lib/text/counted.ts';
import { isPreallocated } from '../../logfmt/damage.ts';
import { entryTime } from './entry-time.ts';

/**
 * The widths of all columns but the last. A longer value moves the rest of its line, because a stream cannot look
 * ahead.
 */
const WIDTHS = { offset: 10, index: 8, term: 6, time: 19, size: 8, kind: 8 } as const;

type Cells = Readonly<Record<keyof typeof WIDTHS | 'command', string>>;

export function inspectHeading(): string {
  return columns({
    offset: 'offset',
    index: 'index',
    term: 'term',
    time: 'time',
    size: 'size',
    kind: 'kind',
    command: 'command',
  });
}

/** What a line has for the command in a terminal of this width. Some report 0. */
export function commandRoom(width: number): number {
  const before = sum(Object.values(WIDTHS).map((each) => each + 2));
  return Math.max(PREVIEW_CHARACTERS_MAX, width - before);
}

export function inspectLine(row: InspectRow): string {
  if (row.type === 'entry') {
    const time = row.time === undefined ? '' : entryTime(row.time, row.timeIs);
    const { index, term, kind, preview, overwritten } = row;
    const command = overwritten === true ? `overwritten: ${preview}` : preview;
    return columns({ offset: String(row.offset), index, term, time, size: String(row.size), kind, command });
  }
  const weight = row.fatal ? 'a node refuses to start with it' : 'a node can start with it';
  const what = `${row.problem}: ${row.detail} (${pluralize(row.length, 'byte')}; ${weight})`;
  // Preallocated zeros are not a warning.
  const mark = isPreallocated({ kind: row.problem, fatal: row.fatal }) ? '' : '!! ';
  return `${String(row.offset).padStart(WIDTHS.offset)}  ${mark}${what}`;
}

/** A line for the file, and one for each problem. */
export function verifyLines(report: VerifyReport): string {
  const { file, bytes, entries, first, last, problems, problemsLeftOut, ok } = report;
  const range =
    first === null || last === null
      ? ''
      : `, index ${first.index} to ${last.index}, term ${first.term} to ${last.term}`;
  // An empty log is valid, but it may have been truncated by mistake.
  const held = entries === 0 ? 'no entries' : pluralize(entries, 'entry', 'entries');
  const lines = [
    `${file}: ${ok ? 'ok' : 'DAMAGED'}, ${held} in ${pluralize(bytes, 'byte')}${range}`,
    ...problems.map(problemLine),
    ...(problemsLeftOut === 0 ? [] : [`  and ${pluralize(problemsLeftOut, 'more problem')}`]),
  ];
  return lines.join('\n');
}

/** What the log of another system says about itself. */
export function summaryLine({ system, facts }: LogSummary): string {
  return `${system}: ${facts.map(({ name, value }) => `${factName(name)} ${value}`).join(', ')}`;
}

export function factName(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
}

/** The verdict has the last word, whatever the facts are called. */
export function summaryJson({ system, facts }: LogSummary, { ok, failure, advice }: VerifySummary): object {
  return {
    system,
    ...Object.fromEntries(facts.map(({ name, value }) => [name, value])),
    ok,
    failure,
    advice,
  };
}

/** A database beside a log, or a backup: a line for the file, and one for each problem. */
export function stateLines({ file, ok, facts, problems }: StateFileReport): string {
  const held = facts.map(({ name, value }) => `${factName(name)} ${value}`).join(', ');
  return [
    `${file}: ${[ok ? 'ok' : 'DAMAGED', held].filter(Boolean).join(', ')}`,
    ...problems.map((text) => `  ${text}`),
  ].join('\n');
}

export function stateJson(
  { file, ok, facts, problems }: StateFileReport,
  advice?: readonly string[],
): object {
  const about = Object.fromEntries(facts.map(({ name, value }) => [name, value]));
  return { file, ok, ...about, problems, ...(advice === undefined ? {} : { advice }) };
}

export function snapshotLine({ file, snapshotOf, ok }: SnapshotReport): string {
  return `${file}: ${ok ? 'ok' : 'DAMAGED'}, the state after index ${snapshotOf}`;
}

function problemLine({ problem: kind, offset, length, detail, fatal }: VerifyProblem): string {
  return `  ${fatal ? 'fatal' : 'note '}  ${kind} at offset ${offset}, ${pluralize(length, 'byte')}: ${detail}`;
}

/** An entry without a time leaves its place empty. */
function columns({ offset, index, term, time, size, kind, command }: Cells): string {
  // The sign of an estimated time stands before the column.
  const when = time.length > WIDTHS.time ? time : ` ${time}`;
  const place = [
    offset.padStart(WIDTHS.offset),
    index.padStart(WIDTHS.index),
    term.padStart(WIDTHS.term),
  ].join('  ');
  return [
    `${place} ${when.padEnd(WIDTHS.time + 1)}`,
    size.padStart(WIDTHS.size),
    kind.padEnd(WIDTHS.kind),
    command,
  ]
    .join('  ')
    .trimEnd();
}
