// Measures the link between two nodes by their greetings, which wait for no disk, and which followers exchange too.

import type { NodeWithReport } from './observation.ts';

/** With fewer, one response that a partition held up would decide the median. */
export const SAMPLES_MIN = 3;

/** A link is slow if fewer round trips than this fit in one election timeout. */
export const ROUND_TRIPS_PER_TIMEOUT_MIN = 5;

/** TCP on Linux waits at least this long before it times out and resends a packet. */
export const RETRANSMISSION_MS = 200;

/** Returns the median of about five seconds. Undefined if there are too few samples, as just after a start. */
export function findRoundTripMs(a: NodeWithReport, b: NodeWithReport): number | undefined {
  if (a === b) return 0;
  const samples = listDirections(a, b).flatMap((each) => each.slice(-5));
  return samples.length < SAMPLES_MIN ? undefined : samples.sort((x, y) => x - y)[samples.length >> 1];
}

/** Counts the delays that may be retransmissions. A series counts once, because one pause or cut can explain it. */
export function countDelays(a: NodeWithReport, b: NodeWithReport): number {
  return listDirections(a, b).flatMap((samples) => {
    const lateMs = Math.min(...samples) + RETRANSMISSION_MS;
    return samples.filter((ms, i) => ms >= lateMs && (samples[i - 1] ?? 0) < lateMs);
  }).length;
}

function listDirections(a: NodeWithReport, b: NodeWithReport): readonly (readonly number[])[] {
  const getSamples = (from: NodeWithReport, to: NodeWithReport) =>
    from.report.stats.links?.find(({ id }) => id === to.id)?.roundTripsMs ?? [];
  return [getSamples(a, b), getSamples(b, a)];
}
