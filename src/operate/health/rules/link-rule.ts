// Health rules for the network between members: broken links, and round trips that are too slow for the election
// timeout.

import { withoutScheme } from '../../../lib/node-url.ts';
import { type Finding, formatNodeNames, type Suggestion } from '../finding.ts';
import { canReach } from '../links.ts';
import type { Observation, ObservedNode } from '../observation.ts';
import { isStalling } from '../process-load.ts';
import { canVote } from '../reach.ts';
import { canReplaceLeader } from '../tolerance.ts';
import { HEAL_SUGGESTION, isCutOffFromLeader, suggestConnectionTest } from './availability-rules.ts';

/** Only the first few broken links are listed, because they are repaired one at a time. */
const LISTED_LINKS_MAX = 3;

/** A pair of nodes in which `from` cannot reach `to`. */
interface BrokenLink {
  readonly from: ObservedNode;
  readonly to: ObservedNode;
  /** Whether `to` reaches `from`; undefined if unknown. */
  readonly worksInReverse: boolean | undefined;
}

/** Reports members that follow the leader but cannot reach each other. This has no effect until another node fails. */
export function findBrokenLinks(observation: Observation): readonly Finding[] {
  const { leader, nodes, isCutByUser } = observation;
  if (leader === null) return [];
  const ids = new Set(leader.status.members.map(({ id }) => id));
  const members = nodes.filter(
    (node) =>
      ids.has(node.id ?? '') && canVote(node) && !isCutOffFromLeader(node, leader) && !isNodeStalling(node),
  );
  const links = members.flatMap((from, i) =>
    members.flatMap((to, j): readonly BrokenLink[] => {
      if (canReach(from, to) !== false) return [];
      const back = canReach(to, from);
      return back === false && j < i ? [] : [{ from, to, worksInReverse: back }];
    }),
  );
  const [first] = links;
  if (first === undefined) return [];
  const more = links.length - LISTED_LINKS_MAX;
  const clauses = [
    ...links.slice(0, LISTED_LINKS_MAX).map(describeBrokenLink),
    ...(more > 0 ? [`and ${more} more`] : []),
  ];
  const leaderName = formatNodeNames(nodes.filter(({ report }) => report === leader));
  const risk = canReplaceLeader(observation)
    ? ''
    : ` If ${leaderName}, the leader, fails, the others may not be able to elect another one.`;
  return [
    {
      code: 'partition',
      nodes: members.filter((node) => links.some(({ from, to }) => from === node || to === node)),
      message: `${clauses.join(', ')}.${risk}`,
      next: isCutByUser
        ? [HEAL_SUGGESTION]
        : [suggestConnectionTest([first.from], [first.to]), suggestFirewallCheck(first)],
    },
  ];
}

/** Whether a node's event loop stalls. Such a node fails to respond even if its links work. */
function isNodeStalling({ report }: ObservedNode): boolean {
  return report !== null && isStalling(report);
}

function describeBrokenLink({ from, to, worksInReverse }: BrokenLink): string {
  if (worksInReverse === false) return `${from.name} and ${to.name} do not reach each other within a second`;
  const although = worksInReverse === true ? `, although ${to.name} reaches ${from.name}` : '';
  return `${from.name} does not reach ${to.name} within a second${although}`;
}

function suggestFirewallCheck({ from, to, worksInReverse }: BrokenLink): Suggestion {
  const also = worksInReverse === false ? `, and that of ${to.name} to ${withoutScheme(from.url)}` : '';
  return {
    text: `Let the machine of ${from.name} connect to ${withoutScheme(to.url)}${also}: check firewalls, routes and lost packets.`,
  };
}
