import { RaftError } from '../../lib/errors.ts';
import { HEADERS } from '../../net/http/paths.ts';
import { buildErrorResponse, type RouteRequest, type RouteResponse } from '../../net/http/route.ts';
import { type NodeId, parseNodeId } from '../model/brands.ts';
import type { LocalIdentity } from '../ports.ts';

/** Refuses a request from a node of the first release; undefined if it is from another one. */
export type RefuseFirstRelease = (request: RouteRequest) => RouteResponse | undefined;

/**
 * Nodes of the first release send no hello, but name themselves in headers. They cannot work with this version, so `warn`
 * gets a sentence for the operator. They log the error that they get, if it names this node in the same way.
 */
export function refuseFirstRelease(
  { id, clusterId, incarnation }: LocalIdentity,
  urlOf: (member: NodeId) => string | null | undefined,
  warn: (sentence: string) => void,
): RefuseFirstRelease {
  const headers = {
    [HEADERS.clusterId]: clusterId,
    [HEADERS.nodeId]: id,
    [HEADERS.incarnation]: incarnation,
  };
  const error = new RaftError(
    'configuration',
    'it runs a later release, which cannot work with this one: stop this node, then start it with the later release.',
  );
  const answer = { ...buildErrorResponse(error), headers };
  return (request) => {
    const sender = request.headers[HEADERS.nodeId];
    const isOld = request.headers[HEADERS.hello] === undefined && typeof sender === 'string';
    if (!isOld || request.headers[HEADERS.clusterId] !== clusterId) return undefined;
    const member = parseNodeId(sender);
    const url = member === undefined ? undefined : urlOf(member);
    if (url === undefined) return undefined;
    warn(
      `Node ${member} at ${url} still runs the first release, which cannot work with this one: stop it, then start it with this release.`,
    );
    return answer;
  };
}
