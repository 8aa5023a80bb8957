import { describeMissing, type Finding, names, type Suggestion } from '../finding.ts';
import type { Observation, ObservedNode, ProbeFailure } from '../observation.ts';
import { isMajority } from '../reach.ts';

/** A node may run and serve others although this is all that comes back from it. */
const MAY_RUN: readonly ProbeFailure['type'][] = ['unreachable', 'unresolved', 'forbidden'];

/** Nodes that nobody who answers can see, if they have a majority: they may have a leader of their own. None otherwise. */
export function unreachableMajority({
  leader,
  silentLeader,
  source,
  nodes,
}: Observation): readonly ObservedNode[] {
  if (leader !== null || silentLeader !== null || source === null) return [];
  const unseen = nodes.filter(
    ({ report, probeFailure }) =>
      report === null && probeFailure !== undefined && MAY_RUN.includes(probeFailure.type),
  );
  return isMajority(unseen, source.members) ? unseen : [];
}

/** This machine may be on the wrong side of a cut. */
export function majorityOutOfReach(
  observation: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  const unseen = unreachableMajority(observation);
  if (unseen.every((node) => explained.has(node))) return [];
  const seen = names(observation.nodes.filter(({ report }) => report !== null));
  const message = `${describeMissing(unseen)}. If they run and reach each other, they accept writes without ${seen}.`;
  const [first] = unseen;
  const look: Suggestion = {
    text: `raft status --server ${first?.url}${first?.url.startsWith('https:') === true ? ' --tls FILE' : ''}   # on the machine of ${first?.name}: does it run?`,
  };
  return [{ code: 'no-quorum', nodes: unseen, message, next: [look] }];
}
