import { describeMissingNodes, type Finding, formatNodeNames, type Suggestion } from '../finding.ts';
import type { Observation, ObservedNode, ProbeFailure } from '../observation.ts';
import { isMajority } from '../reach.ts';

/** Probe failures despite which a node may be running and serving others. */
const INCONCLUSIVE_FAILURES: readonly ProbeFailure['type'][] = ['unreachable', 'unresolved', 'forbidden'];

/**
 * Returns the nodes that neither this host nor any responding node can reach, if they form a majority and so may have
 * their own leader. Otherwise returns an empty list.
 */
export function listUnreachableMajority({
  leader,
  silentLeader,
  source,
  nodes,
}: Observation): readonly ObservedNode[] {
  if (leader !== null || silentLeader !== null || source === null) return [];
  const unreachable = nodes.filter(
    ({ report, probeFailure }) =>
      report === null && probeFailure !== undefined && INCONCLUSIVE_FAILURES.includes(probeFailure.type),
  );
  return isMajority(unreachable, source.members) ? unreachable : [];
}

/** Reports that this host may be on the minority side of a partition. */
export function findMajorityOutOfReach(
  observation: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  const unreachable = listUnreachableMajority(observation);
  if (unreachable.every((node) => explained.has(node))) return [];
  const reachableNames = formatNodeNames(observation.nodes.filter(({ report }) => report !== null));
  const message = `${describeMissingNodes(unreachable)}. If they run and reach each other, they accept writes without ${reachableNames}.`;
  const [first] = unreachable;
  const check: Suggestion = {
    text: `raft status --server ${first?.url}${first?.url.startsWith('https:') === true ? ' --tls FILE' : ''}   # on the machine of ${first?.name}: does it run?`,
  };
  return [{ code: 'no-quorum', nodes: unreachable, message, next: [check] }];
}
