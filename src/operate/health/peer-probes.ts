import type { Observation, ObservedNode } from './observation.ts';

/** A request to one member to fetch another member's report, which tests the link between them. */
export interface PeerProbeRequest {
  /** The address of the member `from`. */
  readonly url: string;
  /** The id of the member that sends the probe. */
  readonly from: string;
  /** The id of the member to probe. */
  readonly to: string;
}

/** How many members probe each node that this host or the leader cannot reach. */
const PROBERS_PER_NODE_MAX = 2;

/**
 * Returns the peer probes to send: to each member that this host cannot reach or that the leader does not hear from.
 * Without a leader, every responding member probes all others.
 */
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
