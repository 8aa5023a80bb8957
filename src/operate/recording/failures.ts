// Derives node failures and network partitions from the timeline of a recording. A lane is one node's history: a list
// of periods, each in one phase, such as leader, follower or down.

import { getNodeLabel } from '../health/describe-overview.ts';
import type { TimeSpan } from '../health/leaderships.ts';
import type { ClusterOverview } from '../health/overview.ts';
import type { Phase, PhasePeriod } from '../monitor/timeline/phase.ts';
import type { Lane } from '../monitor/timeline/timeline.ts';
import { ELECTION_MS_MAX, type LeadershipPeriod } from './interruptions.ts';

export type OutagePhase = Exclude<Phase, 'leader' | 'follower'>;

/** An interval during which some nodes were out of service for the same reason. Times are Unix times. */
export interface NodeFailure {
  readonly fromMs: number;
  /** When the last of the nodes recovered. Undefined if one never did. */
  readonly toMs: number | undefined;
  readonly names: readonly string[];
  /** `no-contact`: the nodes ran, but did not follow the leader. `cut-off`: their links to all others broke. */
  readonly reason: OutagePhase | 'cut-off';
  /** For a partition, the number of nodes on the other side. */
  readonly otherSideCount: number;
}

/** Consecutive polls in which some running nodes (`names`) could not reach the largest group of connected nodes. */
type Partition = TimeSpan & Pick<NodeFailure, 'names' | 'otherSideCount'>;

export function isOutagePhase(phase: Phase): phase is OutagePhase {
  return phase !== 'leader' && phase !== 'follower';
}

/** Returns all failures in chronological order. Nodes that failed at the same time form one failure. */
export function findNodeFailures(
  lanes: readonly Lane[],
  overviews: readonly ClusterOverview[],
  leaderships: readonly LeadershipPeriod[],
): readonly NodeFailure[] {
  const outages = lanes.flatMap((lane) => findOutages(lane, leaderships));
  const noContactOutages = outages.filter(({ reason }) => reason === 'no-contact');
  const recordingEndMs = overviews.at(-1)?.atMs ?? 0;
  const partitions = findPartitions(overviews).map(({ fromMs, toMs, names, otherSideCount }): NodeFailure => {
    // Include slightly earlier events: nodes notice a partition one by one, and report broken links late.
    const isAffected = (name: string, atMs: number) =>
      names.includes(name) && atMs > fromMs - ELECTION_MS_MAX && atMs <= toMs;
    const contactLosses = noContactOutages.filter((loss) => isAffected(loss.names[0] ?? '', loss.fromMs));
    // A leadership has a `nextPhase` only if it ended during the recording.
    const lostLeaderships = leaderships.filter(
      (leadership) => leadership.nextPhase !== undefined && isAffected(leadership.name, leadership.toMs),
    );
    const recoveryTimes = contactLosses.map((loss) => loss.toMs ?? recordingEndMs);
    return {
      fromMs: Math.min(
        fromMs,
        ...contactLosses.map((loss) => loss.fromMs),
        ...lostLeaderships.map((leadership) => leadership.toMs),
      ),
      toMs: toMs === recordingEndMs ? undefined : Math.max(...(recoveryTimes.length === 0 ? [toMs] : recoveryTimes)),
      names,
      reason: 'cut-off',
      otherSideCount,
    };
  });
  const isPartOfPartition = ({ reason, names, fromMs }: NodeFailure) =>
    reason === 'no-contact' &&
    partitions.some(
      (partition) =>
        partition.names.includes(names[0] ?? '') &&
        fromMs >= partition.fromMs &&
        fromMs <= (partition.toMs ?? recordingEndMs),
    );
  return [...partitions, ...groupSimultaneous(outages.filter((outage) => !isPartOfPartition(outage)))].toSorted(
    (a, b) => a.fromMs - b.fromMs,
  );
}

/** Returns the intervals in which one node was out of service, each as a failure with a single name. */
function findOutages({ name, periods }: Lane, leaderships: readonly LeadershipPeriod[]): readonly NodeFailure[] {
  const otherLeaderships = leaderships.filter((leadership) => leadership.name !== name);
  // A streak is a run of consecutive outage periods. `no-contact` periods form streaks of their own.
  const streaks: (PhasePeriod & { readonly phase: OutagePhase })[][] = [];
  for (const [i, period] of periods.entries()) {
    const { phase } = period;
    if (!isOutagePhase(phase)) continue;
    const [streak, previousPhase] = [streaks.at(-1), periods[i - 1]?.phase];
    const continuesStreak =
      previousPhase !== undefined &&
      isOutagePhase(previousPhase) &&
      (previousPhase === 'no-contact') === (phase === 'no-contact');
    if (continuesStreak && streak !== undefined) streak.push({ ...period, phase });
    else streaks.push([{ ...period, phase }]);
  }
  return streaks.flatMap((streak) => {
    const [first, last] = [streak[0], streak.at(-1)];
    if (first === undefined || last === undefined) return [];
    const reason = streak.find(({ phase }) => phase === 'down' || phase === 'paused')?.phase ?? first.phase;
    const span = { fromMs: first.fromMs, toMs: last.toMs };
    const isBrief = span.toMs - span.fromMs < CONTACT_LOSS_MS_MIN;
    // Without a leader, every node loses contact. That is reported as a leader change, not as a failure of this node.
    if (reason === 'no-contact' && (isBrief || !hadLeaderDuring(otherLeaderships, span))) return [];
    const lastsUntilEnd = last.toMs === periods.at(-1)?.toMs;
    return [
      { fromMs: first.fromMs, toMs: lastsUntilEnd ? undefined : last.toMs, names: [name], reason, otherSideCount: 0 },
    ];
  });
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
        names: [...group.names, ...names],
        toMs: toMs === undefined ? undefined : Math.max(toMs, group.toMs ?? toMs),
      };
  }
  return groups;
}

function findPartitions(overviews: readonly ClusterOverview[]): readonly Partition[] {
  const partitions: Partition[] = [];
  let previousKey = '';
  for (const overview of overviews) {
    const [largest = [], ...rest] = findConnectedGroups(overview);
    const names = rest.flat().toSorted();
    const key = names.join();
    const last = partitions.at(-1);
    if (key !== '' && key === previousKey && last !== undefined)
      partitions[partitions.length - 1] = { ...last, toMs: overview.atMs };
    else if (key !== '')
      partitions.push({ fromMs: overview.atMs, toMs: overview.atMs, names, otherSideCount: largest.length });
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
