import { getVoterSets } from '../../client/protocol/leadership.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import type { Observation, ObservedNode } from './observation.ts';
import { withoutLostLogs } from './rules/lost-log-rule.ts';
import { canLose, reliableVoters } from './tolerance.ts';

/** A follower that lacks an entry for this long is catching up, in milliseconds. */
const BEHIND_MS = 1_000;

/** Nodes that cannot be counted on, beyond what an observation shows. By their ids. */
export interface Absences {
  readonly reserved: readonly string[];
  /** They have not shown to the leader that they have all entries. */
  readonly unready?: readonly string[];
}

/** Why the cluster could lose its majority without a node, as a sentence; undefined if it keeps it. */
export function whyNotStop(
  observation: Observation,
  id: string,
  { reserved, unready = [] }: Absences,
): string | undefined {
  const { leader, nodes } = observation;
  if (leader === null) return 'No leader answers, so it is not known which nodes have all data.';
  const whole = withoutLostLogs(observation);
  const reliable = reliableVoters(whole);
  const absenceOf = (voter: string, node: ObservedNode | undefined): string | undefined => {
    if (reserved.includes(voter)) return 'is reserved to stop';
    if (node?.report == null) return 'does not answer';
    const lagMs =
      voter === leader.status.id ? 0 : leader.stats.peers.find((peer) => peer.id === voter)?.lagMs;
    if ((lagMs ?? BEHIND_MS) >= BEHIND_MS || unready.includes(voter))
      return 'has not confirmed the latest entries';
    return reliable.includes(voter) ? undefined : 'is not healthy';
  };
  const sets = getVoterSets(leader.status.members);
  const absent = new Map<string, string>();
  for (const voter of sets.flat().filter((each) => each.id !== id)) {
    const node = nodes.find((each) => each.id === voter.id);
    const absence = absenceOf(voter.id, node);
    if (absence !== undefined) absent.set(voter.id, `${node?.name ?? voter.id} ${absence}`);
  }
  const gone = new Set([id, ...absent.keys()]);
  if (canLose(whole, gone)) return undefined;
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
