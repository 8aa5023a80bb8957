import type { NodeReport } from '../../client/protocol/schema.ts';

/**
 * A disk is slow if half of its writes take this long, or a single write takes `STUCK_WRITE_MS`. Few writes are enough to tell
 * if they took long together.
 */
const SLOW_DISK_MS = 40;
const WRITES_MIN = 4;
const WRITES_MS_MIN = 400;
export const STUCK_WRITE_MS = 1_000;

/** A node is busy for this long after its start. */
export const STARTED_MS = 10_000;

/** The size of a write explains its time if the disk still writes 5 MB in a second, and large commands explain its size. */
const FAIR_BYTES_PER_MS = 5_000;
const LARGE_COMMAND_BYTES = 50_000;

/** How long the writes of a node take, if that is slow, and whether their size explains it. */
export interface SlowWrites {
  readonly tookMs: number;
  /** Of each write, on average. Undefined if they are small, or their size is not known: d840308 does not report it. */
  readonly large: { readonly writeBytes: number; readonly commandBytes: number } | undefined;
}

export function slowWrites({ stats }: NodeReport): SlowWrites | undefined {
  const { latencies, writingForMs, uptimeMs, writes } = stats;
  const { count, p50Ms } = latencies.disk.recent;
  // A process without processor time measures slow writes, too.
  const lateMs = 4 * (latencies.loopDelay.recent.p50Ms ?? 0);
  const isStuck = writingForMs >= Math.max(STUCK_WRITE_MS, lateMs);
  const areEnough = count >= WRITES_MIN || count * (p50Ms ?? 0) >= WRITES_MS_MIN;
  const areSlow = uptimeMs >= STARTED_MS && areEnough && (p50Ms ?? 0) >= Math.max(SLOW_DISK_MS, lateMs);
  if (!isStuck && !areSlow) return undefined;
  const tookMs = Math.round(Math.max(p50Ms ?? 0, writingForMs));
  if (writes === undefined || writes.count === 0) return { tookMs, large: undefined };
  const writeBytes = writes.bytes / writes.count;
  const commandBytes = writes.bytes / writes.entries;
  const isExplained = writeBytes >= FAIR_BYTES_PER_MS * tookMs && commandBytes >= LARGE_COMMAND_BYTES;
  return { tookMs, large: isExplained ? { writeBytes, commandBytes } : undefined };
}
