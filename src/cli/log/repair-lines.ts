import type { RepairedFile } from '../../inspect/tools/repair/apply.ts';
import type { ActionReport, PlanReport } from '../../inspect/tools/repair/report.ts';
import { assertNever } from '../../lib/assert.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { type Adviser, advice } from '../io/advice.ts';
import type { Output } from '../io/output.ts';
import { hanging, paragraph } from '../io/paragraph.ts';
import { type Span, span } from '../tui/screen/line.ts';

const VERDICTS: Readonly<Record<PlanReport['verdict'], Span>> = {
  whole: span('nothing to repair: the log has no fatal damage.', 'healthy'),
  repairable: span('the log can be repaired:', 'caution'),
  refused: span('no safe repair was found.', 'fatal'),
};

/** `isInDataDirectory` is false for a standalone log file. */
export function renderRepairPlan(report: PlanReport, isInDataDirectory: boolean, render: Adviser = advice): Output {
  const { log, refusal, suggestions, actions, abstainThrough: abstainThroughIndex } = report;
  return [
    hanging(4, `${log}: `, VERDICTS[report.verdict], refusal === null ? '' : ` ${refusal}`),
    ...suggestions.map((suggestion) => render(`  ${suggestion}`)),
    actions.map((action) => hanging('  fill  '.length, formatAction(action))),
    abstainThroughIndex === null ? undefined : renderAbstention(abstainThroughIndex, isInDataDirectory, render),
  ];
}

/**
 * Explains that the repaired node will not campaign until it has regained the entries up to `throughIndex`, which it
 * may have acknowledged. A standalone log file cannot store that index, so it gets a warning instead.
 */
function renderAbstention(throughIndex: string, isInDataDirectory: boolean, render: Adviser): Output {
  if (isInDataDirectory)
    return paragraph(
      `  until the node regains the entries up to ${throughIndex}, it will not campaign, and will vote as if it still had them`,
    );
  return [
    paragraph('  do not copy the repaired file into a data directory: its node could vote without the lost entries.'),
    render(`  To repair a node: ${suggest('log repair', ['DATA-DIRECTORY'])}`),
  ];
}

export function formatRepairLoss({ entryCount, firstIndex, lastIndex, damagedRangeCount }: RepairLoss): string {
  const range = firstIndex === undefined || lastIndex === undefined ? '' : `, index ${firstIndex} to ${lastIndex}`;
  const damaged = damagedRangeCount === 0 ? '' : `; ${pluralize(damagedRangeCount, 'damaged range')}`;
  return `total: ${pluralize(entryCount, 'entry', 'entries')}${range}${damaged}`;
}

/** The entries and damaged ranges that a repair discards. */
export interface RepairLoss {
  entryCount: number;
  damagedRangeCount: number;
  firstIndex: string | undefined;
  lastIndex: string | undefined;
}

export function formatRepairedFile({ file, kept: backupPath, isRemoved }: RepairedFile): string {
  return `${isRemoved ? 'removed' : 'repaired'} ${file}; the original is kept as ${backupPath}`;
}

function formatAction({ type, segment, offset, from, to, why }: ActionReport): string {
  const position = `${segment} offset ${offset}`;
  switch (type) {
    // `fill` copies entries from an intact log, `drop` removes junk without losing an entry, `cut` truncates the log.
    case 'fill':
      return `  fill  ${position}: take ${from === to ? `index ${from}` : `index ${from} to ${to}`} from the other log (${why})`;
    case 'drop':
      return `  drop  ${position}: ${why}`;
    case 'cut':
      return `  cut   ${position}: everything from ${from === null ? 'here' : `index ${from}`} on (${why})`;
    default:
      return assertNever(type, 'action');
  }
}
