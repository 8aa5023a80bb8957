import { SECOND_MS } from '../../../lib/time.ts';
import type { ClusterOverview, NodeOverview } from '../../health/overview.ts';
import { isAnswering, type Period, phaseOf, phaseSince } from './phase.ts';
import { recalled } from './recalled.ts';
import { coarser, type Step } from './steps.ts';

export type { Period } from './phase.ts';

/** The past of one node, the oldest period first. Nothing is known about times without a period. */
export interface Lane {
  readonly url: string;
  readonly id: string | null;
  readonly name: string;
  readonly periods: readonly Period[];
}

/** Longer pauses between two overviews, in times of the usual one, were not watched. */
const MISSED_INTERVALS = 5;

/** These limits keep a few megabytes, however long one watches. */
const STEPS_MAX = 10_000;
const PERIODS_MAX = 5_000;

/** A node that is down after a shorter silence was down from its beginning. */
export const SILENT_END_MS = 3_000;

const RESTORED_MS = 10_000;

/** A commit index, and when a node told it. */
interface Commit {
  readonly index: number;
  readonly atMs: number;
}

/** What was seen of a cluster, from one overview to the next, and what the nodes tell about the time before. */
export class Timeline {
  readonly #intervalMs: number;
  #lanes: readonly (Lane & { readonly periods: Period[] })[] = [];
  #steps: Step[] = [];
  #firstMs: number | undefined;
  #lastMs = Number.NEGATIVE_INFINITY;
  /** The highest that any node has told, and when it was last as high. */
  #commit: Commit | undefined;
  #highestMs = 0;

  constructor({ intervalMs }: { readonly intervalMs: number }) {
    // A node that is slow to answer delays an overview by more than a short interval.
    this.#intervalMs = Math.max(intervalMs, SECOND_MS);
  }

  get lanes(): readonly Lane[] {
    return this.#lanes;
  }

  get steps(): readonly Step[] {
    return this.#steps;
  }

  /** The time of the first overview. What was before is known from the nodes. */
  get firstMs(): number | undefined {
    return this.#firstMs;
  }

  add(overview: ClusterOverview): void {
    const { atMs, nodes } = overview;
    const lastMs = this.#lastMs;
    // The clock of this machine may have been set back.
    const isWatched = atMs >= lastMs && atMs - lastMs <= MISSED_INTERVALS * this.#intervalMs;
    for (const node of nodes) {
      const { periods } = this.#laneOf(node);
      if (isWatched) extend(periods, node, overview, lastMs);
      else periods.push(...recalled(node, overview, periods.at(-1)?.toMs));
      if (periods.length > PERIODS_MAX) periods.splice(0, PERIODS_MAX / 10);
    }
    const commit = highestCommit(overview);
    if (!isWatched) this.#steps.push(...recalledSteps(overview, lastMs));
    else if (atMs > lastMs) this.#steps.push(this.#stepTo(overview, commit));
    if (this.#steps.length > STEPS_MAX) this.#steps = coarser(this.#steps);
    if (commit !== undefined) this.#keep(commit);
    this.#firstMs ??= atMs;
    this.#lastMs = atMs;
  }

  /** The next leader may know of a commit a moment later. After a longer time, a backup was restored. */
  #keep(commit: Commit): void {
    const highest = this.#commit?.index ?? 0;
    const isHighest = commit.index >= highest || commit.atMs - this.#highestMs > RESTORED_MS;
    if (isHighest) this.#highestMs = commit.atMs;
    this.#commit = isHighest ? commit : { ...commit, index: highest };
  }

  /** A node keeps its lane when it moves to another address. */
  #laneOf(node: NodeOverview): { readonly periods: Period[] } {
    const { url, id } = node;
    const isIts = (lane: Lane) => (id === null || lane.id === null ? lane.url === url : lane.id === id);
    const before = this.#lanes.find(isIts);
    const periods = before?.periods ?? [];
    const lane = { url, id: id ?? before?.id ?? null, name: node.name ?? before?.name ?? url, periods };
    this.#lanes =
      before === undefined
        ? [...this.#lanes, lane]
        : this.#lanes.map((each) => (each === before ? lane : each));
    return lane;
  }

  #stepTo({ atMs, history }: ClusterOverview, commit: Commit | undefined): Step {
    const fromMs = this.#lastMs;
    const before = this.#commit;
    // The answers are older than the overview, by a time that changes when a node is slow to answer.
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

/** Adds what a node does now. It has begun after the overview at `lastMs`. */
function extend(periods: Period[], node: NodeOverview, overview: ClusterOverview, lastMs: number): void {
  const { atMs } = overview;
  const { term } = node;
  const phase = phaseOf(node, overview);
  const last = periods.at(-1);
  if (last?.toMs === lastMs && last.phase === phase && (phase !== 'leader' || last.term === term)) {
    periods[periods.length - 1] = { ...last, term: term ?? last.term, toMs: atMs };
    return;
  }
  const sinceMs = Math.min(phaseSince(node, overview) ?? lastMs, atMs);
  // Silence is noticed late. Until then, the last answers counted.
  const earliestMs = isAnswering(phase)
    ? lastMs
    : (periods.findLast((period) => !isAnswering(period.phase))?.toMs ?? 0);
  const fromMs = Math.max(sinceMs, earliestMs);
  while ((periods.at(-1)?.fromMs ?? Number.NEGATIVE_INFINITY) >= fromMs) periods.pop();
  const before = periods.at(-1);
  // A connection of a process that ends is silent at first.
  if (before?.phase === 'silent' && phase === 'down' && before.toMs - before.fromMs < SILENT_END_MS) {
    periods[periods.length - 1] = { ...before, phase, toMs: atMs };
    return;
  }
  if (before !== undefined && before.toMs >= Math.min(lastMs, fromMs))
    periods[periods.length - 1] = { ...before, toMs: fromMs };
  periods.push({ fromMs, toMs: atMs, phase, term });
}

/** The seconds that the nodes remember, after `afterMs`. */
function recalledSteps({ atMs, history }: ClusterOverview, afterMs: number): readonly Step[] {
  const { writesPerSecond, commitP99Ms } = history;
  return writesPerSecond.flatMap((writes, i) => {
    const toMs = atMs - (writesPerSecond.length - 1 - i) * SECOND_MS;
    const latency = commitP99Ms.at(i - writesPerSecond.length) ?? null;
    if (toMs - SECOND_MS < afterMs || (writes === null && latency === null)) return [];
    return [{ fromMs: toMs - SECOND_MS, toMs, writesPerSecond: writes, commitP99Ms: latency }];
  });
}

function highestCommit({ nodes, atMs }: ClusterOverview): Commit | undefined {
  const known = nodes.flatMap(({ commitIndex, answeredAtMs }) =>
    commitIndex === null ? [] : [{ index: commitIndex, atMs: answeredAtMs ?? atMs }],
  );
  return known.toSorted((a, b) => b.index - a.index || b.atMs - a.atMs)[0];
}
