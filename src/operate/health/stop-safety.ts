// Decides whether a node can be stopped without the cluster losing its quorum.

import { getVoterSets } from '../../client/protocol/leadership.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import { canSurviveWithout, listPotentialLeaders } from './fault-tolerance.ts';
import type { Observation, ObservedNode } from './observation.ts';
import { markLostLogsAsDown } from './rules/data-integrity-rules.ts';

/** A follower that lags by at least this much counts as still catching up. */
const CATCHING_UP_LAG_MS = 1_000;

/** Ids of nodes that cannot be counted on. `reserved` nodes have already been granted permission to stop. */
export interface UnavailableNodes {
  readonly reserved: readonly string[];
  /** Nodes that have not yet confirmed all entries to the leader. */
  readonly unready?: readonly string[];
}

/** Returns a sentence that explains why stopping a node could cost the quorum, or undefined if it is safe. */
export function findStopBlocker(
  observation: Observation,
  idToStop: string,
  { reserved, unready = [] }: UnavailableNodes,
): string | undefined {
  const { leader, nodes } = observation;
  if (leader === null) return 'No leader is responding, so it is unknown which nodes are up to date.';
  // A node whose log files were deleted while it runs counts as down: its acknowledgements are not durable.
  const observationWithoutLostLogs = markLostLogsAsDown(observation);
  const reliableIds = listPotentialLeaders(observationWithoutLostLogs).map(({ id }) => id);
  const describeUnavailability = (voterId: string, node: ObservedNode | undefined): string | undefined => {
    if (reserved.includes(voterId)) return 'is reserved for a restart';
    if (node?.report == null) return 'does not answer';
    const lagMs = voterId === leader.status.id ? 0 : leader.stats.peers.find((peer) => peer.id === voterId)?.lagMs;
    // An unknown lag counts as still catching up.
    if ((lagMs ?? CATCHING_UP_LAG_MS) >= CATCHING_UP_LAG_MS || unready.includes(voterId))
      return 'has not confirmed the latest entries';
    return reliableIds.includes(voterId) ? undefined : 'is not healthy';
  };
  const voterSets = getVoterSets(leader.status.members);
  const reasonById = new Map<string, string>();
  for (const voter of voterSets.flat().filter((each) => each.id !== idToStop)) {
    const node = nodes.find((each) => each.id === voter.id);
    const reason = describeUnavailability(voter.id, node);
    if (reason !== undefined) reasonById.set(voter.id, `${node?.name ?? voter.id} ${reason}`);
  }
  const unavailableIds = new Set([idToStop, ...reasonById.keys()]);
  if (canSurviveWithout(observationWithoutLostLogs, unavailableIds)) return undefined;
  const reasonsText = reasonById.size === 0 ? '' : `, because ${[...reasonById.values()].join(' and ')}`;
  for (const voters of voterSets) {
    const remainingCount = voters.filter((voter) => !unavailableIds.has(voter.id)).length;
    const quorumSize = getQuorumSize(voters.length);
    if (remainingCount < quorumSize)
      return `That would leave ${remainingCount} of ${voters.length} voters${reasonsText}. A quorum needs ${quorumSize}.`;
  }
  return `The remaining voters may not be able to reach each other${reasonsText}.`;
}
