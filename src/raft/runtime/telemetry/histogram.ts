import { sum } from '../../../lib/math.ts';
import { LATENCY_BOUNDS_MS, type Latency, type RecentLatency } from '../../stats.ts';

/** The time window of the `recent` statistics. */
export const RECENT_SECONDS = 5;
export const HISTORY_SECONDS = 60;

interface BucketTotals {
  /** The number of samples in each bucket, cumulative since the histogram was created. */
  readonly counts: Float64Array;
  /** The longest duration recorded since the previous totals. */
  readonly maxMs: number;
}

/** A latency histogram. Retains its totals for each second of the last minute, to compute recent percentiles. */
export class Histogram {
  /** One bucket for each of `LATENCY_BOUNDS_MS`, and one for longer durations. */
  readonly #counts = new Float64Array(LATENCY_BOUNDS_MS.length + 1);
  readonly #totalsBySecond: BucketTotals[] = [];
  #sumMs = 0;
  #currentSecondMaxMs = 0;

  record(durationMs: number): void {
    const bucket = findBucket(durationMs);
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1;
    this.#sumMs += durationMs;
    if (durationMs > this.#currentSecondMaxMs) this.#currentSecondMaxMs = durationMs;
  }

  finishSecond(): void {
    this.#totalsBySecond.push({ counts: this.#counts.slice(), maxMs: this.#currentSecondMaxMs });
    this.#currentSecondMaxMs = 0;
    if (this.#totalsBySecond.length > HISTORY_SECONDS + 1) this.#totalsBySecond.shift();
  }

  getLatency(): Latency {
    const buckets = [...this.#counts];
    return { count: sum(buckets), sumMs: this.#sumMs, buckets, recent: this.getRecentLatency() };
  }

  getRecentLatency(): RecentLatency {
    const perSecondMaxMs = this.#totalsBySecond.slice(-RECENT_SECONDS).map(({ maxMs }) => maxMs);
    return summarizeInterval(this.#totalsBySecond.at(-RECENT_SECONDS - 1), {
      counts: this.#counts,
      maxMs: Math.max(this.#currentSecondMaxMs, ...perSecondMaxMs),
    });
  }

  /** Returns the 99th percentile of each recent second in milliseconds; null for a second without samples. */
  listP99PerSecond(): readonly (number | null)[] {
    return this.#totalsBySecond.slice(1).map((totals, i) => summarizeInterval(this.#totalsBySecond[i], totals).p99Ms);
  }
}

/** Summarizes the samples recorded between two totals, or since the start if `before` is undefined. */
function summarizeInterval(before: BucketTotals | undefined, { counts, maxMs }: BucketTotals): RecentLatency {
  const intervalCounts = counts.map((count, bucket) => count - (before?.counts[bucket] ?? 0));
  const count = sum(intervalCounts);
  if (count === 0) return { count, p50Ms: null, p99Ms: null, maxMs: null };
  const computePercentile = (fraction: number) => interpolateAtRank(fraction * count, intervalCounts, maxMs);
  return { count, p50Ms: computePercentile(0.5), p99Ms: computePercentile(0.99), maxMs };
}

/** Estimates the duration at position `rank` in ascending order, by interpolating within its bucket. */
function interpolateAtRank(rank: number, counts: Float64Array, maxMs: number): number {
  let samplesBelow = 0;
  for (const [bucket, count] of counts.entries()) {
    if (count > 0 && samplesBelow + count >= rank) {
      const lowerMs = LATENCY_BOUNDS_MS[bucket - 1] ?? 0;
      const upperMs = LATENCY_BOUNDS_MS[bucket] ?? maxMs;
      return Math.min(maxMs, lowerMs + ((upperMs - lowerMs) * (rank - samplesBelow)) / count);
    }
    samplesBelow += count;
  }
  return maxMs;
}

function findBucket(durationMs: number): number {
  let low = 0;
  let high = LATENCY_BOUNDS_MS.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (durationMs <= (LATENCY_BOUNDS_MS[middle] ?? 0)) high = middle;
    else low = middle + 1;
  }
  return low;
}
