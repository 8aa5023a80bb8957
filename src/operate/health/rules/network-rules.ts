// Health rules for the network between members: broken links, and round trips that are too slow.

import { toHostPort } from '../../../client/addresses.ts';
import { stripScheme } from '../../../lib/node-url.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { canSurviveWithout } from '../fault-tolerance.ts';
import { type Finding, formatNodeNames } from '../finding.ts';
import { canReach } from '../links.ts';
import {
  getElectionTimeoutMs,
  isRunning,
  listMemberNodes,
  type NodeWithReport,
  type Observation,
  type ObservedNode,
} from '../observation.ts';
import { isStalling } from '../process-load.ts';
import { STARTUP_GRACE_MS } from '../slow-writes.ts';
import { canVote, findLargestVoterGroup, isMajority } from '../voter-groups.ts';
import { listNodesBeyondLeader } from '../write-quorum.ts';
import { findMissingLeader, isCutOffFromLeader, suggestReconnection } from './availability-rules.ts';

/** Only the first few broken links are listed, because they are repaired one at a time. */
const LISTED_LINKS_MAX = 3;

const CUT_ELECTION = 'No leader: a candidate must reach a majority whose logs are no newer than its own.';

interface BrokenLink {
  readonly from: ObservedNode;
  readonly to: ObservedNode;
  /** Whether `to` reaches `from`; undefined if unknown. */
  readonly worksInReverse: boolean | undefined;
}

/** How many round trips should fit in one election timeout. Fewer than the minimum is reported as a problem. */
const ROUND_TRIPS_RECOMMENDED = 10;
const ROUND_TRIPS_PER_TIMEOUT_MIN = 5;

/** A link counts as blocked after it has been silent for this long plus three round trips. */
const BLOCKED_LINK_SILENCE_MS = 500;

/**
 * The time window over which nodes report recent latencies. A link needs at least one sample per election timeout in
 * this window: a few isolated samples are messages that a partition delayed, not a measure of the network.
 */
const LATENCY_WINDOW_MS = 5_000;

/** With fewer, one response that a partition held up would decide the median. */
const SAMPLES_MIN = 3;

/** Reports a leader whose links leave it no majority, and that has not stepped down yet. */
export function findCutOffLeader(observation: Observation): readonly Finding[] {
  const { leader, isCutByUser } = observation;
  const members = listMemberNodes(observation);
  const beyond = listNodesBeyondLeader(observation).filter((node) => members.includes(node));
  const reached = members.filter((node) => !beyond.includes(node));
  // A node without a report may be down, which other rules explain.
  const running = beyond.filter(isRunning);
  if (leader === null || running.length === 0 || isMajority(reached, leader.status.members)) return [];
  const nodes = members.filter(({ report }) => report === leader);
  const message = `${formatNodeNames(nodes)}, the leader, has no majority: it cannot reach ${formatNodeNames(beyond)}.`;
  const suggestion = suggestReconnection(nodes, running, isCutByUser);
  return [{ code: 'partition', nodes, message, suggestions: [suggestion] }];
}

/** Reports members that cannot reach each other although a majority is connected. That can prevent an election. */
export function findBrokenLinks(observation: Observation, diagnosed: ReadonlySet<ObservedNode>): readonly Finding[] {
  const { leader, unresponsiveLeader, membershipSource, nodes, isCutByUser } = observation;
  if (unresponsiveLeader !== null || findCutOffLeader(observation).length > 0) return [];
  if (leader === null && !isMajority(findLargestVoterGroup(observation), membershipSource?.members ?? [])) return [];
  const isExplained = (node: ObservedNode) => (leader ? isCutOffFromLeader(node, leader) : diagnosed.has(node));
  // A node whose event loop stalls fails to respond even if its links work.
  const healthyMembers = listMemberNodes(observation).filter(
    (node) => canVote(node) && !isExplained(node) && !isStalling(node),
  );
  const links = healthyMembers.flatMap((from, i) =>
    healthyMembers.flatMap((to, j): readonly BrokenLink[] => {
      if (canReach(from, to) !== false) return [];
      const worksInReverse = canReach(to, from);
      // List a pair that is broken in both directions only once.
      return worksInReverse === false && j < i ? [] : [{ from, to, worksInReverse }];
    }),
  );
  const [firstLink] = links;
  if (firstLink === undefined) return [];
  const unlistedCount = links.length - LISTED_LINKS_MAX;
  const clauses = [
    ...links.slice(0, LISTED_LINKS_MAX).map(describeBrokenLink),
    ...(unlistedCount > 0 ? [`and ${unlistedCount} more`] : []),
  ];
  const leaderName = formatNodeNames(nodes.filter(({ report }) => report === leader));
  const riskNote =
    leader === null || canSurviveWithout(observation, new Set([leader.status.id]))
      ? ''
      : ` If ${leaderName}, the leader, fails, the others may not be able to elect another one.`;
  const ends = healthyMembers.filter((node) => links.some(({ from, to }) => from === node || to === node));
  // If all broken links meet at one node, the nodes at their other ends are not the cause.
  const sharedEnds = ends.filter((node) => links.every(({ from, to }) => from === node || to === node));
  return [
    {
      code: 'partition',
      nodes: sharedEnds.length > 0 ? sharedEnds : ends,
      message: `${clauses.join(', ')}.${riskNote}`,
      suggestions: [
        suggestReconnection([firstLink.from], [firstLink.to], isCutByUser),
        ...(isCutByUser ? [] : [suggestFirewallCheck(firstLink)]),
      ],
    },
    ...findMissingLeader(observation, diagnosed).map((each) => ({ ...each, message: CUT_ELECTION, suggestions: [] })),
  ];
}

