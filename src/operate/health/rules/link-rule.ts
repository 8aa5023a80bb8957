import { withoutScheme } from '../../../lib/node-url.ts';
import { type Finding, names, type Suggestion } from '../finding.ts';
import { reaches } from '../links.ts';
import type { Observation, ObservedNode } from '../observation.ts';
import { isStalling } from '../process-load.ts';
import { canVote } from '../reach.ts';
import { canReplaceLeader } from '../tolerance.ts';
import { HEAL, isCutOff, tryConnection } from './availability-rules.ts';

/** Only the first links are named, because they are repaired one at a time. */
const NAMED_MAX = 3;

/** Two nodes of which the first does not reach the second. */
interface BrokenLink {
  readonly from: ObservedNode;
  readonly to: ObservedNode;
  /** Whether the second reaches the first; undefined if that is not known. */
  readonly back: boolean | undefined;
}

/** Members that follow the leader, but do not reach each other. They notice only when another one fails. */
export function brokenLinks(observation: Observation): readonly Finding[] {
  const { leader, nodes, isCutByUser } = observation;
  if (leader === null) return [];
  const ids = new Set(leader.status.members.map(({ id }) => id));
  const members = nodes.filter(
    (node) => ids.has(node.id ?? '') && canVote(node) && !isCutOff(node, leader) && !stalls(node),
  );
  const links = members.flatMap((from, i) =>
    members.flatMap((to, j): readonly BrokenLink[] => {
      if (reaches(from, to) !== false) return [];
      const back = reaches(to, from);
      return back === false && j < i ? [] : [{ from, to, back }];
    }),
  );
  const [first] = links;
  if (first === undefined) return [];
  const more = links.length - NAMED_MAX;
  const clauses = [...links.slice(0, NAMED_MAX).map(clauseOf), ...(more > 0 ? [`and ${more} more`] : [])];
  const leading = names(nodes.filter(({ report }) => report === leader));
  const risk = canReplaceLeader(observation)
    ? ''
    : ` If ${leading}, the leader, fails, the others may not be able to elect another one.`;
  return [
    {
      code: 'partition',
      nodes: members.filter((node) => links.some(({ from, to }) => from === node || to === node)),
      message: `${clauses.join(', ')}.${risk}`,
      next: isCutByUser ? [HEAL] : [tryConnection([first.from], [first.to]), allow(first)],
    },
  ];
}

/** It does not get to answering. */
function stalls({ report }: ObservedNode): boolean {
  return report !== null && isStalling(report);
}

function clauseOf({ from, to, back }: BrokenLink): string {
  if (back === false) return `${from.name} and ${to.name} do not reach each other within a second`;
  const although = back === true ? `, although ${to.name} reaches ${from.name}` : '';
  return `${from.name} does not reach ${to.name} within a second${although}`;
}

function allow({ from, to, back }: BrokenLink): Suggestion {
  const also = back === false ? `, and that of ${to.name} to ${withoutScheme(from.url)}` : '';
  return {
    text: `Let the machine of ${from.name} connect to ${withoutScheme(to.url)}${also}: check firewalls, routes and lost packets.`,
  };
}
