import { decodeUtf8 } from '../lib/bytes.ts';
import { RaftError } from '../lib/errors.ts';
import { PEER_RESPONSE_BYTES_MAX, PEER_TIMEOUT_MS } from '../lib/limits.ts';
import { HttpAgents } from '../net/http/agents.ts';
import { parseErrorBody } from '../net/http/error-body.ts';
import { HEADERS, PATHS } from '../net/http/paths.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import { type NodeId, parseNodeId } from '../raft/model/brands.ts';
import type { PeerRelease } from '../raft/model/peer-release.ts';
import { sendHttpRequest } from './transport/http-request.ts';
import { createTlsConnectError, describeProxyStatus } from './transport/response-outcome.ts';

/** The identity that a node reports over HTTP. A node that is still starting reports only its id. */
export interface RemoteNodeIdentity extends PeerRelease {
  readonly id: NodeId;
  readonly clusterId: string | null;
  /** The random id of the node's data directory. It changes if the node loses its data. */
  readonly incarnation: string | null;
}

/** Errors: `unreachable` if nothing responds at `url`, `configuration` if the server is not a Raft node. */
export async function fetchNodeIdentity(
  url: string,
  credentials: Credentials | undefined,
  timeoutMs: number = PEER_TIMEOUT_MS,
  signal?: AbortSignal,
): Promise<RemoteNodeIdentity> {
  using agents = new HttpAgents({}, credentials);
  const exchange = await sendHttpRequest(agents, url, {
    method: 'GET',
    path: PATHS.id,
    headers: {},
    timeoutMs,
    signal,
    responseBytesMax: PEER_RESPONSE_BYTES_MAX,
  });
  if (exchange.type === 'failed') {
    if (exchange.cause === 'too-long') throw createNotRaftNodeError(url);
    if (exchange.cause === 'certificate') throw createTlsConnectError(url, exchange);
    throw new RaftError('unreachable', `No node answers at ${url}: ${exchange.reason}.`, {
      suggestions: ['Check the address, and that the node is running.'],
    });
  }
  const id = exchange.status === 200 ? parseNodeId(decodeUtf8(exchange.body).trim()) : undefined;
  if (id === undefined)
    throw parseErrorBody(exchange.body) ?? createNotRaftNodeError(url, describeProxyStatus(url, exchange.status));
  const getHeader = (name: string): string | null => {
    const value = exchange.headers[name];
    return typeof value === 'string' ? value : null;
  };
  return {
    id,
    clusterId: getHeader(HEADERS.clusterId),
    incarnation: getHeader(HEADERS.incarnation),
    levelMax: Number(getHeader(HEADERS.levelMax) ?? 0),
    version: getHeader(HEADERS.version) ?? undefined,
  };
}

function createNotRaftNodeError(url: string, problem = `The server at ${url} is not a Raft node`): RaftError {
  return new RaftError('configuration', `${problem}.`, { suggestions: ['Check the address.'] });
}
