// Asks the other nodes whether they have data. Each request looks up its name and connects anew, as addresses change.

import { lookup } from 'node:dns/promises';
import { toHostPort } from '../../client/addresses.ts';
import { fetchClusterView } from '../../client/admin/cluster-view.ts';
import { sendHttpRequest } from '../../client/transport/http-request.ts';
import { decodeUtf8 } from '../../lib/bytes.ts';
import { PEER_RESPONSE_BYTES_MAX, PEER_TIMEOUT_MS } from '../../lib/limits.ts';
import { HttpAgents } from '../../net/http/agents.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { type Answer, chooseLeader, groupByCluster, type Seeds, type SeenCluster, type Volume } from './decide.ts';
import type { FoundLeader, Wait } from './decide-step.ts';

export async function fetchAnswers(
  seeds: Seeds,
  credentials: Credentials | undefined,
  memberUrls: readonly string[] = [],
): Promise<readonly Answer[]> {
  using agents = new HttpAgents({}, credentials);
  const otherUrls = memberUrls.filter((url) => !seeds.services.includes(url));
  const urls = new Set([...seeds.peers.map(({ url = '' }) => url), ...otherUrls]);
  const answers = await Promise.all([
    ...[...urls].map((url) => fetchAnswer(agents, url)),
    ...seeds.services.map((url) => fetchServiceAnswers(agents, url)),
  ]);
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
  if (typeof clusterId === 'string')
    return { type: 'data', url, id, clusterId, roster: String(result.headers[HEADERS.bootstrapRoster] ?? clusterId) };
  if (typeof offer === 'string') return { type: 'empty', url, id, offer };
  return { type: 'unknown', url, problem: 'is starting, or still has state from an earlier cluster' };
}

/** Finds the clusters that answer at the seeds or at `memberUrls`, and the leader whose word counts for `volume`. */
export async function findLeader(
  volume: Volume,
  seeds: Seeds,
  credentials: Credentials | undefined,
  memberUrls: readonly string[] = [],
): Promise<FoundLeader | Wait> {
  const addLeader = async (cluster: SeenCluster) => {
    const { clusterId, nodes } = cluster;
    const servers = [...new Set(nodes.map(({ url }) => url))];
    const view = await fetchClusterView({ servers, clusterId, localCluster: undefined, credentials }, 0);
    const statuses = view.answers.flatMap(({ status }) => status ?? []);
    const isUnformed = statuses.length > 0 && statuses.every(({ lastIndex }) => lastIndex === 0);
    const refusal = view.rejectionError?.code === 'not-permitted' ? view.rejectionError.message : undefined;
    return { ...cluster, leader: view.leader, isUnformed, refusal };
  };
  const clusters = groupByCluster(await fetchAnswers(seeds, credentials, memberUrls));
  return chooseLeader(volume, await Promise.all(clusters.map(addLeader)), seeds);
}
