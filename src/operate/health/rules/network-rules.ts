// Health rules for the network between members: broken links, and links that lose entries.

import { toHostPort } from '../../../client/addresses.ts';
import { stripScheme } from '../../../lib/node-url.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { canSurviveWithout } from '../fault-tolerance.ts';
import { type Finding, formatNodeNames, type Suggestion } from '../finding.ts';
import { canReach } from '../links.ts';
import { isRunning, listMemberNodes, type Observation, type ObservedNode } from '../observation.ts';
import { isStalling } from '../process-load.ts';
import { hasLedRecently } from '../successors.ts';
import { canVote, findLargestVoterGroup, isMajority } from '../voter-groups.ts';
import { isDeprivedOfEntries, listNodesBeyondLeader } from '../write-quorum.ts';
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
  const isExplained = (node: ObservedNode) => leader !== null && isCutOffFromLeader(node, leader);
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

/** Reports a leader whose heartbeats arrive, but whose entries reach no majority. */
export function findLostEntries(observation: Observation, diagnosed: ReadonlySet<ObservedNode>): readonly Finding[] {
  const healthy = listMemberNodes(observation)
    .filter(isRunning)
    .filter((node) => !diagnosed.has(node));
  const leader = healthy.find(({ report }) => report === observation.leader);
  if (leader === undefined) return [];
  const { status } = leader.report;
  const followers = healthy.filter((node) => node !== leader && !isStalling(node) && canReach(leader, node) !== false);
  const deprived = followers.filter((node) => isDeprivedOfEntries(node, leader.report));
  const served = healthy.filter((node) => !deprived.includes(node));
  // A single link does not show which of its ends is at fault.
  if (deprived[0] === undefined || deprived.length === 1 || isMajority(served, status.members)) return [];
  const message = `${leader.name}, the leader, cannot commit: ${formatNodeNames(deprived)} get its heartbeats, but no entries. Its network may be dropping large packets or new connections.`;
  const finding = { code: 'partition', nodes: [leader], message } as const;
  const checks = [suggestMtuCheck(leader, deprived[0]), suggestReconnection([leader], deprived)];
  if (!isMajority(followers, status.members)) return [{ ...finding, suggestions: checks }];
  // If the leadership has moved before, all links may have the fault, and another move would start a circle.
  const suggestions: readonly Suggestion[] = followers.some(hasLedRecently)
    ? [...checks, `If the links between the others pass these tests: ${suggest('leader transfer')}`]
    : [{ action: 'transfer', nodes: [leader] }, ...checks];
  return [{ ...finding, suggestions }];
}

export function suggestMtuCheck(from: ObservedNode, to: ObservedNode): string {
  return `ping -c 3 -M do -s 1472 ${quoteShellArg(toHostPort(to.url).host)}   # on ${from.name}: tests an MTU of 1500`;
}
