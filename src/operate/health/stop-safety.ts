// Decides whether a node can be stopped without the cluster losing its quorum.

import { getVoterSets } from '../../client/protocol/leadership.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import { canSurviveWithout, listReliableVoters } from './fault-tolerance.ts';
import type { Observation, ObservedNode } from './observation.ts';
import { markLostLogsAsDown } from './rules/data-integrity-rules.ts';

/** A follower that lags by at least this much counts as still catching up. */
const CATCHING_UP_LAG_MS = 1_000;

/**
 * Ids of nodes that cannot be counted on, for reasons that an observation does not show. `reserved` nodes have a
 * pending stop reservation.
 */
export interface UnavailableNodes {
  readonly reserved: readonly string[];
  /** Nodes that have not yet confirmed all entries to the leader. */
  readonly unready?: readonly string[];
}

/** Returns a sentence that explains why stopping node `id` could cost the quorum, or undefined if it is safe. */
export function findStopBlocker(
  observation: Observation,
  id: string,
  { reserved, unready = [] }: UnavailableNodes,
): string | undefined {
  const { leader, nodes } = observation;
  if (leader === null) return 'No leader answers, so it is not known which nodes have all data.';
  const adjusted = markLostLogsAsDown(observation);
  const reliable = listReliableVoters(adjusted);
  const describeAbsence = (voter: string, node: ObservedNode | undefined): string | undefined => {
    if (reserved.includes(voter)) return 'is reserved to stop';
    if (node?.report == null) return 'does not answer';
    const lagMs =
      voter === leader.status.id ? 0 : leader.stats.peers.find((peer) => peer.id === voter)?.lagMs;
    if ((lagMs ?? CATCHING_UP_LAG_MS) >= CATCHING_UP_LAG_MS || unready.includes(voter))
      return 'has not confirmed the latest entries';
    return reliable.includes(voter) ? undefined : 'is not healthy';
  };
  const sets = getVoterSets(leader.status.members);
  const absent = new Map<string, string>();
  for (const voter of sets.flat().filter((each) => each.id !== id)) {
    const node = nodes.find((each) => each.id === voter.id);
    const absence = describeAbsence(voter.id, node);
    if (absence !== undefined) absent.set(voter.id, `${node?.name ?? voter.id} ${absence}`);
  }
  const gone = new Set([id, ...absent.keys()]);
  if (canSurviveWithout(adjusted, gone)) return undefined;
  const reasons = absent.size === 0 ? '' : `: ${[...absent.values()].join(', ')}`;
  for (const voters of sets) {
    const [left, needed] = [
      voters.filter((voter) => !gone.has(voter.id)).length,
      getQuorumSize(voters.length),
    ];
    if (left < needed)
      return `That would leave ${left} of ${voters.length} voters, and a majority is ${needed}${reasons}.`;
  }
  return `The voters that would be left are not known to reach each other${reasons}.`;
}
