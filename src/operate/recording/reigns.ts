import type { Phase } from '../monitor/timeline/phase.ts';
import type { Lane, Period } from '../monitor/timeline/timeline.ts';

/** A period in which one node was the leader. */
export interface LeadershipPeriod extends Period {
  readonly name: string;
  /** The node's next phase. Undefined if it was the leader until the end. */
  readonly next: Phase | undefined;
}

/** Users do not notice a shorter time without a leader. */
export const NOTICEABLE_GAP_MS = 100;

/** The longest that an election takes if a majority is available. */
export const ELECTION_MS_MAX = 3_000;

/** Returns the leadership periods of all nodes in chronological order. */
export function findLeadershipPeriods(lanes: readonly Lane[]): readonly LeadershipPeriod[] {
  const leaderships = lanes.flatMap(({ name, periods }) => {
    const nodeLeaderships: LeadershipPeriod[] = [];
    for (const [i, period] of periods.entries()) {
      if (period.phase !== 'leader') continue;
      const [last, next] = [nodeLeaderships.at(-1), periods[i + 1]?.phase];
      // Merge periods of the same term: the node remained leader while it was not observed.
      if (last !== undefined && last.term === period.term)
        nodeLeaderships[nodeLeaderships.length - 1] = { ...last, toMs: period.toMs, next };
      else nodeLeaderships.push({ ...period, name, next });
    }
    return nodeLeaderships;
  });
  return leaderships.toSorted((a, b) => a.fromMs - b.fromMs);
}
