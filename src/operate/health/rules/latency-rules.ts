// Health rules for links that work, but are slow or lose packets.

import { toHostPort } from '../../../client/addresses.ts';
import { sum } from '../../../lib/math.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import type { Finding } from '../finding.ts';
import {
  isRunning,
  listMemberNodes,
  type NodeWithReport,
  type Observation,
  type ObservedNode,
} from '../observation.ts';
import {
  countDelays,
  findRoundTripMs,
  RETRANSMISSION_MS,
  ROUND_TRIPS_PER_TIMEOUT_MIN,
  SAMPLES_MIN,
} from '../round-trips.ts';
import { STARTUP_GRACE_MS } from '../slow-writes.ts';
import { avoidsLeading, mayFareNoBetter, suggestTransfer } from '../successors.ts';
import { isMajority } from '../voter-groups.ts';

/** How many round trips should fit in one election timeout. */
const ROUND_TRIPS_RECOMMENDED = 10;

/** One interruption causes two delays, one in each direction. */
const LOSSY_DELAYS_MIN = 3;

/** A link counts as blocked after it has been silent for this long plus three round trips. */
const BLOCKED_LINK_SILENCE_MS = 500;

/**
 * The time window over which nodes report recent latencies. A link needs at least one sample per election timeout in
 * this window: a few isolated samples are messages that a partition delayed, not a measure of the network.
 */
const LATENCY_WINDOW_MS = 5_000;

/** The worst link, and how to compare others with it. A link may be neither bad nor clearly better. */
interface LinkFault extends Pick<Finding, 'message' | 'suggestions'> {
  readonly from: NodeWithReport;
  readonly to: NodeWithReport;
  isBad(a: NodeWithReport, b: NodeWithReport): boolean;
  isBetter(a: NodeWithReport, b: NodeWithReport): boolean;
}

/** Reports slow or lossy links, and blames the node at which they all end. `diagnosed`: nodes already reported. */
export function findSlowNetwork(observation: Observation, diagnosed: ReadonlySet<ObservedNode>): readonly Finding[] {
  const { leader } = observation;
  if (leader !== null && [...diagnosed].some(({ id }) => id === leader.status.id)) return [];
  const members = listMemberNodes(observation).filter(isRunning);
  const undiagnosed = members.filter((node) => !diagnosed.has(node));
  const fault = findLatency(observation, diagnosed) ?? findPacketLoss(observation, undiagnosed);
  if (fault === undefined) return [];
  const { from, to, message, isBad, isBetter } = fault;
  const ping = `ping -c 20 ${quoteShellArg(toHostPort(to.url).host)}   # on ${from.name}: shows latency and packet loss`;
  const finding = { code: 'slow-network', message, suggestions: [ping, ...fault.suggestions] } as const;
  // Without a leader, list no node: `findMissingLeader` reports nothing if an earlier finding lists a node.
  if (leader === null) return [{ ...finding, nodes: [] }];
  const hasOnlyBadLinks = (node: NodeWithReport) => members.every((other) => other === node || isBad(node, other));
  if (members.length < 3) return [{ ...finding, nodes: [to] }];
  if (members.every(hasOnlyBadLinks))
    return [
      { ...finding, nodes: members, message: `${message} All links are affected, so no other leader would be faster.` },
    ];
  const near = members.filter((node) => node === from || !isBad(from, node));
  if (isMajority(near, leader.status.members)) {
    const far = [to, ...undiagnosed.filter((node) => node !== to && hasOnlyBadLinks(node))];
    const note = hasOnlyBadLinks(to) ? ` All links of ${to.name} are affected.` : '';
    return [{ ...finding, nodes: far, message: message + note }];
  }
  const transfer = suggestTransfer(
    observation,
    from,
    (member, successor) => isBetter(member, successor) && !mayFareNoBetter(successor, observation),
  );
  const note = ` ${from.name}, the leader, needs such a link for every write.`;
  return [{ ...finding, nodes: [from], message: message + note, suggestions: [...transfer, ...finding.suggestions] }];
}

/** Such a leader does not always hand back by itself. That is no problem while no other voter could take over. */
export function findUnwantedLeader(observation: Observation, diagnosed: ReadonlySet<ObservedNode>): readonly Finding[] {
  const leader = observation.nodes.filter(isRunning).find(({ report }) => report === observation.leader);
  if (leader === undefined || !avoidsLeading(leader)) return [];
  const suggestAmong = (isFit: (node: NodeWithReport) => boolean) =>
    suggestTransfer(observation, leader, (_, node) => !avoidsLeading(node) && isFit(node));
  if (suggestAmong(() => true).length === 0) return [];
  const message = `${leader.name} is set to avoid leading, but it leads while another voter could.`;
  const [transfer = `Once the problems above are solved: ${suggest('leader transfer')}`] = suggestAmong(
    (node) => !diagnosed.has(node),
  );
  return [{ code: 'unwanted-leader', nodes: [leader], message, suggestions: [transfer] }];
}

