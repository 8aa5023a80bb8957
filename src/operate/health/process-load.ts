import type { NodeReport } from '../../client/protocol/schema.ts';
import type { ObservedNode } from './observation.ts';

/** Event loop delays at which a process is no longer keeping up with its work. */
const LOOP_DELAY_P50_MS = 15;
const LOOP_DELAY_P99_MS = 200;

const BUSY_CPU_CORES = 0.8;

/** A leader is overloaded if this many proposals are pending. */
export const OVERLOAD_PENDING_PROPOSALS = 200;

export function isEventLoopDelayed({ stats }: NodeReport): boolean {
  const { p50Ms, p99Ms } = stats.latencies.loopDelay.recent;
  return (p50Ms ?? 0) >= LOOP_DELAY_P50_MS || (p99Ms ?? 0) >= LOOP_DELAY_P99_MS;
}

/** A process that stalls this long is unreliable: its peers would elect a new leader before it resumes. */
const STALL_MS = 500;

export function isStalling({ report }: ObservedNode): boolean {
  return (
    (report?.stats.latencies.loopDelay.recent.p99Ms ?? 0) >= Math.max(STALL_MS, report?.stats.electionTimeoutMs ?? 0)
  );
}

export function isCpuSaturated({ stats }: NodeReport): boolean {
  return (stats.process?.cpu ?? 0) >= BUSY_CPU_CORES;
}

/** Reads queue only once they have filled a turn of the event loop. A shorter backlog is just a burst. */
const OVERLOAD_READ_BACKLOG_MS = 1_500;

export function hasReadOverload({ report }: ObservedNode): boolean {
  return (report?.stats.queues.readBacklogMs ?? 0) >= OVERLOAD_READ_BACKLOG_MS;
}

export function isProcessBusy(report: NodeReport): boolean {
  return isCpuSaturated(report) || report.stats.queues.proposals >= OVERLOAD_PENDING_PROPOSALS;
}
