// Builds a cluster's history from successive overviews, one per poll. A phase is a node's state as seen from outside,
// such as leader, follower or down; a period is an interval that the node spent in one phase.

import { SECOND_MS } from '../../../lib/time.ts';
import { getNodeLabel, hasLeftCluster } from '../../health/describe-overview.ts';
import { isKind } from '../../health/event-kind.ts';
import type { TimeSpan } from '../../health/leaderships.ts';
import { listLeaderships } from '../../health/leaderships.ts';
import type { ClusterEvent, ClusterOverview, NodeOverview } from '../../health/overview.ts';
import { appendDelays, type DelayStep } from './node-delays.ts';
import {
  classifyPhase,
  findNodeStateSinceMs,
  isResponsivePhase,
  maxOrNull,
  type Phase,
  type PhasePeriod,
} from './phase.ts';

/** One node's row in the timeline: its periods, oldest first. Nothing is known about times without a period. */
export interface Lane {
  readonly url: string;
  readonly id: string | null;
  readonly name: string;
  readonly periods: readonly PhasePeriod[];
}

/** Finds the node of a lane in one overview: by its id or, if that is unknown, by its address. */
export function findLaneNode(
  { nodes }: ClusterOverview,
  { id, url }: Pick<Lane, 'id' | 'url'>,
): NodeOverview | undefined {
  return nodes.find((node) => (id === null ? node.url === url : node.id === id));
}

/** A gap between two overviews counts as unobserved if it is longer than this many polling intervals. */
const MISSED_INTERVALS_MAX = 5;

/** These limits keep a timeline within a few megabytes, however long the cluster is watched. */
const THROUGHPUT_STEPS_MAX = 10_000;
const PERIODS_MAX = 5_000;

/** If a node is found down after being unresponsive for less than this, it counts as down for that entire time. */
export const SILENCE_BEFORE_DOWN_MS = 3_000;

/** A drop of the commit index is ignored until it has lasted this long. */
const COMMIT_REGRESSION_MS_MAX = 10_000;

interface CommitSample {
  readonly index: number;
  readonly atMs: number;
}

/** If reconstructed periods overlap, the phase listed first wins. For example, a paused leader counts as paused. */
const PHASES_BY_PRECEDENCE: readonly Phase[] = [
  'down',
  'starting',
  'paused',
  'silent',
  'no-contact',
  'leader',
  'follower',
];

/** The cluster's write rate and commit latency between two overviews. */
export interface ThroughputStep extends TimeSpan {
  /** Derived from the growth of the commit index, which continues across leader changes. Null if no node reported it. */
  readonly writesPerSecond: number | null;
  readonly commitP99Ms: number | null;
}

/** A cluster's phases per node and write throughput. Unobserved times are reconstructed from the nodes' events. */
export class Timeline {
  readonly #intervalMs: number;
  #lanes: readonly (Lane & { readonly periods: PhasePeriod[] })[] = [];
  #steps: ThroughputStep[] = [];
  readonly #delaysById = new Map<string | null, readonly DelayStep[]>();
  /** The nodes that the previous overview could not observe. */
  #unobservedIds: readonly (string | null)[] = [];
  #firstOverviewAtMs: number | undefined;
  #lastOverviewAtMs = Number.NEGATIVE_INFINITY;
  /** The highest commit index reported so far. Its `atMs` is that of the latest sample, even if that sample was lower. */
  #highestCommit: CommitSample | undefined;
  #highestCommitConfirmedAtMs = 0;

  constructor({ intervalMs }: { readonly intervalMs: number }) {
    // Assume at least a second: a slow node can delay a poll, and that delay must not count as an unobserved gap.
    this.#intervalMs = Math.max(intervalMs, SECOND_MS);
  }

  get lanes(): readonly Lane[] {
    return this.#lanes;
  }

  get steps(): readonly ThroughputStep[] {
    return this.#steps;
  }

  /** The time of the first overview. Anything earlier is reconstructed from the nodes' reports. */
  get firstOverviewAtMs(): number | undefined {
    return this.#firstOverviewAtMs;
  }

  getDelays({ id }: NodeOverview): readonly DelayStep[] {
    return this.#delaysById.get(id) ?? [];
  }

