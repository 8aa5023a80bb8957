// Decides whether a longer election timeout would help slow hosts, and how long it should be.

import { ELECTION_TIMEOUT_RANGE_MS } from '../../lib/limits.ts';
import { sum } from '../../lib/math.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { LATENCY_BOUNDS_MS } from '../../raft/stats.ts';
import type { Suggestion } from './finding.ts';
import { isRunning, type NodeWithReport, type Observation } from './observation.ts';
import { isMajority } from './voter-groups.ts';

/** A sync that takes this many election timeouts is slower than the nodes are sure to tolerate. */
const SLOW_SYNC_TIMEOUTS = 2.8;

/** A single stall is no reason to change the timeout: the process may have been paused on purpose. */
const REPEATED_STALLS_MIN = 3;

const TIMEOUT_STEP_MS = 500;

/** Returns a longer election timeout if no majority is fast enough for the current one. */
export function findBetterElectionTimeoutMs({ nodes, membershipSource }: Observation): number | undefined {
  const running = nodes.filter(isRunning);
  const fast = running.filter((node) => findExcessiveDelayMs(node) === undefined);
  if (fast.length === running.length || isMajority(fast, membershipSource?.members ?? [])) return undefined;
  return proposeElectionTimeoutMs(Math.max(...running.map((node) => findExcessiveDelayMs(node) ?? 0)));
}

/** Returns a round election timeout that leaves room for twice this delay. */
export function proposeElectionTimeoutMs(delayMs: number): number {
  return Math.min(ELECTION_TIMEOUT_RANGE_MS.max, TIMEOUT_STEP_MS * Math.ceil((2 * delayMs) / TIMEOUT_STEP_MS));
}

export function suggestElectionTimeout(timeoutMs: number | undefined): readonly Suggestion[] {
  if (timeoutMs === undefined) return [];
  const start = suggest('cluster up', [{ detach: true, 'election-timeout-ms': timeoutMs }]);
  const restart = {
    localCommand: `${suggest('cluster down')} && ${start}`,
    fallbackText: `If their hosts stay this slow, start all nodes with --election-timeout-ms ${timeoutMs}, one at a time.`,
  };
  return [{ restart }];
}

/** Returns how long a node's syncs or stalls take, if that is too long for its election timeout. */
function findExcessiveDelayMs(node: NodeWithReport): number | undefined {
  const timeoutMs = node.report.stats.electionTimeoutMs;
  const { disk, loopDelay } = node.report.stats.latencies;
  // Only finished writes count: no timeout helps a hung disk. A very slow one may have finished none recently.
  const syncMs = disk.recent.p50Ms ?? disk.sumMs / Math.max(1, disk.count);
  if (syncMs >= SLOW_SYNC_TIMEOUTS * timeoutMs) return syncMs;
  const stallMs = loopDelay.recent.maxMs ?? 0;
  const stallCount = sum(loopDelay.buckets.filter((_, i) => (LATENCY_BOUNDS_MS[i] ?? Infinity) >= timeoutMs));
  return stallMs >= timeoutMs && stallCount >= REPEATED_STALLS_MIN ? stallMs : undefined;
}
