import { DEFAULT_TIMING } from '../../../raft/timing.ts';
import type { Finding } from '../finding.ts';
import { isRunning, type Observation, type ObservedNode, type RunningNode } from '../observation.ts';
import { STARTED_MS } from '../slow-writes.ts';

/** An election timeout should have time for this many round trips, and must have time for at least so many. */
const ROUND_TRIPS = 10;
const ROUND_TRIPS_MIN = 5;

/** Nothing has come over a link for so long, in milliseconds, and a few round trips. */
const CUT_MS = 500;

/**
 * `RecentLatency` covers this time, in milliseconds. In each election timeout of it, one message must have been answered: fewer
 * are what a cut has held back, and say nothing about the network.
 */
const RECENT_MS = 5_000;

/**
 * Nodes so far apart that a few late messages cause an election. Without a leader, any two nodes count, and none is explained:
 * that there is no leader is a problem of its own.
 */
export function slowNetwork(
  { leader, nodes }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  if (leader !== null && [...explained].some(({ id }) => id === leader.status.id)) return [];
  const longest = longestWay({ leader, nodes }, explained);
  if (longest === undefined) return [];
  const { from, to, roundTripMs, timeoutMs } = longest;
  const neededMs = 100 * Math.ceil((ROUND_TRIPS * roundTripMs) / 100);
  const message = `A round trip between ${from.name} and ${to.name} takes ${Math.round(roundTripMs)} ms, which is long for an election timeout of ${timeoutMs} ms: they are far apart, or packets are lost.`;
  const next = [
    {
      text: `ping -c 20 ${new URL(to.url).hostname}   # on the machine of ${from.name}: shows the time, and lost packets`,
    },
    {
      text: `If they are that far apart, start all nodes with --election-timeout-ms ${neededMs}, one after the other.`,
    },
  ];
  return [{ code: 'slow-network', nodes: leader === null ? [] : [to], message, next }];
}

/** The longest way between two nodes, if it is long for the election timeout. */
export function longestWay(
  { leader, nodes }: Pick<Observation, 'leader' | 'nodes'>,
  explained: ReadonlySet<ObservedNode> = new Set(),
) {
  const running = nodes.filter(isRunning).filter(({ report }) => report.stats.uptimeMs >= STARTED_MS);
  const ways = running
    .filter(({ report }) => leader === null || report === leader)
    .flatMap((from) => running.filter((to) => !explained.has(to)).flatMap((to) => longWay(from, to)))
    .filter(({ from, count }) => count * electionTimeoutMs(from) >= RECENT_MS);
  const timeoutMs = Math.min(...running.map(electionTimeoutMs));
  const longest = ways.toSorted((a, b) => b.roundTripMs - a.roundTripMs)[0];
  if (longest === undefined || longest.roundTripMs * ROUND_TRIPS_MIN < timeoutMs) return undefined;
  return { ...longest, timeoutMs };
}

/** The median round trip from one node to another, unless the disk or the process of the other is what takes long. */
function longWay(from: RunningNode, to: RunningNode) {
  const { roundTrip, lastContactMs = 0 } = from.report.stats.peers.find(({ id }) => id === to.id) ?? {};
  const roundTripMs = roundTrip?.p50Ms ?? 0;
  // When a link is cut, the last answers come late.
  if (lastContactMs > 3 * roundTripMs + CUT_MS) return [];
  const { disk, loopDelay } = to.report.stats.latencies;
  const otherMs = (disk.recent.p99Ms ?? 0) + (loopDelay.recent.p99Ms ?? 0);
  return roundTripMs > 3 * otherMs ? [{ from, to, roundTripMs, count: roundTrip?.count ?? 0 }] : [];
}

function electionTimeoutMs({ report }: RunningNode): number {
  return report.stats.electionTimeoutMs ?? DEFAULT_TIMING.electionTimeoutMsMin;
}