  add(overview: ClusterOverview): void {
    const { atMs, nodes } = overview;
    const previousAtMs = this.#lastOverviewAtMs;
    // `atMs` can be earlier than the previous overview if this host's clock was set back.
    const isContinuous = atMs >= previousAtMs && atMs - previousAtMs <= MISSED_INTERVALS_MAX * this.#intervalMs;
    for (const node of nodes) {
      const { periods } = this.#upsertLane(node);
      if (hasLeftCluster(node) || node.isUnobserved) continue;
      if (isContinuous && !this.#unobservedIds.includes(node.id)) extendPeriods(periods, node, overview, previousAtMs);
      else periods.push(...reconstructPeriods(node, overview, periods.at(-1)?.toMs));
      if (periods.length > PERIODS_MAX) periods.splice(0, PERIODS_MAX / 10);
      if (isContinuous)
        this.#delaysById.set(node.id, appendDelays(this.getDelays(node), node, { fromMs: previousAtMs, toMs: atMs }));
    }
    this.#unobservedIds = nodes.filter((node) => node.isUnobserved).map(({ id }) => id);
    const commit = findHighestCommitSample(overview);
    if (!isContinuous) this.#steps.push(...reconstructSteps(overview, previousAtMs));
    else if (atMs > previousAtMs) this.#steps.push(this.#buildStep(overview, commit));
    if (this.#steps.length > THROUGHPUT_STEPS_MAX) this.#steps = downsampleSteps(this.#steps);
    if (commit !== undefined) this.#recordCommit(commit);
    this.#firstOverviewAtMs ??= atMs;
    this.#lastOverviewAtMs = atMs;
  }

  /**
   * Updates the highest commit index. Ignores a brief drop, because a new leader may learn of a commit late. Accepts a
   * lasting drop, which means that a backup was restored.
   */
  #recordCommit(commit: CommitSample): void {
    const highest = this.#highestCommit?.index ?? 0;
    const isAccepted =
      commit.index >= highest || commit.atMs - this.#highestCommitConfirmedAtMs > COMMIT_REGRESSION_MS_MAX;
    if (isAccepted) this.#highestCommitConfirmedAtMs = commit.atMs;
    this.#highestCommit = isAccepted ? commit : { ...commit, index: highest };
  }

  /** Finds or creates a node's lane. Matches by id if possible, so that a node keeps its lane when its address changes. */
  #upsertLane(node: NodeOverview): { readonly periods: PhasePeriod[] } {
    const { url, id } = node;
    const isNodeLane = (lane: Lane) => (id === null || lane.id === null ? lane.url === url : lane.id === id);
    const existing = this.#lanes.find(isNodeLane);
    // An address that never responded may turn out to be a tunnel, whose failures were not the node's.
    const periods = existing === undefined || (existing.id === null && node.advertisedUrl) ? [] : existing.periods;
    const lane = { url, id: id ?? existing?.id ?? null, name: node.name ?? existing?.name ?? url, periods };
    this.#lanes =
      existing === undefined ? [...this.#lanes, lane] : this.#lanes.map((each) => (each === existing ? lane : each));
    return lane;
  }

  #buildStep({ atMs, history }: ClusterOverview, commit: CommitSample | undefined): ThroughputStep {
    const fromMs = this.#lastOverviewAtMs;
    const previousCommit = this.#highestCommit;
    // Use the times of the responses, not of the overviews: a slow node delays an overview by a varying amount.
    const seconds = ((commit?.atMs ?? 0) - (previousCommit?.atMs ?? 0)) / SECOND_MS;
    const isRateKnown = commit !== undefined && previousCommit !== undefined && seconds > 0;
    const latencies = history.commitP99Ms
      .slice(-Math.max(1, Math.round((atMs - fromMs) / SECOND_MS)))
      .filter((value) => value !== null);
    return {
      fromMs,
      toMs: atMs,
      writesPerSecond: isRateKnown ? Math.max(0, commit.index - previousCommit.index) / seconds : null,
      commitP99Ms: latencies.length === 0 ? null : Math.max(...latencies),
    };
  }
}

