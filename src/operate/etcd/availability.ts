import { getQuorumSize } from '../../raft/model/configuration.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { type EtcdMember, type EtcdObservation, isAtQuota, isMemberRunning } from './observation.ts';

/** Which etcd voters take part in writes, as far as is known. */
export interface Availability {
  /** The number of voters. */
  readonly voters: number;
  readonly quorum: number;
  /** Voters that follow the leader. */
  readonly serving: readonly EtcdMember[];
  /** How many serving voters can fail without stopping writes. */
  readonly toleratedFailures: number;
  /** Followers that do not hear from each other, which limits who can be elected if the leader fails. */
  readonly disconnected: readonly EtcdMember[];
  /** Voters that certainly take no part in writes: they are down, or running without following the leader. */
  readonly idle: readonly EtcdMember[];
}

export function computeAvailability(observation: EtcdObservation): Availability {
  const voting = observation.members.filter(({ isLearner }) => !isLearner);
  const voters = voting.length + observation.unseenCount;
  const quorum = getQuorumSize(voters);
  const serving = voting.filter((member) => isServing(member, observation));
  const apart = serving.filter((member) => member.lacksPeers && member !== observation.leader);
  // Followers that are disconnected from each other cannot vote for each other, so count at most one of them.
  const discounted = apart.length === 0 ? 0 : Math.max(1, apart.length - 1);
  return {
    voters,
    quorum,
    serving,
    toleratedFailures: Math.max(0, serving.length - discounted - quorum),
    disconnected: apart,
    idle: voting.filter((member) => isIdle(member, observation)),
  };
}

/** Returns whether writes are accepted; `unknown` if that depends on members whose state is unknown. */
export function classifyEtcdWrites(observation: EtcdObservation): ClusterOverview['writes'] {
  // etcd rejects most writes while an alarm is active.
  if (observation.alarms.length > 0 || observation.members.some(isAtQuota)) return 'refused';
  const { voters, quorum, serving, idle } = computeAvailability(observation);
  if (serving.length >= quorum) return 'accepted';
  const { members } = observation;
  // No member was identified, and the given addresses may be only a minority.
  if (members.every(({ id }) => id === null)) return 'unknown';
  // If all members refuse connections, no peer can confirm that they are down, but clients have nowhere to write.
  const isGone = ({ probeFailure, clientUrls }: EtcdMember) =>
    probeFailure?.type === 'refused' && clientUrls.length > 0;
  if (members.length > 0 && members.every(isGone)) return 'refused';
  return idle.length > voters - quorum ? 'refused' : 'unknown';
}

/**
 * Whether a member is down. A refused client connection is not enough: its peers must have lost it too. A member that
 * accepts connections but does not respond is paused or hung, which its peers do not notice.
 */
export function isDown({ probeFailure, isConnected, hasStarted }: EtcdMember): boolean {
  if (!hasStarted || probeFailure?.type === 'silent') return true;
  return probeFailure?.type === 'refused' && isConnected === false;
}

/** Whether a member is connected to its peers although this host gets no response from it. */
export function isOutOfReach({ probeFailure, isConnected }: EtcdMember): boolean {
  return probeFailure !== undefined && probeFailure.type !== 'silent' && isConnected === true;
}

function isServing(member: EtcdMember, { leader, hasLeader }: EtcdObservation): boolean {
  if (!hasLeader || (leader !== null && isDown(leader))) return false;
  if (!isMemberRunning(member)) return isOutOfReach(member);
  const { facts } = member;
  // The member follows the leader, but its responses do not arrive.
  if (member !== leader && member.isHeard === false) return false;
  return facts.hasLeader && (facts.leaderId === null || leader === null || facts.leaderId === leader.id);
}

function isIdle(member: EtcdMember, observation: EtcdObservation): boolean {
  return isMemberRunning(member) ? !isServing(member, observation) : isDown(member);
}
