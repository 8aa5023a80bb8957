import { decodeUtf8 } from '../lib/bytes.ts';
import { RaftError } from '../lib/errors.ts';
import { PEER_RESPONSE_BYTES_MAX, PEER_TIMEOUT_MS } from '../lib/limits.ts';
import { HttpAgents } from '../net/http/agents.ts';
import { parseErrorBody } from '../net/http/error-body.ts';
import { HEADERS, PATHS } from '../net/http/paths.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import { type NodeId, parseNodeId } from '../raft/model/brands.ts';
import { httpCall } from './http-call.ts';
import { notTrusted } from './response-outcome.ts';

/** The node at an address. A starting node returns only its id. */
export interface NodeIdentity {
  readonly id: NodeId;
  readonly clusterId: string | null;
  readonly incarnation: string | null;
  /** The highest level that its program knows: see `LEVEL_MAX`. */
  readonly levelMax: number;
}

/**
 * Asks the node at a base URL for its identity. Throws a `RaftError`: `unreachable` if nothing answers, `configuration`
 * if it is not a Raft node.
 */
export async function askIdentity(
  url: string,
  credentials: Credentials | undefined,
  timeoutMs: number = PEER_TIMEOUT_MS,
): Promise<NodeIdentity> {
  const agents = new HttpAgents({}, credentials);
  const outcome = await httpCall(agents, url, {
    method: 'GET',
    path: PATHS.id,
    headers: {},
    timeoutMs,
    responseBytesMax: PEER_RESPONSE_BYTES_MAX,
  });
  agents.destroy();
  if (outcome.type === 'failed') {
    if (outcome.cause === 'too-long') throw noRaftNode(url);
    if (outcome.cause === 'certificate') throw notTrusted(url, outcome);
    throw new RaftError('unreachable', `No node answers at ${url}: ${outcome.reason}.`, {
      suggestions: ['Check the address, and that the node is running.'],
    });
  }
  const id = outcome.status === 200 ? parseNodeId(decodeUtf8(outcome.body).trim()) : undefined;
  if (id === undefined) throw parseErrorBody(outcome.body) ?? noRaftNode(url);
  const header = (name: string): string | null => {
    const value = outcome.headers[name];
    return typeof value === 'string' ? value : null;
  };
  return {
    id,
    clusterId: header(HEADERS.clusterId),
    incarnation: header(HEADERS.incarnation),
    levelMax: Number(header(HEADERS.levelMax) ?? 0),
  };
}

function noRaftNode(url: string): RaftError {
  return new RaftError('configuration', `The server at ${url} is not a Raft node.`, {
    suggestions: ['Check the address.'],
  });
}