/** Finds latency so high that a few late messages cause an election. */
function findLatency(observation: Observation, diagnosed: ReadonlySet<ObservedNode>): LinkFault | undefined {
  const slowest = findSlowLink(observation, diagnosed);
  if (slowest === undefined) return undefined;
  const { from, to, roundTripMs, timeoutMs } = slowest;
  const recommendedTimeoutMs = 100 * Math.ceil((ROUND_TRIPS_RECOMMENDED * roundTripMs) / 100);
  const others = observation.nodes.filter(isRunning).filter((node) => node !== from);
  const nearestMs = Math.min(...others.map((node) => findRoundTripMs(from, node) ?? 0));
  // Links that are alike must not fall on both sides of the limit. One that is far faster than any of `from` is good.
  const badMs = Math.max(nearestMs / 2, Math.min(timeoutMs / ROUND_TRIPS_PER_TIMEOUT_MIN, roundTripMs / 2));
  return {
    from,
    to,
    message: `A round trip between ${from.name} and ${to.name} takes ${Math.round(roundTripMs)} ms, which is long for an election timeout of ${timeoutMs} ms: they are far apart, or packets are being dropped.`,
    suggestions: [
      `If they are that far apart, start all nodes with --election-timeout-ms ${recommendedTimeoutMs}, one at a time.`,
    ],
    isBad: (a, b) => Math.max(findRoundTripMs(a, b) ?? 0, measureLink(a, b)[0]?.roundTripMs ?? 0) >= badMs,
    isBetter: (a, b) => (findRoundTripMs(a, b) ?? Infinity) < badMs / 2,
  };
}

/** Finds a link of the leader on which messages keep being late, although neither of its ends stalls. */
function findPacketLoss({ leader }: Observation, members: readonly NodeWithReport[]): LinkFault | undefined {
  const from = members.find(({ report }) => report === leader);
  if (from === undefined) return undefined;
  const getWorstMs = (to: NodeWithReport) => leader?.stats.peers.find(({ id }) => id === to.id)?.roundTrip.maxMs ?? 0;
  const to = members.find((node) => {
    const stallMs = sumLoopDelaysMs([from, node], 'maxMs');
    const isUnexplained = stallMs < RETRANSMISSION_MS && getWorstMs(node) >= Math.max(RETRANSMISSION_MS, 3 * stallMs);
    return (
      isUnexplained && node.report.stats.uptimeMs >= STARTUP_GRACE_MS && countDelays(from, node) >= LOSSY_DELAYS_MIN
    );
  });
  if (to === undefined) return undefined;
  return {
    from,
    to,
    message: `Round trips between ${from.name} and ${to.name} are often late, and take up to ${Math.round(getWorstMs(to))} ms: packets are being dropped or queued.`,
    suggestions: [],
    isBad: (a, b) => countDelays(a, b) > 0,
    isBetter: (a, b) => findRoundTripMs(a, b) !== undefined && countDelays(a, b) === 0,
  };
}

function sumLoopDelaysMs(nodes: readonly NodeWithReport[], key: 'p99Ms' | 'maxMs'): number {
  return sum(nodes.map(({ report }) => report.stats.latencies.loopDelay.recent[key] ?? 0));
}

/** Returns the link with the longest round trip, if that is too long for the election timeout. */
export function findSlowLink({ leader, nodes }: Observation, diagnosed: ReadonlySet<ObservedNode> = new Set()) {
  const running = nodes.filter(isRunning).filter(({ report }) => report.stats.uptimeMs >= STARTUP_GRACE_MS);
  const links = running
    .filter(({ report }) => leader === null || report === leader)
    .flatMap((from) => running.filter((to) => !diagnosed.has(to)).flatMap((to) => measureLink(from, to)))
    .filter(
      ({ from, sampleCount }) =>
        sampleCount >= SAMPLES_MIN && sampleCount * from.report.stats.electionTimeoutMs >= LATENCY_WINDOW_MS,
    );
  const timeoutMs = Math.min(...running.map(({ report }) => report.stats.electionTimeoutMs));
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
  const networkMs = (findRoundTripMs(from, to) ?? 0) - sumLoopDelaysMs([from, to], 'p99Ms');
  return roundTripMs > 3 * processingMs || 2 * networkMs > roundTripMs
    ? [{ from, to, roundTripMs, sampleCount: roundTrip?.count ?? 0 }]
    : [];
}
