import { SECOND_MS } from '../../../lib/time.ts';
import type { ClusterOverview, NodeOverview } from '../../health/overview.ts';
import { classifyPhase, findPhaseStart, isResponsivePhase, type PhasePeriod } from './phase.ts';
import { reconstructPeriods } from './recalled.ts';
import { downsampleSteps, type ThroughputStep } from './steps.ts';

export type { PhasePeriod as Period } from './phase.ts';

/** One node's row in the timeline: its periods, oldest first. Nothing is known about times without a period. */
export interface Lane {
  readonly url: string;
  readonly id: string | null;
  readonly name: string;
  readonly periods: readonly PhasePeriod[];
}

/** A gap between two overviews counts as unobserved if it is longer than this many polling intervals. */
const MISSED_INTERVALS_MAX = 5;

/** These limits keep a timeline within a few megabytes, however long the cluster is watched. */
const STEPS_MAX = 10_000;
const PERIODS_MAX = 5_000;

/** If a node is found down after being unresponsive for less than this, it counts as down for that entire time. */
export const SILENCE_BEFORE_DOWN_MS = 3_000;

const COMMIT_REGRESSION_MS_MAX = 10_000;

/** A commit index, and the time at which a node reported it. */
interface CommitSample {
  readonly index: number;
  readonly atMs: number;
}

/**
 * The history of a cluster: a lane of phases for each node, and the write throughput. It is built from successive
 * overviews, and from what the nodes report about the time before.
 */
export class Timeline {
  readonly #intervalMs: number;
  #lanes: readonly (Lane & { readonly periods: PhasePeriod[] })[] = [];
  #steps: ThroughputStep[] = [];
  #firstMs: number | undefined;
  #lastMs = Number.NEGATIVE_INFINITY;
  /** The highest commit index that any node has reported, with the time of the latest report. */
  #commit: CommitSample | undefined;
  #highestCommitSeenMs = 0;

  constructor({ intervalMs }: { readonly intervalMs: number }) {
    // Allow at least a second: a slow node can delay an overview by more than a short interval.
    this.#intervalMs = Math.max(intervalMs, SECOND_MS);
  }

  get lanes(): readonly Lane[] {
    return this.#lanes;
  }

  get steps(): readonly ThroughputStep[] {
    return this.#steps;
  }

  /** The time of the first overview. Anything earlier is reconstructed from the nodes' reports. */
  get firstMs(): number | undefined {
    return this.#firstMs;
  }

  add(overview: ClusterOverview): void {
    const { atMs, nodes } = overview;
    const lastMs = this.#lastMs;
    // `atMs` can be earlier than `lastMs` if this host's clock was set back.
    const isContinuous = atMs >= lastMs && atMs - lastMs <= MISSED_INTERVALS_MAX * this.#intervalMs;
    for (const node of nodes) {
      const { periods } = this.#upsertLane(node);
      if (isContinuous) extendPeriods(periods, node, overview, lastMs);
      else periods.push(...reconstructPeriods(node, overview, periods.at(-1)?.toMs));
      if (periods.length > PERIODS_MAX) periods.splice(0, PERIODS_MAX / 10);
    }
    const commit = findHighestCommitSample(overview);
    if (!isContinuous) this.#steps.push(...reconstructSteps(overview, lastMs));
    else if (atMs > lastMs) this.#steps.push(this.#buildStep(overview, commit));
    if (this.#steps.length > STEPS_MAX) this.#steps = downsampleSteps(this.#steps);
    if (commit !== undefined) this.#recordCommit(commit);
    this.#firstMs ??= atMs;
    this.#lastMs = atMs;
  }

  /**
   * Records a commit index. A lower one is ignored at first, because a new leader may learn of a commit a little
   * late. If it stays lower, a backup was restored.
   */
  #recordCommit(commit: CommitSample): void {
    const highest = this.#commit?.index ?? 0;
    const isHighest =
      commit.index >= highest || commit.atMs - this.#highestCommitSeenMs > COMMIT_REGRESSION_MS_MAX;
    if (isHighest) this.#highestCommitSeenMs = commit.atMs;
    this.#commit = isHighest ? commit : { ...commit, index: highest };
  }