function describeBrokenLink({ from, to, worksInReverse }: BrokenLink): string {
  if (worksInReverse === false) return `${from.name} and ${to.name} cannot reach each other within a second`;
  const reverseNote = worksInReverse === true ? `, although ${to.name} can reach ${from.name}` : '';
  return `${from.name} cannot reach ${to.name} within a second${reverseNote}`;
}

function suggestFirewallCheck({ from, to, worksInReverse }: BrokenLink): string {
  const reverseNote = worksInReverse === false ? `, and ${to.name} to ${stripScheme(from.url)}` : '';
  return `Make sure that ${from.name} can connect to ${stripScheme(to.url)}${reverseNote}: check firewalls, routes and packet loss.`;
}

/** Reports latency so high that a few late messages cause an election. `diagnosed`: nodes already reported. */
export function findSlowNetwork(observation: Observation, diagnosed: ReadonlySet<ObservedNode>): readonly Finding[] {
  const { leader } = observation;
  if (leader !== null && [...diagnosed].some(({ id }) => id === leader.status.id)) return [];
  const slowest = findSlowLink(observation, diagnosed);
  if (slowest === undefined) return [];
  const { from, to, roundTripMs, timeoutMs } = slowest;
  const recommendedTimeoutMs = 100 * Math.ceil((ROUND_TRIPS_RECOMMENDED * roundTripMs) / 100);
  const message = `A round trip between ${from.name} and ${to.name} takes ${Math.round(roundTripMs)} ms, which is long for an election timeout of ${timeoutMs} ms: they are far apart, or packets are being dropped.`;
  const suggestions = [
    `ping -c 20 ${quoteShellArg(toHostPort(to.url).host)}   # on ${from.name}: shows latency and packet loss`,
    `If they are that far apart, start all nodes with --election-timeout-ms ${recommendedTimeoutMs}, one at a time.`,
  ];
  // Without a leader, list no node: `findMissingLeader` reports nothing if an earlier finding lists a node.
  return [{ code: 'slow-network', nodes: leader === null ? [] : [to], message, suggestions }];
}

/** Returns the link with the longest round trip, if that is too long for the election timeout. */
export function findSlowLink({ leader, nodes }: Observation, diagnosed: ReadonlySet<ObservedNode> = new Set()) {
  const running = nodes.filter(isRunning).filter(({ report }) => report.stats.uptimeMs >= STARTUP_GRACE_MS);
  const links = running
    .filter(({ report }) => leader === null || report === leader)
    .flatMap((from) => running.filter((to) => !diagnosed.has(to)).flatMap((to) => measureLink(from, to)))
    .filter(
      ({ from, sampleCount }) =>
        sampleCount >= SAMPLES_MIN && sampleCount * getElectionTimeoutMs(from) >= LATENCY_WINDOW_MS,
    );
  const timeoutMs = Math.min(...running.map(getElectionTimeoutMs));
  const slowest = links.toSorted((a, b) => b.roundTripMs - a.roundTripMs)[0];
  if (slowest === undefined || slowest.roundTripMs * ROUND_TRIPS_PER_TIMEOUT_MIN < timeoutMs) return undefined;
  return { ...slowest, timeoutMs };
}

/** Measures the median round trip. Returns `[]` if the link is blocked, or the receiver itself causes the delay. */
function measureLink(from: NodeWithReport, to: NodeWithReport) {
  const { roundTrip, lastContactMs = 0 } = from.report.stats.peers.find(({ id }) => id === to.id) ?? {};
  const roundTripMs = roundTrip?.p50Ms ?? 0;
  // Skip a blocked link: its samples are late responses, which do not measure the network.
  if (lastContactMs > 3 * roundTripMs + BLOCKED_LINK_SILENCE_MS) return [];
  const { disk, loopDelay } = to.report.stats.latencies;
  const processingMs = (disk.recent.p99Ms ?? 0) + (loopDelay.recent.p99Ms ?? 0);
  return roundTripMs > 3 * processingMs ? [{ from, to, roundTripMs, sampleCount: roundTrip?.count ?? 0 }] : [];
}
