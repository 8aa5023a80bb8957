// Interprets the probes of nodes that this host reaches only through a tunnel or a peer.

import {
  isRunning,
  listMemberNodes,
  NO_RESPONSE_FAILURES,
  type Observation,
  type ObservedNode,
  type ProbeResult,
} from './observation.ts';

/** Whether a missing route can cause this result. A firewall or a closed tunnel also refuses connections. */
export function mayBeLinkFailure({ type }: ProbeResult['response']): boolean {
  return type === 'refused' || NO_RESPONSE_FAILURES.some((each) => each === type);
}

/** Returns the node's address in its configuration, if this host uses another. */
export function findAdvertisedUrl({ id, url, report }: ObservedNode): string | undefined {
  const advertisedUrl = report?.status.members.find((member) => member.id === id)?.url ?? url;
  return advertisedUrl === url ? undefined : advertisedUrl;
}

/** Whether no node responds to this host at its own address. */
export function isTunnelled(nodes: readonly ObservedNode[]): boolean {
  return nodes.every((node) => node.probeFailure !== undefined || findAdvertisedUrl(node) !== undefined);
}

/** Replaces a failure that this host's link can explain with what the peers see, or else marks it as unobserved. */
export function deferToPeers(result: ProbeResult, observation: Observation, servers: readonly string[]): ProbeResult {
  const { url, response, answeredAtMs } = result;
  const { nodes, leader, peerProbes } = observation;
  const node = listMemberNodes(observation).find((each) => each.url === url);
  if (node?.report !== null || !mayBeLinkFailure(response)) return result;
  const relayed = peerProbes.find(({ to }) => to === node.id)?.response;
  if (relayed && (!isTunnelled(nodes) || answeredAtMs !== undefined)) return result;
  // The rules would take a peer's rejected certificate for that of this host.
  if (relayed?.type === 'forbidden') return { ...result, response: { type: 'unreachable', reason: relayed.reason } };
  if (relayed) return { ...result, response: relayed };
  if (leader?.status.members.some(({ id, isHeard }) => id === node.id && isHeard === false)) return result;
  const mayLackRoute = answeredAtMs === undefined && !servers.includes(url);
  // If the link hangs, the requests time out one after the other.
  const mayLinkHang = response.type !== 'refused' && nodes.filter(isRunning).every(({ isLate }) => isLate);
  const reason = 'this host has no connection, and no peer has relayed a report';
  return mayLackRoute || mayLinkHang
    ? { ...result, response: { type: 'unreachable', reason, isUnobserved: true } }
    : result;
}
