// Formats the result of `raft log salvage`, for people and as JSON.

import { type Adviser, advice } from '../../../cli/io/advice.ts';
import { markStrings, type Output } from '../../../cli/io/output.ts';
import { paragraph } from '../../../cli/io/paragraph.ts';
import { groupDigits } from '../../../lib/text/format.ts';
import { pluralizeNoun } from '../../../lib/text/pluralize.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { REPLACED_LEASE_TTL_SECONDS } from '../salvage/backup.ts';
import type { DoubtfulKey, SalvageReport } from '../salvage/salvage.ts';
import { formatSalvagedRestore } from '../startup/procedures.ts';

/** A key with several doubts is counted under the first. */
const DOUBT_TEXTS = {
  unreadable: ['is left out because its value is damaged', 'are left out because their values are damaged'],
  deleted: ['may have been deleted', 'may have been deleted'],
  outdated: ['may be outdated', 'may be outdated'],
  unconfirmed: ['has an unconfirmed value', 'have unconfirmed values'],
} as const;

type DoubtName = keyof typeof DOUBT_TEXTS;

const DOUBT_NAMES = Object.keys(DOUBT_TEXTS) as DoubtName[];

/** The text names the doubtful keys if there are at most so many. */
const NAMED_KEYS_MAX = 10;

export interface SalvageNames {
  readonly output: string;
  readonly report: string;
}

/** Lists the lines of the report file: the summary, the lost ranges, and each key that is not certain. */
export function* listReportLines(report: SalvageReport, names: SalvageNames): Generator<object> {
  const { revision, certainCount, exposedCount, lostRanges, doubtfulKeys } = report;
  yield {
    type: 'salvage',
    output: names.output,
    report: names.report,
    revision,
    complete: isComplete(report),
    keys: { certain: certainCount, exposed: exposedCount, ...countDoubts(doubtfulKeys) },
    authentication: report.authentication,
    warnings: listWarnings(report),
    restore: formatSalvagedRestore(names.output, report.members)
      .map((line) => line.trim())
      .join('\n'),
  };
  for (const range of lostRanges) yield { type: 'lost-revisions', ...range };
  if (report.detachedLogs.length > 0) yield { type: 'lost-revisions', first: revision + 1, last: null };
  for (const key of doubtfulKeys) yield { type: 'key', ...key };
  for (const key of report.listExposedKeys()) yield { type: 'exposed-key', ...key };
}

export function renderSalvage(report: SalvageReport, names: SalvageNames, render: Adviser = advice): Output {
  const { revision, certainCount, exposedCount, doubtfulKeys, members } = report;
  const counts = countDoubts(doubtfulKeys);
  const doubts = DOUBT_NAMES.filter((name) => counts[name] > 0).map(
    (name) => `${groupDigits(counts[name])} ${DOUBT_TEXTS[name][Number(counts[name] > 1)]}`,
  );
  const keptCount = certainCount + exposedCount + doubtfulKeys.filter(({ kept }) => kept).length;
  const sentences = [
    `${countNoun(keptCount, 'key was', 'keys were')} recovered.`,
    exposedCount > 0 &&
      `${countNoun(exposedCount, 'is', 'are')} intact, unless a lost revision changed or deleted ${pluralizeNoun(exposedCount, 'it', 'them')}.`,
    doubts.length > 0 && `${doubts.join(', ')}.`,
    doubts.length + exposedCount > 0 && `See ${names.report}.`,
    isComplete(report) && `The backup is complete up to revision ${groupDigits(revision)}.`,
  ];
  const mayBeDeleted = doubtfulKeys.filter(
    ({ doubts: each }) => each.includes('deleted') && !each.includes('unreadable'),
  );
  const exception = mayBeDeleted.every(({ kept }) => kept) ? '' : ', except those that the log deletes unconditionally';
  const deletedNote = mayBeDeleted.some(({ kept }) => kept)
    ? `The backup includes the keys that may have been deleted${exception}.`
    : 'The keys that may have been deleted are left out.';
  return [
    paragraph(sentences.filter(Boolean).join(' ')),
    ...(doubtfulKeys.length <= NAMED_KEYS_MAX ? doubtfulKeys.map(formatDoubtfulKey) : []),
    markStrings(listWarnings(report, render), paragraph),
    ...(mayBeDeleted.length === 0 ? [] : [paragraph(deletedNote)]),
    paragraph(
      `Wrote ${names.output}. Use it as BACKUP in the steps that \`raft log verify\` prints for a data directory, or restore it into a new directory:`,
    ),
    ...formatSalvagedRestore(names.output, members).map((line) => render(line)),
  ];
}