/** Records a node's current phase, by extending its last period or starting a new one. */
function extendPeriods(
  periods: PhasePeriod[],
  node: NodeOverview,
  overview: ClusterOverview,
  previousAtMs: number,
): void {
  const { atMs } = overview;
  const { term } = node;
  const phase = classifyPhase(node, overview);
  const last = periods.at(-1);
  if (last?.toMs === previousAtMs && last.phase === phase && (phase !== 'leader' || last.term === term)) {
    periods[periods.length - 1] = { ...last, term: term ?? last.term, toMs: atMs };
    return;
  }
  const phaseStartMs = Math.min(findNodeStateSinceMs(node, overview) ?? previousAtMs, atMs);
  // An outage is detected late, so its period may be backdated as far as the end of the previous outage. Other phases
  // start no earlier than the previous overview.
  const earliestStartMs = isResponsivePhase(phase)
    ? previousAtMs
    : (periods.findLast((period) => !isResponsivePhase(period.phase))?.toMs ?? 0);
  const fromMs = Math.max(phaseStartMs, earliestStartMs);
  while ((periods.at(-1)?.fromMs ?? Number.NEGATIVE_INFINITY) >= fromMs) periods.pop();
  const preceding = periods.at(-1);
  // A process that has exited looks unresponsive at first, so count a brief silence as part of the downtime.
  if (preceding?.phase === 'silent' && phase === 'down' && preceding.toMs - preceding.fromMs < SILENCE_BEFORE_DOWN_MS) {
    periods[periods.length - 1] = { ...preceding, phase, toMs: atMs };
    return;
  }
  if (preceding !== undefined && preceding.toMs >= Math.min(previousAtMs, fromMs))
    periods[periods.length - 1] = { ...preceding, toMs: fromMs };
  periods.push({ fromMs, toMs: atMs, phase, term });
}

/** Builds one step for each second of history that the nodes report after `afterMs`. */
function reconstructSteps({ atMs, history }: ClusterOverview, afterMs: number): readonly ThroughputStep[] {
  const { writesPerSecond, commitP99Ms } = history;
  return writesPerSecond.flatMap((writes, i) => {
    const toMs = atMs - (writesPerSecond.length - 1 - i) * SECOND_MS;
    const latency = commitP99Ms.at(i - writesPerSecond.length) ?? null;
    if (toMs - SECOND_MS < afterMs || (writes === null && latency === null)) return [];
    return [{ fromMs: toMs - SECOND_MS, toMs, writesPerSecond: writes, commitP99Ms: latency }];
  });
}

function findHighestCommitSample({ nodes, atMs }: ClusterOverview): CommitSample | undefined {
  const samples = nodes.flatMap(({ commitIndex, answeredAtMs }) =>
    commitIndex === null ? [] : [{ index: commitIndex, atMs: answeredAtMs ?? atMs }],
  );
  return samples.toSorted((a, b) => b.index - a.index || b.atMs - a.atMs)[0];
}

/** Reconstructs a node's periods after `afterMs` from one overview's events, oldest first, possibly with gaps. */
export function reconstructPeriods(node: NodeOverview, overview: ClusterOverview, afterMs = 0): readonly PhasePeriod[] {
  const { atMs } = overview;
  const phase = classifyPhase(node, overview);
  const candidates = [...listCandidatePeriods(node, overview)]
    .map((candidate) => ({
      ...candidate,
      fromMs: Math.max(candidate.fromMs, afterMs),
      toMs: Math.min(candidate.toMs, atMs),
    }))
    .filter(({ fromMs, toMs }) => fromMs < toMs)
    .sort((a, b) => PHASES_BY_PRECEDENCE.indexOf(a.phase) - PHASES_BY_PRECEDENCE.indexOf(b.phase));
  const boundaries = [...new Set(candidates.flatMap(({ fromMs, toMs }) => [fromMs, toMs]))].sort((a, b) => a - b);
  const periods: PhasePeriod[] = [];
  for (const [i, toMs] of boundaries.entries()) {
    const fromMs = boundaries[i - 1] ?? toMs;
    const candidate = candidates.find((each) => each.fromMs <= fromMs && each.toMs >= toMs);
    if (candidate === undefined || fromMs === toMs) continue;
    const last = periods.at(-1);
    if (last?.toMs === fromMs && last.phase === candidate.phase && last.term === candidate.term)
      periods[periods.length - 1] = { ...last, toMs };
    else periods.push({ ...candidate, fromMs, toMs });
  }
  const last = periods.at(-1);
  if (last?.toMs === atMs && last.phase === phase) return periods;
  return [...periods, { fromMs: atMs, toMs: atMs, phase, term: node.term }];
}

