import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { getQuorumSize } from '../../../raft/model/configuration.ts';
import { type EtcdMember, type EtcdObservation, isAtQuota, isMemberRunning } from './observation.ts';
import { findKeepAliveBytes } from './traffic.ts';

/** Which etcd voters take part in writes, as far as is known. */
export interface Availability {
  /** The number of voters, including members that are known only from peer metrics. */
  readonly voterCount: number;
  readonly quorum: number;
  /** Voters that follow the leader. */
  readonly servingVoters: readonly EtcdMember[];
  /** How many serving voters can fail without stopping writes. */
  readonly toleratedFailures: number;
  /** Followers that do not hear from each other, which limits who can be elected if the leader fails. */
  readonly disconnectedFollowers: readonly EtcdMember[];
  /** Voters that certainly take no part in writes: they are down, or running without following the leader. */
  readonly notServingVoters: readonly EtcdMember[];
}

export function computeAvailability(observation: EtcdObservation): Availability {
  const votingMembers = observation.members.filter(({ isLearner }) => !isLearner);
  const voterCount = votingMembers.length + observation.unknownPeerCount;
  const quorum = getQuorumSize(voterCount);
  const servingVoters = votingMembers.filter((member) => isServing(member, observation));
  // If the leader lacks keep-alives too, the cause is not a link between followers.
  const canJudgeLinks = listUnknownVersions(observation).length === 0 && !observation.leader?.isMissingPeerTraffic;
  const disconnectedFollowers = canJudgeLinks ? servingVoters.filter((member) => member.isMissingPeerTraffic) : [];
  // Disconnected followers cannot vote for each other, so exclude all but one. If there is only one, exclude it.
  const excludedCount = disconnectedFollowers.length === 0 ? 0 : Math.max(1, disconnectedFollowers.length - 1);
  return {
    voterCount,
    quorum,
    servingVoters,
    toleratedFailures: Math.max(0, servingVoters.length - excludedCount - quorum),
    disconnectedFollowers,
    notServingVoters: votingMembers.filter((member) =>
      isMemberRunning(member) ? !servingVoters.includes(member) : isDown(member),
    ),
  };
}

/** Lists the versions of running members whose keep-alives are not known. With any, no rule counts keep-alives. */
export function listUnknownVersions({ running }: EtcdObservation): readonly (string | null)[] {
  const versions = new Set(running.map(({ reported }) => reported.version));
  return [...versions].filter((version) => findKeepAliveBytes(version) === undefined);
}

/** Returns whether writes are accepted; `unknown` if that depends on members whose state is unknown. */
export function classifyEtcdWrites(observation: EtcdObservation): ClusterOverview['writes'] {
  // etcd rejects most writes while an alarm is active.
  if (observation.alarms.length > 0 || observation.members.some(isAtQuota)) return 'refused';
  const { voterCount, quorum, servingVoters, notServingVoters } = computeAvailability(observation);
  if (servingVoters.length >= quorum) return 'accepted';
  const { members } = observation;
  // If no member has reported an id, the cluster's size is unknown: the user's addresses may be only a minority.
  if (members.every(({ id }) => id === null)) return 'unknown';
  // If all members refuse connections, no peer can confirm that they are down, but clients have nowhere to write.
  const refusesConnections = ({ probeFailure, clientUrls }: EtcdMember) =>
    probeFailure?.type === 'refused' && clientUrls.length > 0;
  if (members.every(refusesConnections)) return 'refused';
  return notServingVoters.length > voterCount - quorum ? 'refused' : 'unknown';
}

/**
 * Whether a member is down. A refused connection counts only if the peers have lost the member too. A timeout
 * (`silent`) counts by itself, because peers do not notice a paused or hung process.
 */
export function isDown({ probeFailure, isConnected, hasStarted }: EtcdMember): boolean {
  if (!hasStarted || probeFailure?.type === 'silent') return true;
  return (probeFailure?.type === 'refused' || probeFailure?.type === 'foreign') && isConnected === false;
}

/** Whether a member is connected to its peers although this host gets no response from it. */
export function isUpButUnreachable({ probeFailure, isConnected }: EtcdMember): boolean {
  return probeFailure !== undefined && probeFailure.type !== 'silent' && isConnected === true;
}

/** Whether a member takes part in writes: there is a working leader, and the member is that leader or follows it. */
function isServing(member: EtcdMember, { leader, hasLeader }: EtcdObservation): boolean {
  if (!hasLeader || (leader !== null && isDown(leader))) return false;
  if (!isMemberRunning(member)) return isUpButUnreachable(member);
  const { reported } = member;
  // The peers receive nothing from this follower, so its acknowledgements do not reach the leader.
  if (member !== leader && member.isHeard === false) return false;
  return reported.hasLeader && (reported.leaderId === null || leader === null || reported.leaderId === leader.id);
}