export function isComplete({ doubtfulKeys, lostRanges, authentication, ...report }: SalvageReport): boolean {
  const hasAllUsers = authentication !== 'lost' && report.authenticationRevision === undefined;
  const problemCount = doubtfulKeys.length + lostRanges.length + report.usersWithoutPassword.length;
  const badFileCount = report.contradictedLogs.length + report.detachedLogs.length + report.damagedBackups.length;
  return hasAllUsers && !report.hasV2Keys && problemCount + report.replacedLeaseCount + badFileCount === 0;
}

function countNoun(count: number, singular: string, plural?: string): string {
  return `${groupDigits(count)} ${pluralizeNoun(count, singular, plural)}`;
}

function formatDoubtfulKey({ key, object, doubts }: DoubtfulKey): string {
  return `  ${escapeControlCharacters(object ?? key)} ${DOUBT_TEXTS[findMainDoubt(doubts)][0]}`;
}

function findMainDoubt(doubts: DoubtfulKey['doubts']): DoubtName {
  return DOUBT_NAMES.find((name) => doubts.includes(name)) ?? 'unconfirmed';
}

function countDoubts(keys: readonly DoubtfulKey[]): Record<DoubtName, number> {
  const counts = { unreadable: 0, deleted: 0, outdated: 0, unconfirmed: 0 };
  for (const { doubts } of keys) counts[findMainDoubt(doubts)]++;
  return counts;
}

function listWarnings(report: SalvageReport, render: Adviser = (line) => line): readonly Output[] {
  const { revision, lostRanges, authentication, authenticationRevision, usersWithoutPassword } = report;
  const { replacedLeaseCount, correctedCount, contradictedLogs, damagedBackups, uncheckedCount } = report;
  const [first, last] = [lostRanges[0]?.first, lostRanges.at(-1)?.last].map((each) => groupDigits(each ?? 0));
  const places = lostRanges.length > 1 ? ` (${groupDigits(lostRanges.length)} lost ranges)` : '';
  const isOpen = authentication === 'disabled' ? ' Authentication was off then, so the restored cluster is open.' : '';
  return [
    report.hasV2Keys && 'This cluster has v2 keys. No backup can hold them, so a restore drops them all.',
    ...damagedBackups.map(
      (name) => `The SHA-256 of ${name} is wrong, so any value that only this file has may be damaged.`,
    ),
    correctedCount > 0 &&
      `${countNoun(correctedCount, 'key is', 'keys are')} corrupt in a database or backup. The log or the other copies supplied the correct data.`,
    uncheckedCount > 0 &&
      `${countNoun(uncheckedCount, 'value has', 'values have')} no checksum and no second copy, so corruption may go undetected.`,
    lostRanges.length > 0 &&
      `Keys created in ${first === last ? `revision ${first}` : `revisions ${first} to ${last}`}${places} may be missing. Their names are unknown.`,
    ...report.detachedLogs.map(
      (path) =>
        `The log in ${path} does not follow on from any of the given databases or backups. Keys and users from before it may be missing or outdated, and the true revision may be far higher. Add a newer backup if you have one.`,
    ),
    `Writes after revision ${groupDigits(revision)} may have been lost without a trace.`,
    report.mayLackBump &&
      `The log begins with a restore, so revision ${groupDigits(revision)} may be too low. If that restore used --bump-revision, add its amount to the new --bump-revision, or etcd's revision can decrease.`,
    ...report.uncommitted.map((end) =>
      render(
        `The backup leaves out ${countNoun(Number(end.last - end.first) + 1, 'log entry', 'log entries')} that may have been acknowledged. To write the changes again, list them before you restore: ${suggest('log inspect', [end.path, { from: end.first }])}`,
      ),
    ),
    ...contradictedLogs.map((path) => `The log in ${path} is ignored, because the databases contradict it.`),
    authentication === 'lost' &&
      'Users and roles are lost, so the restored cluster is open: anyone who reaches it can read and write all keys.',
    authenticationRevision !== undefined &&
      `Changes to users and roles after revision ${groupDigits(authenticationRevision)} may be missing.${isOpen}`,
    usersWithoutPassword.length > 0 &&
      `The passwords of these users are lost: ${escapeControlCharacters(usersWithoutPassword.join(', '))}.`,
    replacedLeaseCount > 0 &&
      `The TTL of ${countNoun(replacedLeaseCount, 'lease')} was lost and has been reset to ${REPLACED_LEASE_TTL_SECONDS} s.`,
  ].filter((line) => line !== false);
}
