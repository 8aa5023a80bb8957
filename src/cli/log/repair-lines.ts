// Text output of `raft log repair`.

import type { RepairedFile } from '../../inspect/repair/apply.ts';
import type { ActionReport, PlanReport } from '../../inspect/repair/report.ts';
import { assertNever } from '../../lib/assert.ts';
import { pluralize } from '../../lib/text/pluralize.ts';

/** Renders a repair plan. `isInDataDirectory` is false for a standalone log file. */
export function renderRepairPlan(report: PlanReport, isInDataDirectory: boolean): string {
  const { log, refusal, suggestions, actions, abstainThrough } = report;
  return [
    `${log}: ${describeVerdict(report)}${refusal === null ? '' : ` ${refusal}`}`,
    ...suggestions.map((suggestion) => `  ${suggestion}`),
    ...actions.map(formatAction),
    ...(abstainThrough === null ? [] : renderAbstention(abstainThrough, isInDataDirectory)),
  ].join('\n');
}

/**
 * Explains how the node abstains from elections after the repair. Abstention is recorded in the data directory, so a
 * standalone log file gets a warning instead.
 */
function renderAbstention(through: string, isInDataDirectory: boolean): readonly string[] {
  if (isInDataDirectory)
    return [
      `  then the node starts no elections, and votes as if nothing was cut, until a leader has sent it all entries up to ${through}`,
    ];
  return [
    '  do not copy the repaired file into a data directory: its node could vote without the lost entries.',
    '  To repair a node: raft log repair DATA-DIRECTORY',
  ];
}

export function formatRepairLoss({ entries, from, to, damages }: RepairLoss): string {
  const range = from === undefined || to === undefined ? '' : `, index ${from} to ${to}`;
  const damaged = damages === 0 ? '' : `; ${pluralize(damages, 'damaged range')}`;
  return `total: ${pluralize(entries, 'entry', 'entries')}${range}${damaged}`;
}

/** The entries and damaged ranges that a repair discards. */
export interface RepairLoss {
  entries: number;
  damages: number;
  /** `from` and `to` are the first and last index of the discarded entries. */
  from: string | undefined;
  to: string | undefined;
}

export function formatRepairedFile({ file, kept, isRemoved }: RepairedFile): string {
  return `${isRemoved ? 'removed' : 'repaired'} ${file}; the original is kept as ${kept}`;
}

function describeVerdict({ verdict }: PlanReport): string {
  switch (verdict) {
    case 'whole':
      return 'nothing to repair: the log is not damaged.';
    case 'repairable':
      return 'it can be repaired:';
    case 'refused':
      return 'it cannot be repaired this way.';
    default:
      return assertNever(verdict, 'verdict');
  }
}

function formatAction({ type, segment, offset, from, to, why }: ActionReport): string {
  const where = `${segment} offset ${offset}`;
  switch (type) {
    case 'fill':
      return `  fill  ${where}: take ${from === to ? `index ${from}` : `index ${from} to ${to}`} from the other log (${why})`;
    case 'drop':
      return `  drop  ${where}: ${why}`;
    case 'cut':
      return `  cut   ${where}: everything from ${from === null ? 'here' : `index ${from}`} on (${why})`;
    default:
      return assertNever(type, 'action');
  }
}
