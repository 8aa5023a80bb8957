// A client without a cluster id chooses its cluster by a vote of its addresses, so that a stray one cannot decide.

import type { ExpectedCluster } from '../net/http/agents.ts';
import { collectStatuses, isDown, rejectOtherCluster, type ServerReport } from './survey.ts';
import { UnconfirmedClusterError } from './transport/other-cluster-error.ts';
import { StrangerError } from './transport/response-outcome.ts';

/** Like `pinCluster`, but returns no status until a cluster is pinned, so that the caller cannot act on a stray node. */
export function chooseCluster(
  cluster: ExpectedCluster,
  servers: readonly string[],
  reports: readonly ServerReport[],
): readonly ServerReport[] {
  return pinCluster(cluster, servers, reports).map((report) =>
    report.type === 'status' && cluster.id === undefined
      ? { server: report.server, type: 'no-status', error: new UnconfirmedClusterError(report.server) }
      : report,
  );
}

/**
 * Pins the cluster that has the most of `servers`, if it has at least half. Half must be enough for a client of two
 * proxies to work while one is down. Returns `reports`, with an error for each node of any other cluster.
 */
export function pinCluster(
  cluster: ExpectedCluster,
  servers: readonly string[],
  reports: readonly ServerReport[],
): readonly ServerReport[] {
  const addresses = [...new Set(servers.map(normalizeLoopback))];
  const [first, second] = [...new Set(collectStatuses(reports).map(({ clusterId }) => clusterId))]
    .map((id) => ({ id, votes: countVotes(id, addresses, reports) }))
    .sort((a, b) => b.votes - a.votes);
  if (first === undefined) return reports;
  if (first.votes * 2 >= addresses.length && first.votes !== second?.votes) cluster.pin(first.id);
  return reports.map((report) => rejectOtherCluster(report, cluster.id ?? first.id));
}

/**
 * An address votes for the cluster in its status. Without a status, it votes for any cluster that lists it as a member.
 * Proxies and aliases are in no such list. If the client has only those, one that is down votes with the others.
 */
function countVotes(clusterId: string, addresses: readonly string[], reports: readonly ServerReport[]): number {
  const memberUrls = collectStatuses(reports)
    .flatMap((status) => (status.clusterId === clusterId ? status.members : []))
    .flatMap(({ url }) => url ?? [])
    .map(normalizeLoopback);
  const hasOnlyAliases = memberUrls.length > 0 && !addresses.some((address) => memberUrls.includes(address));
  return addresses.filter((address) => {
    const own = reports.filter(({ server }) => normalizeLoopback(server) === address);
    const [status] = collectStatuses(own);
    if (status !== undefined) return status.clusterId === clusterId;
    return hasOnlyAliases ? own.some(isAliasDown) : memberUrls.includes(address);
  }).length;
}

/** A timeout does not count: it may be the right cluster, pausing. */
function isAliasDown(report: ServerReport): boolean {
  if (report.type !== 'no-status' || !(report.error instanceof StrangerError)) return isDown(report);
  return report.error.status === 502 || report.error.status === 503;
}

function normalizeLoopback(url: string): string {
  return url.replace(/\/\/(localhost|\[::1\])(?=[:/]|$)/, '//127.0.0.1');
}
