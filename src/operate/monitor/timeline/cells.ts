// Resamples a timeline onto a grid of equally long cells, such as the columns of a chart.

import { SECOND_MS } from '../../../lib/time.ts';
import type { TimeSpan } from '../../health/leaderships.ts';
import type { ClusterOverview } from '../../health/overview.ts';
import type { Phase, PhasePeriod } from './phase.ts';
import type { ThroughputStep, Timeline } from './timeline.ts';

/** `count` consecutive cells of `cellMs` each, ending at `toMs`. */
export interface TimeGrid {
  readonly toMs: number;
  readonly cellMs: number;
  readonly count: number;
}

/** Each value is null if unknown. */
export type ThroughputCell = Pick<ThroughputStep, 'writesPerSecond' | 'commitP99Ms'>;

/** Returns the average write rate and the highest latency in each cell. */
export function computeThroughputCells(steps: readonly ThroughputStep[], grid: TimeGrid): readonly ThroughputCell[] {
  const weightedRateSums = Array.from({ length: grid.count }, () => 0);
  const knownRateDurationsMs = Array.from({ length: grid.count }, () => 0);
  const maxLatenciesMs = computePeakCells(steps, 'commitP99Ms', grid);
  for (const step of dropBeforeGrid(steps, grid)) {
    const { writesPerSecond } = step;
    if (writesPerSecond === null) continue;
    for (const { cell, overlapMs } of splitAcrossCells(step, grid)) {
      weightedRateSums[cell] = (weightedRateSums[cell] ?? 0) + writesPerSecond * overlapMs;
      knownRateDurationsMs[cell] = (knownRateDurationsMs[cell] ?? 0) + overlapMs;
    }
  }
  return knownRateDurationsMs.map((durationMs, cell) => ({
    writesPerSecond: durationMs === 0 ? null : (weightedRateSums[cell] ?? 0) / durationMs,
    commitP99Ms: maxLatenciesMs[cell] ?? null,
  }));
}

/** Returns the highest value of a metric in each cell, or null if it is unknown. */
export function computePeakCells<M extends string>(
  steps: readonly (TimeSpan & Record<NoInfer<M>, number | null>)[],
  metric: M,
  grid: TimeGrid,
): readonly (number | null)[] {
  const peaks = Array.from({ length: grid.count }, (): number | null => null);
  for (const step of dropBeforeGrid(steps, grid)) {
    const value: number | null = step[metric];
    if (value === null) continue;
    for (const { cell } of splitAcrossCells(step, grid)) peaks[cell] = Math.max(value, peaks[cell] ?? 0);
  }
  return peaks;
}

/** The phases (states of a node, as the monitor observes them), most severe first. */
const PHASES_BY_SEVERITY: readonly Phase[] = [
  'down',
  'paused',
  'silent',
  'no-contact',
  'starting',
  'leader',
  'follower',
];

/**
 * Returns a node's phase in each cell. Periods are rounded to cell boundaries, but each covers at least one cell. If
 * several share a cell, the most severe wins, so that a short failure stays visible on a long timeline.
 */
export function computePhaseCells(periods: readonly PhasePeriod[], grid: TimeGrid): readonly (Phase | undefined)[] {
  const { toMs, cellMs, count } = grid;
  const cells = Array.from({ length: count }, (): Phase | undefined => undefined);
  const getSeverityRank = (phase: Phase | undefined) =>
    phase === undefined ? PHASES_BY_SEVERITY.length : PHASES_BY_SEVERITY.indexOf(phase);
  const toCellPosition = (atMs: number) => count - (toMs - atMs) / cellMs;
  for (const { phase, ...period } of dropBeforeGrid(periods, grid)) {
    const [startPosition, endPosition] = [toCellPosition(period.fromMs), toCellPosition(period.toMs)];
    const roundsToNoCell = Math.round(startPosition) === Math.round(endPosition);
    const firstCell = roundsToNoCell ? Math.floor((startPosition + endPosition) / 2) : Math.round(startPosition);
    const endCell = roundsToNoCell ? firstCell + 1 : Math.round(endPosition);
    for (let cell = Math.max(0, firstCell); cell < Math.min(endCell, count); cell++)
      if (getSeverityRank(phase) < getSeverityRank(cells[cell])) cells[cell] = phase;
  }
  return cells;
}

export const HISTORY_SECONDS = 60;

export function computeLastMinuteHistory(
  { steps }: Timeline,
  { atMs }: Pick<ClusterOverview, 'atMs'>,
): ClusterOverview['history'] {
  const cells = computeThroughputCells(steps, { toMs: atMs, cellMs: SECOND_MS, count: HISTORY_SECONDS });
  return {
    writesPerSecond: cells.map(({ writesPerSecond }) =>
      writesPerSecond === null ? null : Math.round(writesPerSecond),
    ),
    commitP99Ms: cells.map(({ commitP99Ms }) => commitP99Ms),
  };
}

/** Drops the spans that end before the grid starts. The spans must be in time order. */
function dropBeforeGrid<S extends TimeSpan>(spans: readonly S[], { toMs, cellMs, count }: TimeGrid): readonly S[] {
  const gridStartMs = toMs - cellMs * count;
  return spans.slice(spans.findLastIndex((span) => span.toMs <= gridStartMs) + 1);
}

function* splitAcrossCells(
  { fromMs, toMs }: TimeSpan,
  { toMs: gridEndMs, cellMs, count }: TimeGrid,
): Generator<{ readonly cell: number; readonly overlapMs: number }> {
  const gridStartMs = gridEndMs - cellMs * count;
  const endCell = Math.min(count, Math.ceil((toMs - gridStartMs) / cellMs));
  for (let cell = Math.max(0, Math.floor((fromMs - gridStartMs) / cellMs)); cell < endCell; cell++) {
    const cellFromMs = gridStartMs + cell * cellMs;
    yield { cell, overlapMs: Math.min(toMs, cellFromMs + cellMs) - Math.max(fromMs, cellFromMs) };
  }
}
