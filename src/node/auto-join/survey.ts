// Asks the other nodes whether they have data. Each request looks up its name and connects anew, as addresses change.

import { lookup } from 'node:dns/promises';
import { toHostPort } from '../../client/addresses.ts';
import { fetchClusterView } from '../../client/admin/cluster-view.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { sendHttpRequest } from '../../client/transport/http-request.ts';
import { decodeUtf8 } from '../../lib/bytes.ts';
import { PEER_RESPONSE_BYTES_MAX, PEER_TIMEOUT_MS } from '../../lib/limits.ts';
import { HttpAgents } from '../../net/http/agents.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import type { Answer } from './decide.ts';

export interface Seeds {
  /** The initial members, sorted by id. */
  readonly peers: readonly PeerAddress[];
  /** Base URLs whose host names may resolve to many nodes. */
  readonly services: readonly string[];
}

export async function fetchAnswers(seeds: Seeds, credentials: Credentials | undefined): Promise<readonly Answer[]> {
  const agents = new HttpAgents({}, credentials);
  const answers = await Promise.all([
    ...seeds.peers.map(({ url = '' }) => fetchAnswer(agents, url)),
    ...seeds.services.map((url) => fetchServiceAnswers(agents, url)),
  ]);
  agents.destroy();
  return answers.flat();
}

async function fetchServiceAnswers(agents: HttpAgents, url: string): Promise<readonly Answer[]> {
  const { host, port } = toHostPort(url);
  const addresses = await lookup(host, { all: true }).catch(() => []);
  if (addresses.length === 0) return [{ type: 'unknown', url, problem: 'does not resolve' }];
  const hosts = addresses.map(({ address, family }) => (family === 6 ? `[${address}]` : address));
  return await Promise.all(hosts.map((each) => fetchAnswer(agents, `${new URL(url).protocol}//${each}:${port}`)));
}

async function fetchAnswer(agents: HttpAgents, url: string): Promise<Answer> {
  const limits = { timeoutMs: PEER_TIMEOUT_MS, responseBytesMax: PEER_RESPONSE_BYTES_MAX };
  const result = await sendHttpRequest(agents, url, { method: 'GET', path: PATHS.id, headers: {}, ...limits });
  if (result.type === 'failed') return { type: 'unknown', url, problem: `does not answer (${result.reason})` };
  const id = decodeUtf8(result.body).trim();
  const { [HEADERS.clusterId]: clusterId, [HEADERS.bootstrapOffer]: offer } = result.headers;
  if (typeof clusterId === 'string') return { type: 'data', url, id, clusterId };
  if (typeof offer === 'string') return { type: 'empty', url, id, offer };
  return { type: 'unknown', url, problem: 'is starting, or still has state from an earlier cluster' };
}

/** Returns the status of a leader that a majority follows. Throws if the nodes belong to different clusters. */
export async function findLeader(
  answers: readonly Answer[],
  credentials: Credentials | undefined,
): Promise<NodeStatus | undefined> {
  const servers = [...new Set(answers.flatMap(({ type, url }) => (type === 'data' ? url : [])))];
  if (servers.length === 0) return undefined;
  return (await fetchClusterView({ servers, localCluster: undefined, credentials }, 0)).leader;
}
