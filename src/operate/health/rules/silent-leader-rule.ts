import { describeProbeFailure, type Finding, type Suggestion } from '../finding.ts';
import type { Observation, ObservedNode } from '../observation.ts';
import { canVote, isMajority } from '../reach.ts';

/**
 * Reports a leader that accepts no new connections, or none from this host. It still leads, because its followers
 * hear from it over existing connections.
 */
export function findUnresponsiveLeader(
  { silentLeader: node, nodes, source }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  if (node === null || explained.has(node)) return [];
  const message =
    `${node.name}, the leader, ${describeProbeFailure([node])}. The others still follow it. ` +
    'It is unknown whether clients can write; those that are already connected to it may.';
  const check: Suggestion =
    node.state === 'silent'
      ? {
          text: `Check the machine of ${node.name}: the node may have as many open files as its limit allows (ulimit -n), or be overloaded.`,
        }
      : {
          text: `curl -m 2 ${node.url.startsWith('https:') ? '-k ' : ''}${node.url}/raft/id   # from here: is there a firewall in between?`,
        };
  const others = nodes.filter((other) => other !== node && canVote(other));
  const lastResort: readonly Suggestion[] = isMajority(others, source?.members ?? [])
    ? [{ text: `If neither helps, restart ${node.name}: the others then elect another leader.` }]
    : [];
  return [
    {
      code: 'leader-silent',
      nodes: [node],
      message,
      next: [{ raft: 'leader transfer' }, check, ...lastResort],
    },
  ];
}
