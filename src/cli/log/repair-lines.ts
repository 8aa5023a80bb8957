import type { RepairedFile } from '../../inspect/repair/apply.ts';
import type { ActionReport, PlanReport } from '../../inspect/repair/report.ts';
import { assertNever } from '../../lib/assert.ts';
import { pluralize } from '../../lib/text/counted.ts';

/** A plan for people. `isOfNode`: the log is in a data directory. */
export function planLines(report: PlanReport, isOfNode: boolean): string {
  const { log, refusal, suggestions, actions, abstainThrough } = report;
  return [
    `${log}: ${headingOf(report)}${refusal === null ? '' : ` ${refusal}`}`,
    ...suggestions.map((suggestion) => `  ${suggestion}`),
    ...actions.map(actionLine),
    ...(abstainThrough === null ? [] : abstentionLines(abstainThrough, isOfNode)),
  ].join('\n');
}

/** The abstention is recorded in the data directory. A single log file cannot record it. */
function abstentionLines(through: string, isOfNode: boolean): readonly string[] {
  if (isOfNode)
    return [
      `  then the node starts no elections, and votes as if nothing was cut, until a leader has sent it all entries up to ${through}`,
    ];
  return [
    '  do not copy the repaired file into a data directory: its node could vote without the lost entries.',
    '  To repair a node: raft log repair DATA-DIRECTORY',
  ];
}

export function lossLine({ entries, from, to, damages }: Loss): string {
  const range = from === undefined || to === undefined ? '' : `, index ${from} to ${to}`;
  const damaged = damages === 0 ? '' : `; ${pluralize(damages, 'damaged range')}`;
  return `total: ${pluralize(entries, 'entry', 'entries')}${range}${damaged}`;
}

/** What a repair loses. */
export interface Loss {
  entries: number;
  damages: number;
  /** The first and the last index of the entries. */
  from: string | undefined;
  to: string | undefined;
}

export function repairedLine({ file, kept, isRemoved }: RepairedFile): string {
  return `${isRemoved ? 'removed' : 'repaired'} ${file}; the original is kept as ${kept}`;
}

function headingOf({ verdict }: PlanReport): string {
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

function actionLine({ type, segment, offset, from, to, why }: ActionReport): string {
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
