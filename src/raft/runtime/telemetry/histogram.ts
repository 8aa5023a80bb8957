import { sum } from '../../../lib/sum.ts';
import { LATENCY_BOUNDS_MS, type Latency, type RecentLatency } from '../../stats.ts';

/** The time spans of `recent` and of the history, in seconds. */
export const RECENT_SECONDS = 5;
export const HISTORY_SECONDS = 60;

/** The totals at the end of a second. */
interface BucketTotals {
  readonly counts: Float64Array;
  /** The longest duration of that second. */
  readonly maxMs: number;
}

/** Counts durations in buckets, with the totals of each second of the last minute. */
export class Histogram {
  /** One bucket for each bound, and one for longer durations. */
  readonly #counts = new Float64Array(LATENCY_BOUNDS_MS.length + 1);
  /** Oldest first. */
  readonly #seconds: BucketTotals[] = [];
  #sumMs = 0;
  #maxMs = 0;

  record(durationMs: number): void {
    const bucket = bucketOf(durationMs);
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1;
    this.#sumMs += durationMs;
    if (durationMs > this.#maxMs) this.#maxMs = durationMs;
  }

  endSecond(): void {
    this.#seconds.push({ counts: this.#counts.slice(), maxMs: this.#maxMs });
    this.#maxMs = 0;
    if (this.#seconds.length > HISTORY_SECONDS + 1) this.#seconds.shift();
  }

  latency(): Latency {
    const buckets = [...this.#counts];
    return { count: sum(buckets), sumMs: this.#sumMs, buckets, recent: this.recent() };
  }

  recent(): RecentLatency {
    const maxima = this.#seconds.slice(-RECENT_SECONDS).map(({ maxMs }) => maxMs);
    return summary(this.#seconds.at(-RECENT_SECONDS - 1), {
      counts: this.#counts,
      maxMs: Math.max(this.#maxMs, ...maxima),
    });
  }

  /** The 99th percentile of each of the last seconds; null if nothing was recorded in that second. */
  p99Ms(): readonly (number | null)[] {
    return this.#seconds.slice(1).map((second, i) => summary(this.#seconds[i], second).p99Ms);
  }
}

/** Summarizes what was recorded between two seconds, or since the start if `before` is undefined. */
function summary(before: BucketTotals | undefined, { counts, maxMs }: BucketTotals): RecentLatency {
  const between = counts.map((count, bucket) => count - (before?.counts[bucket] ?? 0));
  const count = sum(between);
  if (count === 0) return { count, p50Ms: null, p99Ms: null, maxMs: null };
  const percentile = (share: number) => valueAt(share * count, between, maxMs);
  return { count, p50Ms: percentile(0.5), p99Ms: percentile(0.99), maxMs };
}

/** The duration at `rank` in ascending order, interpolated within its bucket. */
function valueAt(rank: number, counts: Float64Array, maxMs: number): number {
  let below = 0;
  for (const [bucket, count] of counts.entries()) {
    if (count > 0 && below + count >= rank) {
      const lower = LATENCY_BOUNDS_MS[bucket - 1] ?? 0;
      const upper = LATENCY_BOUNDS_MS[bucket] ?? maxMs;
      return Math.min(maxMs, lower + ((upper - lower) * (rank - below)) / count);
    }
    below += count;
  }
  return maxMs;
}

function bucketOf(durationMs: number): number {
  let low = 0;
  let high = LATENCY_BOUNDS_MS.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (durationMs <= (LATENCY_BOUNDS_MS[middle] ?? 0)) high = middle;
    else low = middle + 1;
  }
  return low;
}