  /**
   * Finds or creates a node's lane. Matches by id if possible, so that a node keeps its lane when its address
   * changes.
   */
  #upsertLane(node: NodeOverview): { readonly periods: PhasePeriod[] } {
    const { url, id } = node;
    const isNodeLane = (lane: Lane) => (id === null || lane.id === null ? lane.url === url : lane.id === id);
    const before = this.#lanes.find(isNodeLane);
    const periods = before?.periods ?? [];
    const lane = { url, id: id ?? before?.id ?? null, name: node.name ?? before?.name ?? url, periods };
    this.#lanes =
      before === undefined
        ? [...this.#lanes, lane]
        : this.#lanes.map((each) => (each === before ? lane : each));
    return lane;
  }

  #buildStep({ atMs, history }: ClusterOverview, commit: CommitSample | undefined): ThroughputStep {
    const fromMs = this.#lastMs;
    const before = this.#commit;
    // Use the times of the responses, not of the overviews: the delay between them varies when a node is slow.
    const seconds = ((commit?.atMs ?? 0) - (before?.atMs ?? 0)) / SECOND_MS;
    const isKnown = commit !== undefined && before !== undefined && seconds > 0;
    const latencies = history.commitP99Ms
      .slice(-Math.max(1, Math.round((atMs - fromMs) / SECOND_MS)))
      .filter((value) => value !== null);
    return {
      fromMs,
      toMs: atMs,
      writesPerSecond: isKnown ? Math.max(0, commit.index - before.index) / seconds : null,
      commitP99Ms: latencies.length === 0 ? null : Math.max(...latencies),
    };
  }
}

/**
 * Records a node's current phase, by extending its last period or starting a new one. `lastMs` is the time of the
 * previous overview.
 */
function extendPeriods(
  periods: PhasePeriod[],
  node: NodeOverview,
  overview: ClusterOverview,
  lastMs: number,
): void {
  const { atMs } = overview;
  const { term } = node;
  const phase = classifyPhase(node, overview);
  const last = periods.at(-1);
  if (last?.toMs === lastMs && last.phase === phase && (phase !== 'leader' || last.term === term)) {
    periods[periods.length - 1] = { ...last, term: term ?? last.term, toMs: atMs };
    return;
  }
  const sinceMs = Math.min(findPhaseStart(node, overview) ?? lastMs, atMs);
  // Unresponsiveness is detected late, so it may replace periods that were based on the node's last responses.
  const earliestMs = isResponsivePhase(phase)
    ? lastMs
    : (periods.findLast((period) => !isResponsivePhase(period.phase))?.toMs ?? 0);
  const fromMs = Math.max(sinceMs, earliestMs);
  while ((periods.at(-1)?.fromMs ?? Number.NEGATIVE_INFINITY) >= fromMs) periods.pop();
  const before = periods.at(-1);
  // A process that exits first looks unresponsive, so count a brief silence as part of the downtime.
  if (
    before?.phase === 'silent' &&
    phase === 'down' &&
    before.toMs - before.fromMs < SILENCE_BEFORE_DOWN_MS
  ) {
    periods[periods.length - 1] = { ...before, phase, toMs: atMs };
    return;
  }
  if (before !== undefined && before.toMs >= Math.min(lastMs, fromMs))
    periods[periods.length - 1] = { ...before, toMs: fromMs };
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
  const known = nodes.flatMap(({ commitIndex, answeredAtMs }) =>
    commitIndex === null ? [] : [{ index: commitIndex, atMs: answeredAtMs ?? atMs }],
  );
  return known.toSorted((a, b) => b.index - a.index || b.atMs - a.atMs)[0];
}
