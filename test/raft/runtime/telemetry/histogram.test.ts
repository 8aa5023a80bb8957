import { describe, expect, it } from 'vitest';
import { HISTORY_SECONDS, Histogram, RECENT_SECONDS } from '../../../../src/raft/runtime/telemetry/histogram.ts';

/** A histogram of `seconds` seconds, in each of which these durations were recorded. */
function recorded(seconds: number, ...durationsMs: readonly number[]): Histogram {
  const histogram = new Histogram();
  for (let second = 0; second < seconds; second++) {
    for (const durationMs of durationsMs) histogram.record(durationMs);
    histogram.finishSecond();
  }
  return histogram;
}

describe('a histogram', () => {
  it('knows percentiles within a fifth, and the longest duration exactly', () => {
    const histogram = new Histogram();
    for (let i = 1; i <= 1000; i++) histogram.record(i / 10);

    const { count, p50Ms, p99Ms, maxMs } = histogram.getRecentLatency();

    expect({ count, maxMs }).toEqual({ count: 1000, maxMs: 100 });
    expect(Math.abs((p50Ms ?? 0) / 50 - 1)).toBeLessThan(0.2);
    expect(Math.abs((p99Ms ?? 0) / 99 - 1)).toBeLessThan(0.2);
  });

  it('forgets what is not recent, but counts it in the total', () => {
    const histogram = recorded(1, 900);
    for (let second = 0; second < RECENT_SECONDS + 1; second++) histogram.finishSecond();
    histogram.record(2);

    expect(histogram.getRecentLatency()).toMatchObject({ count: 1, maxMs: 2 });
    expect(histogram.getLatency()).toMatchObject({ count: 2, sumMs: 902 });
  });

  it('has a percentile for each second of the last minute', () => {
    const histogram = recorded(2 * HISTORY_SECONDS, 3);
    histogram.finishSecond();

    const perSecond = histogram.listP99PerSecond();

    expect(perSecond).toHaveLength(HISTORY_SECONDS);
    expect(perSecond.at(-2)).toBeCloseTo(3, 1);
    expect(perSecond.at(-1)).toBeNull();
  });

  it('says nothing of durations that were never recorded', () => {
    expect(new Histogram().getRecentLatency()).toEqual({ count: 0, p50Ms: null, p99Ms: null, maxMs: null });
  });
});
