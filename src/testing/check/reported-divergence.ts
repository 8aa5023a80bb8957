import type { ServiceStats } from '../../raft/stats.ts';

/** Describes a node's report of a divergence, if any. No injected fault may cause one, whether true or false. */
export function describeReportedDivergence(name: string, stats: ServiceStats): string | undefined {
  const { logConflict, differences, repairs } = stats;
  if (logConflict?.otherLeaderId !== undefined) return `${name} reports two leaders in term ${logConflict.term}`;
  if (logConflict !== undefined) return `${name} reports a conflict with its committed entry ${logConflict.index}`;
  if (repairs?.kept !== undefined) return `${name} reports that its results differed from the leader's`;
  return differences[0] && `${name} reports that node ${differences[0].id} has a different state`;
}
