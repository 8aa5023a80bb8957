// Decides from a node's report whether its disk writes are slow, and whether large commands are the cause.

import type { NodeReport } from '../../client/protocol/schema.ts';

const SLOW_MEDIAN_WRITE_MS = 40;
const WRITE_COUNT_MIN = 4;
const TOTAL_WRITE_TIME_MS_MIN = 400;
export const STUCK_WRITE_MS = 1_000;

/** A node is busy for this long after it starts, so its latencies are ignored. */
export const STARTUP_GRACE_MS = 10_000;

/** Slow writes are blamed on their size if the disk is at least this fast, and commands are large on average. */
const HEALTHY_DISK_BYTES_PER_MS = 5_000;
const LARGE_COMMAND_BYTES = 50_000;

export interface SlowWrites {
  /** The median duration of a write, or the age of the write in progress if that is greater. */
  readonly tookMs: number;
  /** The average sizes, if they explain the slowness. */
  readonly largeWriteSizes: { readonly writeBytes: number; readonly commandBytes: number } | undefined;
}

export function detectSlowWrites({ stats }: NodeReport): SlowWrites | undefined {
  const { latencies, writingForMs, uptimeMs, writes } = stats;
  const { count, p50Ms } = latencies.disk.recent;
  // A process that is short of CPU time also measures slow writes, so raise the thresholds with its event loop delay.
  const cpuDelayThresholdMs = 4 * (latencies.loopDelay.recent.p50Ms ?? 0);
  // `writingForMs` is how long the write in progress has taken so far.
  const isWriteStuck = writingForMs >= Math.max(STUCK_WRITE_MS, cpuDelayThresholdMs);
  const hasEnoughSamples = count >= WRITE_COUNT_MIN || count * (p50Ms ?? 0) >= TOTAL_WRITE_TIME_MS_MIN;
  const isMedianSlow =
    uptimeMs >= STARTUP_GRACE_MS &&
    hasEnoughSamples &&
    (p50Ms ?? 0) >= Math.max(SLOW_MEDIAN_WRITE_MS, cpuDelayThresholdMs);
  if (!isWriteStuck && !isMedianSlow) return undefined;
  const tookMs = Math.round(Math.max(p50Ms ?? 0, writingForMs));
  if (writes.count === 0) return { tookMs, largeWriteSizes: undefined };
  const writeBytes = writes.bytes / writes.count;
  const commandBytes = writes.bytes / writes.entries;
  const isDueToSize = writeBytes >= HEALTHY_DISK_BYTES_PER_MS * tookMs && commandBytes >= LARGE_COMMAND_BYTES;
  return { tookMs, largeWriteSizes: isDueToSize ? { writeBytes, commandBytes } : undefined };
}
