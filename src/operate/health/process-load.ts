import type { NodeReport } from '../../client/protocol/schema.ts';

/** Timers that are this late show that a process does not get to its work in time. */
const LATE_TIMERS_P50_MS = 15;
const LATE_TIMERS_P99_MS = 200;

const BUSY_CPU = 0.8;

/** A leader is overloaded if this many commands wait. */
export const MANY_PROPOSALS = 200;

export function isLate({ stats }: NodeReport): boolean {
  const { p50Ms, p99Ms } = stats.latencies.loopDelay.recent;
  return (p50Ms ?? 0) >= LATE_TIMERS_P50_MS || (p99Ms ?? 0) >= LATE_TIMERS_P99_MS;
}

/** Others cannot count on a process that stops this long: they elect leaders more quickly. */
const STALL_MS = 500;

export function isStalling({ stats }: NodeReport): boolean {
  return (stats.latencies.loopDelay.recent.p99Ms ?? 0) >= STALL_MS;
}

export function usesWholeCore({ stats }: NodeReport): boolean {
  return (stats.process?.cpu ?? 0) >= BUSY_CPU;
}

export function isBusy(report: NodeReport): boolean {
  return usesWholeCore(report) || report.stats.queues.proposals >= MANY_PROPOSALS;
}
