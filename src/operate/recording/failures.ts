// Derives node failures and network partitions from the timeline of a recording. A lane is one node's history: a list
// of periods, each in one phase, such as leader, follower or down.

import { getNodeLabel } from '../health/describe-overview.ts';
import type { TimeSpan } from '../health/leaderships.ts';
import type { ClusterOverview } from '../health/overview.ts';
import type { Phase, PhasePeriod } from '../monitor/timeline/phase.ts';
import type { Lane } from '../monitor/timeline/timeline.ts';
import { ELECTION_MS_MAX, type LeadershipPeriod, overlaps } from './interruptions.ts';

export type OutagePhase = Exclude<Phase, 'leader' | 'follower'>;

/** `isRestart` marks a downtime that no poll saw. Only the node's `started` event shows it. */
export type RecordedPeriod = PhasePeriod & { readonly isRestart?: true };
export type RecordedPhase = Phase | 'restarted';

/** An interval during which some nodes were out of service for the same reason. Times are Unix times. */
export interface NodeFailure {
  readonly fromMs: number;
  /** When the last of the nodes failed, if there are several. */
  readonly lastFromMs?: number;
  /** When the last of the nodes recovered. Undefined if one never did. */
  readonly toMs: number | undefined;
  readonly names: readonly string[];
  /** The length of each node's period in its lane, in the order of `names`. */
  readonly durationsMs: readonly number[];
  /** `no-contact`: the nodes ran, but did not follow the leader. `cut-off`: their links to all others broke. */
  readonly reason: OutagePhase | 'cut-off' | 'restarted';
  /** For a partition, the number of nodes on the other side. */
  readonly otherSideCount: number;
}

/** Running nodes (`names`) could not reach the largest connected group. It spans from the poll before to the one after. */
type Partition = TimeSpan & Pick<NodeFailure, 'names' | 'otherSideCount'>;

export function isOutagePhase(phase: Phase): phase is OutagePhase {
  return phase !== 'leader' && phase !== 'follower';
}

/**
 * Returns all failures in chronological order. Nodes that failed at the same time form one failure. Each node's part
 * in a failure is exactly one period of its lane, so the sentences agree with the picture.
 */
export function findNodeFailures(
  lanes: readonly Lane[],
  overviews: readonly ClusterOverview[],
  leaderships: readonly LeadershipPeriod[],
): readonly NodeFailure[] {
  const partitions = findPartitions(overviews);
  return groupSimultaneous(lanes.flatMap((lane) => findOutages(lane, leaderships, partitions)));
}

/** Returns the periods in which one node was out of service, each as a failure with a single name. */
function findOutages(
  { name, periods }: Lane,
  leaderships: readonly LeadershipPeriod[],
  partitions: readonly Partition[],
): readonly NodeFailure[] {
  const otherLeaderships = leaderships.filter((leadership) => leadership.name !== name);
  return periods.flatMap((period: RecordedPeriod, i): readonly NodeFailure[] => {
    const { phase, fromMs, toMs } = period;
    if (!isOutagePhase(phase)) return [];
    const isOngoing = i === periods.length - 1;
    const outage = { fromMs, toMs: isOngoing ? undefined : toMs, names: [name], durationsMs: [toMs - fromMs] };
    if (period.isRestart) return [{ ...outage, reason: 'restarted', otherSideCount: 0 }];
    const isBrief = toMs - fromMs < CONTACT_LOSS_MS_MIN;
    // A short start is the end of a restart, not a failure of its own.
    if (phase === 'starting' && isBrief && periods[i - 1]?.phase === 'down' && !isOngoing) return [];
    if (phase !== 'no-contact') return [{ ...outage, reason: phase, otherSideCount: 0 }];
    const partition = partitions.find((each) => each.names.includes(name) && explainsContactLoss(each, period));
    if (partition !== undefined) return [{ ...outage, reason: 'cut-off', otherSideCount: partition.otherSideCount }];
    // Without a leader, every node loses contact. That is reported as a leader change, not as a failure of this node.
    return isBrief || !hadLeaderDuring(otherLeaderships, period)
      ? []
      : [{ ...outage, reason: phase, otherSideCount: 0 }];
  });
}

/** Nodes report broken links late, and need an election after a partition. A longer loss has another cause too. */
function explainsContactLoss(partition: Partition, loss: TimeSpan): boolean {
  const excessMs = Math.max(partition.fromMs - loss.fromMs, loss.toMs - partition.toMs);
  return overlaps(partition, loss) && excessMs <= ELECTION_MS_MAX;
}

