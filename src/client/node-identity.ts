import { decodeUtf8 } from '../lib/bytes.ts';
import { RaftError } from '../lib/errors.ts';
import { PEER_RESPONSE_BYTES_MAX, PEER_TIMEOUT_MS } from '../lib/limits.ts';
import { HttpAgents } from '../net/http/agents.ts';
import { parseErrorBody } from '../net/http/error-body.ts';
import { HEADERS, PATHS } from '../net/http/paths.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import { type NodeId, parseNodeId } from '../raft/model/brands.ts';
import { sendHttpRequest } from './http-request.ts';
import { createTlsConnectError } from './response-outcome.ts';

/** The identity that a node reports over HTTP. A node that is still starting reports only its id. */
export interface RemoteNodeIdentity {
  readonly id: NodeId;
  readonly clusterId: string | null;
  readonly incarnation: string | null;
  /** The highest cluster feature level that the node's release supports: see `LEVEL_MAX`. */
  readonly levelMax: number;
}

/**
 * Fetches the identity of the node at a base URL. Errors: `unreachable` if nothing responds, `configuration` if the
 * server is not a Raft node.
 */
export async function fetchNodeIdentity(
  url: string,
  credentials: Credentials | undefined,
  timeoutMs: number = PEER_TIMEOUT_MS,
): Promise<RemoteNodeIdentity> {
  const agents = new HttpAgents({}, credentials);
  const outcome = await sendHttpRequest(agents, url, {
    method: 'GET',
    path: PATHS.id,
    headers: {},
    timeoutMs,
    responseBytesMax: PEER_RESPONSE_BYTES_MAX,
  });
  agents.destroy();
  if (outcome.type === 'failed') {
    if (outcome.cause === 'too-long') throw createWrongServerError(url);
    if (outcome.cause === 'certificate') throw createTlsConnectError(url, outcome);
    throw new RaftError('unreachable', `No node answers at ${url}: ${outcome.reason}.`, {
      suggestions: ['Check the address, and that the node is running.'],
    });
  }
  const id = outcome.status === 200 ? parseNodeId(decodeUtf8(outcome.body).trim()) : undefined;
  if (id === undefined) throw parseErrorBody(outcome.body) ?? createWrongServerError(url);
  const getHeader = (name: string): string | null => {
    const value = outcome.headers[name];
    return typeof value === 'string' ? value : null;
  };
  return {
    id,
    clusterId: getHeader(HEADERS.clusterId),
    incarnation: getHeader(HEADERS.incarnation),
    levelMax: Number(getHeader(HEADERS.levelMax) ?? 0),
  };
}

function createWrongServerError(url: string): RaftError {
  return new RaftError('configuration', `The server at ${url} is not a Raft node.`, {
    suggestions: ['Check the address.'],
  });
}
