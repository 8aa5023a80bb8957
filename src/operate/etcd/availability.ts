import { getQuorumSize } from '../../raft/model/configuration.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { isFull, isRunning, type Member, type Observation } from './observation.ts';

/** What the voters do for writes, as far as it is known. */
export interface Availability {
  /** How many voters there are. */
  readonly voters: number;
  readonly quorum: number;
  /** Voters that follow the leader. */
  readonly serving: readonly Member[];
  /** How many of them can fail without stopping writes. */
  readonly tolerated: number;
  /** Followers that do not hear each other. Only the leader, or one more member, can replace the leader. */
  readonly apart: readonly Member[];
  /** Voters that certainly take no part in a write now: they run without a leader, or do not run. */
  readonly idle: readonly Member[];
}

export function availabilityOf(observation: Observation): Availability {
  const voting = observation.members.filter(({ isLearner }) => !isLearner);
  const voters = voting.length + observation.unseen;
  const quorum = getQuorumSize(voters);
  const serving = voting.filter((member) => serves(member, observation));
  const apart = serving.filter((member) => member.lacksPeers && member !== observation.leader);
  // All but one of them may have to fail before the rest can elect any of its members.
  const useless = apart.length === 0 ? 0 : Math.max(1, apart.length - 1);
  return {
    voters,
    quorum,
    serving,
    tolerated: Math.max(0, serving.length - useless - quorum),
    apart,
    idle: voting.filter((member) => isIdle(member, observation)),
  };
}

/** Whether writes are accepted; `unknown` if that depends on members of which nothing is known. */
export function writesOf(observation: Observation): ClusterOverview['writes'] {
  // etcd refuses most writes while an alarm is on.
  if (observation.alarms.length > 0 || observation.members.some(isFull)) return 'refused';
  const { voters, quorum, serving, idle } = availabilityOf(observation);
  if (serving.length >= quorum) return 'accepted';
  const { members } = observation;
  // The addresses that were given may be those of a minority.
  if (members.every(({ id }) => id === null)) return 'unknown';
  // Then no member can say whether the others have lost them, but clients have none to write to.
  const isGone = ({ probeFailure, clientUrls }: Member) =>
    probeFailure?.type === 'refused' && clientUrls.length > 0;
  if (members.length > 0 && members.every(isGone)) return 'refused';
  return idle.length > voters - quorum ? 'refused' : 'unknown';
}

/**
 * Whether a member does not run. That nothing listens for clients is not enough: its peers must have lost it, too. One that
 * accepts connections and does not answer is paused or hangs, and its peers do not notice that.
 */
export function isDown({ probeFailure, isConnected, hasStarted }: Member): boolean {
  if (!hasStarted || probeFailure?.type === 'silent') return true;
  return probeFailure?.type === 'refused' && isConnected === false;
}

/** Whether a member takes part, although this machine gets no answer. */
export function isOutOfReach({ probeFailure, isConnected }: Member): boolean {
  return probeFailure !== undefined && probeFailure.type !== 'silent' && isConnected === true;
}

function serves(member: Member, { leader, hasLeader }: Observation): boolean {
  if (!hasLeader || (leader !== null && isDown(leader))) return false;
  if (!isRunning(member)) return isOutOfReach(member);
  const { facts } = member;
  // It follows the leader, but its answers do not get there.
  if (member !== leader && member.isHeard === false) return false;
  return facts.hasLeader && (facts.leaderId === null || leader === null || facts.leaderId === leader.id);
}

function isIdle(member: Member, observation: Observation): boolean {
  return isRunning(member) ? !serves(member, observation) : isDown(member);
}
