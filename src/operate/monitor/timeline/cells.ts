import { SECOND_MS } from '../../../lib/time.ts';
import type { ClusterOverview } from '../../health/overview.ts';
import type { Phase } from './phase.ts';
import type { Step } from './steps.ts';
import type { Period, Timeline } from './timeline.ts';

/** A time until `toMs`, in `count` equal parts. */
export interface Grid {
  readonly toMs: number;
  readonly cellMs: number;
  readonly count: number;
}

/** The writes and their latency in one part of a grid; null if unknown. */
export type StepCell = Pick<Step, 'writesPerSecond' | 'commitP99Ms'>;

/** The average of the writes and the highest latency in each part. */
export function stepCells(steps: readonly Step[], grid: Grid): readonly StepCell[] {
  const writes = Array.from({ length: grid.count }, () => 0);
  const knownMs = Array.from({ length: grid.count }, () => 0);
  const latencies = Array.from({ length: grid.count }, (): number | null => null);
  for (const step of since(steps, grid)) {
    const { writesPerSecond, commitP99Ms } = step;
    for (const { cell, ms } of shares(step, grid)) {
      if (commitP99Ms !== null) latencies[cell] = Math.max(commitP99Ms, latencies[cell] ?? 0);
      if (writesPerSecond === null) continue;
      writes[cell] = (writes[cell] ?? 0) + writesPerSecond * ms;
      knownMs[cell] = (knownMs[cell] ?? 0) + ms;
    }
  }
  return knownMs.map((ms, cell) => ({
    writesPerSecond: ms === 0 ? null : (writes[cell] ?? 0) / ms,
    commitP99Ms: latencies[cell] ?? null,
  }));
}

/** From the one that matters most to the one that matters least. */
const BY_WEIGHT: readonly Phase[] = [
  'down',
  'paused',
  'silent',
  'no-contact',
  'starting',
  'leader',
  'follower',
];

/**
 * What a node did in each part. Periods begin and end at the nearest border, but each has a part: of several, the one that
 * matters most gets it, so that a short failure is not lost in a long time.
 */
export function phaseCells(periods: readonly Period[], grid: Grid): readonly (Phase | undefined)[] {
  const { toMs, cellMs, count } = grid;
  const cells = Array.from({ length: count }, (): Phase | undefined => undefined);
  const weight = (phase: Phase | undefined) =>
    phase === undefined ? BY_WEIGHT.length : BY_WEIGHT.indexOf(phase);
  const place = (ms: number) => count - (toMs - ms) / cellMs;
  for (const { phase, ...period } of since(periods, grid)) {
    const [from, to] = [place(period.fromMs), place(period.toMs)];
    const isShort = Math.round(from) === Math.round(to);
    const first = isShort ? Math.floor((from + to) / 2) : Math.round(from);
    const end = isShort ? first + 1 : Math.round(to);
    for (let cell = Math.max(0, first); cell < Math.min(end, count); cell++)
      if (weight(phase) < weight(cells[cell])) cells[cell] = phase;
  }
  return cells;
}

const SECONDS = 60;

/** One value for each of the last 60 seconds. */
export function lastMinuteOf(
  { steps }: Timeline,
  { atMs }: Pick<ClusterOverview, 'atMs'>,
): ClusterOverview['history'] {
  const cells = stepCells(steps, { toMs: atMs, cellMs: SECOND_MS, count: SECONDS });
  return {
    writesPerSecond: cells.map(({ writesPerSecond }) =>
      writesPerSecond === null ? null : Math.round(writesPerSecond),
    ),
    commitP99Ms: cells.map(({ commitP99Ms }) => commitP99Ms),
  };
}

interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The last ones, which reach into the grid. */
function since<S extends Span>(spans: readonly S[], { toMs, cellMs, count }: Grid): readonly S[] {
  const beginMs = toMs - cellMs * count;
  return spans.slice(spans.findLastIndex((span) => span.toMs <= beginMs) + 1);
}

/** The parts that a time touches, and for how long. */
function* shares(
  { fromMs, toMs }: Span,
  { toMs: endMs, cellMs, count }: Grid,
): Generator<{ readonly cell: number; readonly ms: number }> {
  const beginMs = endMs - cellMs * count;
  const last = Math.min(count, Math.ceil((toMs - beginMs) / cellMs));
  for (let cell = Math.max(0, Math.floor((fromMs - beginMs) / cellMs)); cell < last; cell++) {
    const cellFromMs = beginMs + cell * cellMs;
    yield { cell, ms: Math.min(toMs, cellFromMs + cellMs) - Math.max(fromMs, cellFromMs) };
  }
}
