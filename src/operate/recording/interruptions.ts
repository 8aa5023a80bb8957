import type { ClusterOverview } from '../health/overview.ts';
import type { Lane } from '../monitor/timeline/timeline.ts';
import { ELECTION_MS_MAX, type Reign, reignsIn, SHORT_MS } from './reigns.ts';

/** In milliseconds since 1970. */
export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/** When nobody could write, and when that is unknown. At all other times, writes were accepted. */
export interface Interruptions {
  readonly refused: readonly Span[];
  readonly unknown: readonly Span[];
}

/**
 * An overview tells only of its moment, but without a leader nobody can write, and the lanes know more exactly when there
 * was none.
 */
export function interruptionsIn(
  lanes: readonly Lane[],
  overviews: readonly ClusterOverview[],
): Interruptions {
  const reigns = reignsIn(lanes);
  // For a moment after a leader has failed, the others still follow it, and no overview knows more.
  const doubts = doubtsIn(overviews).filter(({ fromMs, toMs }) => toMs - fromMs > ELECTION_MS_MAX);
  const leaderless = timesWithoutLeader(reigns, overviews).filter(
    (time) => !doubts.some((doubt) => overlaps(time, doubt)),
  );
  return {
    refused: union([...leaderless, ...refusalsIn(overviews, reigns)]).filter(
      ({ fromMs, toMs }) => toMs - fromMs >= SHORT_MS,
    ),
    unknown: doubts.filter((doubt) => !hasWrites(doubt, overviews)),
  };
}

export function overlaps(a: Span, b: Span): boolean {
  return a.fromMs < b.toMs && b.fromMs < a.toMs;
}

function timesWithoutLeader(
  reigns: readonly Reign[],
  overviews: readonly ClusterOverview[],
): readonly Span[] {
  const [startMs, endMs] = [overviews[0]?.atMs ?? 0, overviews.at(-1)?.atMs ?? 0];
  return [...reigns, undefined]
    .map((next, i) => ({ fromMs: reigns[i - 1]?.toMs ?? startMs, toMs: next?.fromMs ?? endMs }))
    .filter(({ fromMs, toMs }) => toMs > fromMs);
}

/** Each until the next overview, or until the next leader. */
function refusalsIn(overviews: readonly ClusterOverview[], reigns: readonly Reign[]): readonly Span[] {
  return overviews.flatMap(({ atMs, writes }, i) => {
    if (writes !== 'refused') return [];
    const next = reigns.find(({ fromMs }) => fromMs > atMs);
    const toMs = Math.min(overviews[i + 1]?.atMs ?? atMs, next?.fromMs ?? Number.POSITIVE_INFINITY);
    return [{ fromMs: atMs, toMs }];
  });
}

/** From the first to the last of the overviews in a row that do not know whether writes are accepted. */
function doubtsIn(overviews: readonly ClusterOverview[]): readonly Span[] {
  const doubts: Span[] = [];
  for (const [i, { atMs, writes }] of overviews.entries()) {
    if (writes !== 'unknown') continue;
    const before = overviews[i - 1]?.writes === 'unknown' ? doubts.pop() : undefined;
    doubts.push({ fromMs: before?.fromMs ?? atMs, toMs: atMs });
  }
  return doubts;
}

/** Whether an entry was committed in a time. */
function hasWrites({ fromMs, toMs }: Span, overviews: readonly ClusterOverview[]): boolean {
  const known = overviews
    .filter(({ atMs }) => atMs >= fromMs && atMs <= toMs)
    .flatMap(({ nodes }) => {
      const indexes = nodes.flatMap(({ commitIndex }) => commitIndex ?? []);
      return indexes.length === 0 ? [] : [Math.max(...indexes)];
    });
  return (known.at(-1) ?? 0) > (known[0] ?? 0);
}

function union(spans: readonly Span[]): readonly Span[] {
  const joined: Span[] = [];
  for (const span of spans.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = joined.at(-1);
    if (last === undefined || span.fromMs > last.toMs) joined.push(span);
    else joined[joined.length - 1] = { ...last, toMs: Math.max(last.toMs, span.toMs) };
  }
  return joined;
}