/** Yields every period that the overview implies for a node. The periods may overlap. */
function* listCandidatePeriods(node: NodeOverview, overview: ClusterOverview): Generator<PhasePeriod> {
  const { atMs, leaderForMs, events } = overview;
  const name = getNodeLabel(node);
  const phase = classifyPhase(node, overview);
  const leaderPeriods = listLeaderships(overview);
  for (const { node: leader, ...leaderPeriod } of leaderPeriods)
    if (leader === name) yield { ...leaderPeriod, phase: 'leader' };
  if (phase !== 'follower')
    yield { fromMs: findNodeStateSinceMs(node, overview) ?? atMs, toMs: atMs, phase, term: node.term };
  // A node's own events are available only while it responds.
  const nodeEvents = isResponsivePhase(phase) ? events.filter((event) => event.node === name) : [];
  const startedAtMs = nodeEvents.find(({ type }) => type === 'started')?.atMs ?? 0;
  const currentRun = isResponsivePhase(phase) ? [{ fromMs: startedAtMs, toMs: atMs }] : [];
  const leaderElectedAtMs = leaderForMs === null ? atMs : atMs - leaderForMs;
  for (const { fromMs, toMs } of [...leaderPeriods, { fromMs: leaderElectedAtMs, toMs: atMs }])
    for (const run of [...(node.pastContacts ?? []), ...currentRun])
      yield { fromMs: Math.max(fromMs, run.fromMs), toMs: Math.min(toMs, run.toMs), phase: 'follower', term: null };
  for (const event of nodeEvents) {
    // Recordings from earlier releases lack `leaderlessMs`, so assume no leader until the next election.
    const nextElectionAtMs = leaderPeriods.find(({ fromMs }) => fromMs >= event.atMs)?.fromMs ?? atMs;
    yield* inferOutages({ leaderlessMs: nextElectionAtMs - event.atMs, ...event });
  }
}

/** Yields the outages that an event implies: downtime before a restart (`awayMs`), a pause, or no leader. */
function* inferOutages(event: ClusterEvent): Generator<PhasePeriod> {
  const { atMs, awayMs = 0, pausedMs = 0, leaderlessMs = 0 } = event;
  if (awayMs > 0) yield { fromMs: atMs - awayMs, toMs: atMs, phase: 'silent', term: null };
  if (pausedMs > 0) yield { fromMs: atMs - pausedMs, toMs: atMs, phase: 'paused', term: null };
  if (isKind(event, 'started', 'leaderless'))
    yield { fromMs: atMs, toMs: atMs + leaderlessMs, phase: 'no-contact', term: null };
}

/** Merges the older half of the steps in pairs, so that resolution decreases with age. */
function downsampleSteps(steps: readonly ThroughputStep[]): ThroughputStep[] {
  const half = Math.floor(steps.length / 2);
  const older: ThroughputStep[] = [];
  for (let i = 0; i < half; i += 2) {
    const [a, b] = [steps[i], steps[i + 1]];
    if (a !== undefined) older.push(b === undefined ? a : mergeSteps(a, b));
  }
  return [...older, ...steps.slice(2 * Math.ceil(half / 2))];
}

/** Merges two consecutive steps. Any unobserved gap between them is ignored, because it is too old to matter. */
function mergeSteps(a: ThroughputStep, b: ThroughputStep): ThroughputStep {
  const [aDurationMs, bDurationMs] = [a.toMs - a.fromMs, b.toMs - b.fromMs];
  return {
    fromMs: a.fromMs,
    toMs: b.toMs,
    writesPerSecond:
      a.writesPerSecond === null || b.writesPerSecond === null
        ? (a.writesPerSecond ?? b.writesPerSecond)
        : (a.writesPerSecond * aDurationMs + b.writesPerSecond * bDurationMs) / (aDurationMs + bDurationMs),
    commitP99Ms: maxOrNull(a.commitP99Ms, b.commitP99Ms),
  };
}
