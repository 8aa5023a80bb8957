import { joinWithAnd } from '../../lib/text/pluralize.ts';
import type { Survivor } from './read-survivor.ts';
import { findTermRun, type RecoveryPlan } from './recovery-plan.ts';
import { hasNewerLog } from './vote-eligibility.ts';

/** Says why a recovery may give up acknowledged writes that still exist, and so needs `--force`. Undefined if not. */
export function describeDataLoss(plan: RecoveryPlan): string | undefined {
  const { survivors, unnamed, strayed, safeThrough, committedThrough } = plan;
  const [best] = survivors;
  const { name, lastIndex, lastTerm } = best;
  const trusted = survivors.filter((each) => !strayed.includes(each));
  if (strayed.includes(best)) return `${name} lost the cluster's data, and may lack writes of ${formatNames(trusted)}.`;
  if (plan.hasCommittedConflict) return `The logs contradict each other, so ${name} lacks entries that were committed.`;
  const relevant = trusted.filter((each) => !(unnamed.includes(each) && addsOnlyNoops(each, best)));
  const witnesses = relevant.filter((each) => each.committedThrough > safeThrough);
  if (witnesses.length > 0)
    return `${name} ${lastIndex > safeThrough ? 'may lack' : 'lacks'} entries that were committed: ${safeThrough + 1n} to ${committedThrough}, on ${formatNames(witnesses)}.`;
  const unread = plan.leftOut.find(({ mayBeNewer }) => mayBeNewer);
  if (unread !== undefined) return `${unread.name} may have entries that ${name} lacks: ${unread.reason}.`;
  // A log records a commit later than the client hears of it, so these entries may have been acknowledged.
  const longer = relevant.find((each) =>
    each.damage === undefined
      ? unnamed.includes(each) && hasNewerLog(each, best)
      : each.lastTerm >= lastTerm && each.lastIndex > lastIndex,
  );
  return (
    longer &&
    `The ${longer.damage === undefined ? '' : 'damaged '}log of ${longer.name} has entries that ${name} lacks.`
  );
}

/** Returns the directories that may have acknowledged writes which a recovery gives up. */
export function listGivenUp(plan: RecoveryPlan): readonly Pick<Survivor, 'name' | 'directory'>[] {
  const [best, ...others] = plan.survivors;
  const isLossy = describeDataLoss(plan) !== undefined;
  const mayDiffer = plan.differences.conflicts > 0 || plan.strayed.includes(best);
  const mayHaveMore = (each: Survivor) =>
    mayDiffer || each.committedThrough > plan.safeThrough || hasNewerLog(each, best);
  return [
    ...others.filter((each) =>
      plan.strayed.includes(each) ? each.lastChangeIndex > 0n : isLossy && mayHaveMore(each),
    ),
    ...plan.leftOut.filter(({ mayBeNewer }) => mayBeNewer),
  ];
}

/** Each election appends a no-op, which no client has written. */
function addsOnlyNoops(other: Survivor, best: Survivor): boolean {
  const { damage, state, lastIndex, lastChangeIndex } = other;
  const isIntact = damage === undefined && state !== undefined && state.abstainThrough <= lastIndex;
  return isIntact && lastChangeIndex <= best.lastIndex && findTermRun(other, best.lastIndex)?.term === best.lastTerm;
}

function formatNames(survivors: readonly Survivor[]): string {
  return joinWithAnd(survivors.map(({ name }) => name));
}
