import { RaftError } from '../../lib/errors.ts';
import { HEADERS } from '../../net/http/paths.ts';
import { buildErrorResponse, type RouteRequest, type RouteResponse } from '../../net/http/route.ts';
import { type NodeId, parseNodeId } from '../model/brands.ts';
import type { LocalIdentity } from '../ports.ts';

/** Returns a rejection if a request comes from a member that runs the first release (data format 1). */
export type Format1PeerGuard = (request: RouteRequest) => RouteResponse | undefined;

/**
 * Creates the check for peers that run the first release, which cannot work with this version. Such a peer sends no
 * hello (the handshake header), and identifies itself in three separate headers. The rejection must carry those
 * headers too, or the peer would not log it. The error message appears in the peer's log, so "it" in the message means
 * this node. `findMemberUrl` returns undefined for a non-member. `warn` receives a message for this node's operator.
 */
export function createFormat1PeerGuard(
  { id, clusterId, incarnation }: LocalIdentity,
  findMemberUrl: (member: NodeId) => string | null | undefined,
  warn: (message: string) => void,
): Format1PeerGuard {
  const headers = { [HEADERS.clusterId]: clusterId, [HEADERS.nodeId]: id, [HEADERS.incarnation]: incarnation };
  const error = new RaftError(
    'configuration',
    'it runs a later release, which cannot work with this one: stop this node, then start it with the later release.',
  );
  const response = { ...buildErrorResponse(error), headers };
  return (request) => {
    const sender = request.headers[HEADERS.nodeId];
    const isFormat1 = request.headers[HEADERS.hello] === undefined && typeof sender === 'string';
    if (!isFormat1 || request.headers[HEADERS.clusterId] !== clusterId) return undefined;
    const memberId = parseNodeId(sender);
    const url = memberId === undefined ? undefined : findMemberUrl(memberId);
    if (url === undefined) return undefined;
    warn(
      `Node ${memberId} at ${url} still runs the first release, which cannot work with this one: stop it, then start it with this release.`,
    );
    return response;
  };
}