/** Shorter losses of contact are ignored: after an election, contact seems to have been lost since the last poll. */
const CONTACT_LOSS_MS_MIN = 2_000;

/** Allowance for nodes reporting a new leader at slightly different times. */
const LEADER_REPORT_LAG_MS = 1_000;

/**
 * Whether the cluster had a leader in the interval. If one leadership overlaps the interval, it must cover more than
 * half of it. If several do, one of them must overlap it for longer than an election takes.
 */
function hadLeaderDuring(leaderships: readonly LeadershipPeriod[], { fromMs, toMs }: TimeSpan): boolean {
  const overlapping = leaderships.filter(
    (leadership) => leadership.fromMs <= toMs + LEADER_REPORT_LAG_MS && leadership.toMs >= fromMs,
  );
  const overlapsMs = overlapping.map(
    (leadership) => Math.min(toMs, leadership.toMs) - Math.max(fromMs, leadership.fromMs),
  );
  const thresholdMs = overlapping.length === 1 ? (toMs - fromMs) / 2 : ELECTION_MS_MAX;
  return Math.max(0, ...overlapsMs) > thresholdMs;
}

/** Nodes form one failure if they fail within this window and recover within `RECOVERY_WINDOW_MS`. */
const FAILURE_WINDOW_MS = 1_000;
/** This window is longer, because simultaneous recoveries may be seen one poll apart. */
const RECOVERY_WINDOW_MS = 2_000;

function groupSimultaneous(outages: readonly NodeFailure[]): readonly NodeFailure[] {
  const groups: NodeFailure[] = [];
  for (const outage of outages.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const { fromMs, toMs, names, reason } = outage;
    const groupPosition = groups.findIndex(
      (each) =>
        each.reason === reason &&
        each.otherSideCount === outage.otherSideCount &&
        fromMs - each.fromMs < FAILURE_WINDOW_MS &&
        !each.names.includes(names[0] ?? '') &&
        (toMs === undefined || each.toMs === undefined
          ? toMs === each.toMs
          : Math.abs(toMs - each.toMs) < RECOVERY_WINDOW_MS),
    );
    const group = groups[groupPosition];
    if (group === undefined) groups.push(outage);
    else
      groups[groupPosition] = {
        ...group,
        lastFromMs: fromMs,
        names: [...group.names, ...names],
        durationsMs: [...group.durationsMs, ...outage.durationsMs],
        toMs: toMs === undefined ? undefined : Math.max(toMs, group.toMs ?? toMs),
      };
  }
  return groups;
}

function findPartitions(overviews: readonly ClusterOverview[]): readonly Partition[] {
  const partitions: Partition[] = [];
  let previousKey = '';
  for (const [i, overview] of overviews.entries()) {
    const [largest = [], ...rest] = findConnectedGroups(overview);
    const names = rest.flat().toSorted();
    const key = names.join();
    const last = partitions.at(-1);
    const [fromMs, toMs] = [(overviews[i - 1] ?? overview).atMs, (overviews[i + 1] ?? overview).atMs];
    if (key !== '' && key === previousKey && last !== undefined) partitions[partitions.length - 1] = { ...last, toMs };
    else if (key !== '') partitions.push({ fromMs, toMs, names, otherSideCount: largest.length });
    previousKey = key;
  }
  return partitions;
}

/** Returns the names in each connected group of running nodes, largest first. Empty if no link is broken. */
function findConnectedGroups({ nodes, cutLinks = [] }: ClusterOverview): readonly (readonly string[])[] {
  if (cutLinks.length === 0) return [];
  const brokenLinks = new Set(cutLinks.map(({ from, to }) => `${from} ${to}`));
  const ungrouped = new Map(nodes.flatMap((node) => (node.state === 'running' ? [[node.id, node]] : [])));
  const groups: string[][] = [];
  for (const [firstId, node] of ungrouped) {
    ungrouped.delete(firstId);
    const group = [node];
    for (const { id } of group)
      for (const [otherId, otherNode] of ungrouped)
        if (!brokenLinks.has(`${id} ${otherId}`) || !brokenLinks.has(`${otherId} ${id}`)) {
          ungrouped.delete(otherId);
          group.push(otherNode);
        }
    groups.push(group.map(getNodeLabel));
  }
  return groups.toSorted((a, b) => b.length - a.length);
}
