import type { Observation, ObservedNode } from './observation.ts';
import { hasKnownLeader, listMemberNodes } from './observation.ts';

/** Asks member `from` to fetch the status of member `to`. This tests the link between the two. */
export interface PeerProbeRequest {
  /** The address of the member `from`. */
  readonly url: string;
  readonly from: string;
  readonly to: string;
}

/** How many members probe each node that this host or the leader cannot reach. */
const PROBERS_PER_NODE_MAX = 2;

/** Plans probes of the members that this host or the leader cannot reach; without a leader, of all members. */
export function planPeerProbes(observation: Observation): readonly PeerProbeRequest[] {
  const { leader } = observation;
  const members = listMemberNodes(observation);
  // `probeFailure` is set if this host could not fetch the node's report itself.
  const responding = members.filter(({ probeFailure }) => probeFailure === undefined);
  if (!hasKnownLeader(observation))
    return responding.flatMap((from) => members.flatMap((to) => buildProbeRequest(from, to)));
  const isUnheardByLeader = ({ id }: ObservedNode): boolean =>
    leader?.status.members.some((member) => member.id === id && member.isHeard === false) === true;
  const isLeader = ({ report }: ObservedNode): boolean => report !== null && report === leader;
  const probers = [...responding.filter(isLeader), ...responding.filter((node) => !isLeader(node))];
  return members
    .filter((node) => node.probeFailure !== undefined || isUnheardByLeader(node))
    .flatMap((to) => probers.slice(0, PROBERS_PER_NODE_MAX).flatMap((from) => buildProbeRequest(from, to)));
}

function buildProbeRequest(from: ObservedNode, to: ObservedNode): readonly PeerProbeRequest[] {
  return from.id === null || to.id === null || from === to ? [] : [{ url: from.url, from: from.id, to: to.id }];
}
