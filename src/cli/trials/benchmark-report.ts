// Output and progress of `raft bench`.

import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import {
  type BenchmarkOptions,
  type BenchmarkResult,
  formatHttpStatus,
  type SingleConnectionLimit,
} from '../../testing/bench/benchmark.ts';
import { fitToWidth, type Output } from '../io/output.ts';
import { hanging, paragraph } from '../io/paragraph.ts';
import type { BarProgress, DescribeRate } from '../io/progress-bar.ts';

const BAR_WIDTH = 40;

export function renderBenchmarkResult(
  { connections, valueBytes }: BenchmarkOptions,
  result: BenchmarkResult,
  singleConnectionLimit: SingleConnectionLimit | null,
): Output {
  const { writes, reads, errors, seconds, latency } = result;
  const formatRate = (count: number, unit: string): string => `${Math.round(count / seconds)} ${unit}/s`;
  const rates = [writes > 0 ? formatRate(writes, 'writes') : '', reads > 0 ? formatRate(reads, 'reads') : ''];
  const errorLines = Object.entries(errors).map(
    ([status, count]) => `not counted: ${pluralize(count, 'request')} that failed with ${formatHttpStatus(status)}`,
  );
  const figures = [
    `${rates.filter(Boolean).join(' and ') || 'No responses'}, ${pluralize(connections, 'connection')}, values of ${pluralize(valueBytes, 'byte')}`,
    ...errorLines,
    `latency: p50 ${formatMs(latency.p50Ms)}, p90 ${formatMs(latency.p90Ms)}, p99 ${formatMs(latency.p99Ms)}, slowest ${formatMs(latency.maxMs)}`,
    `longest gap without a successful request: ${formatMs(result.longestGapMs)}`,
  ];
  return [
    figures.map((line) => hanging(2, line)),
    '',
    result.histogram.length === 0 ? undefined : fitToWidth((columns) => renderHistogram(result, columns)),
    singleConnectionLimit === null ? undefined : ['', paragraph(describeSingleConnectionLimit(singleConnectionLimit))],
  ];
}

/** Returns a message if the benchmark ended during an outage. `remoteLeaderUrl` is a leader that it may not use. */
export function describeLeaderLoss(
  { finalGapMs }: BenchmarkResult,
  remoteLeaderUrl: string | undefined,
): string | undefined {
  if (finalGapMs === null) return undefined;
  const symptom = `No request succeeded in the last ${(finalGapMs / 1000).toFixed(1)} s`;
  return remoteLeaderUrl === undefined
    ? `${symptom}: the cluster was still down or unreachable. To see why: ${suggest('status')}`
    : `${symptom}: the new leader is on another host. To measure it, add --server ${remoteLeaderUrl}`;
}

function renderHistogram({ histogram }: BenchmarkResult, columns: number): readonly string[] {
  const maxCount = Math.max(...histogram.map(({ count }) => count));
  return histogram.map(({ upToMs, count }) => {
    const label = `${`<= ${upToMs}`.padStart(9)} ms ${String(count).padStart(9)}  `;
    const barWidth = Math.max(0, Math.min(BAR_WIDTH, columns - label.length));
    return label + '█'.repeat(Math.ceil((barWidth * count) / maxCount));
  });
}

function describeSingleConnectionLimit({ writesPerSecond, roundTripMs, majorityMs }: SingleConnectionLimit): string {
  const breakdown = `${formatMs(roundTripMs)} for the round trip to the leader, and ${formatMs(majorityMs)} until a majority has the write on disk`;
  return `Maximum for one connection: ${Math.round(writesPerSecond)} writes/s (${breakdown}).`;
}

function formatMs(value: number): string {
  return `${value < 10 ? value.toFixed(2) : value.toFixed(0)} ms`;
}

export class BenchmarkProgress {
  readonly #durationMs: number;
  readonly #startedAtMs = performance.now();
  #responseCount = 0;

  constructor(durationMs: number) {
    this.#durationMs = durationMs;
  }

  readonly recordResponse = (): void => {
    this.#responseCount++;
  };

  readonly getProgress = (): BarProgress => ({ done: this.#elapsedMs, total: this.#durationMs });

  readonly describeRate: DescribeRate = (_perSecond, { done, total }) =>
    done === total ? 'waiting for the last responses' : `${this.#requestsPerSecond} requests/s`;

  describeInterruption(): string {
    const elapsedText = `${(this.#elapsedMs / 1000).toFixed(1)} of ${this.#durationMs / 1000} s`;
    return `Interrupted after ${elapsedText}: ${this.#responseCount} requests were answered, ${this.#requestsPerSecond} per second.`;
  }

  /** Capped at the benchmark's duration, because the last responses may arrive after the time is up. */
  get #elapsedMs(): number {
    return Math.min(performance.now() - this.#startedAtMs, this.#durationMs);
  }

  get #requestsPerSecond(): number {
    return Math.round((1000 * this.#responseCount) / this.#elapsedMs);
  }
}
