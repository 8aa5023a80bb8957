import type { Observation, ObservedNode } from './observation.ts';

/** A request to member `from` to fetch the report of member `to`, which tests the link between them. */
export interface PeerProbeRequest {
  /** The address of the member `from`. */
  readonly url: string;
  readonly from: string;
  readonly to: string;
}

/** How many members probe each node that this host or the leader cannot reach. */
const PROBERS_PER_NODE_MAX = 2;

/** Plans probes of the members that this host or the leader cannot reach; without a leader, of all members. */
export function planPeerProbes({
  nodes,
  leader,
  unresponsiveLeader,
  membershipSource,
}: Observation): readonly PeerProbeRequest[] {
  const members = nodes.filter(({ id }) => membershipSource?.members.some((member) => member.id === id) === true);
  const responding = members.filter(({ probeFailure }) => probeFailure === undefined);
  // `unresponsiveLeader` is a leader that its followers hear from but whose report is unavailable.
  if (leader === null && unresponsiveLeader === null)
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
