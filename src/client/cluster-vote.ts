// A client without a cluster id chooses its cluster by a vote of its addresses, so that a stray one cannot decide.

import { collectStatuses, isDown, type ServerReport } from './survey.ts';
import type { ClusterAnswers } from './transport/other-cluster-error.ts';
import { StrangerError } from './transport/response-outcome.ts';

export interface Candidate {
  readonly id: string;
  /** Whether half of the addresses answer for it or are its members. A node left over from a recovery lists them too. */
  readonly isListed: boolean;
  /**
   * - `half`: at least half of the addresses answer for the cluster. Half must be enough for a client of two proxies
   *   to work while one is down.
   * - `aliases`: the same, counting the proxies and aliases that are down.
   * - `members`: it is listed. It needs no leader, so that the last node of a cluster serves stale reads.
   * - `others-down`: it has a leader, and nothing listens at the other addresses.
   * - `others-silent`: the same, but another cluster may be pausing or starting there.
   * - `none`: it has no leader and is not listed, or another cluster answers too.
   */
  readonly support: 'half' | 'aliases' | 'members' | 'others-down' | 'others-silent' | 'none';
}

/** Returns the cluster that has the most of `servers`, or undefined if no server returned a status. */
export function findCandidate(servers: readonly string[], reports: readonly ServerReport[]): Candidate | undefined {
  const addresses = listAddresses(servers);
  const statuses = collectStatuses(reports);
  const [first, second] = [...new Set(statuses.map(({ clusterId }) => clusterId))]
    .map((id) => ({ id, ...countVotes(id, addresses, reports) }))
    .sort((a, b) => b.votes - a.votes);
  if (first === undefined) return undefined;
  const { id, votes, downVotes } = first;
  const hasLeader = statuses.some(({ leaderId }) => leaderId !== null);
  const isListed = votes * 2 >= addresses.length && votes !== second?.votes;
  const rate = (support: Candidate['support']) => ({ id, isListed, support });
  if (isListed && findAnswers(id, reports).addresses.length * 2 >= addresses.length) return rate('half');
  if (isListed && downVotes > 0) return rate('aliases');
  if (second !== undefined || !(hasLeader || isListed)) return rate('none');
  if (isListed) return rate('members');
  const settledCount = reports.filter((report) => report.type === 'status' || isNodeDown(report)).length;
  return rate(settledCount >= servers.length ? 'others-down' : 'others-silent');
}

/**
 * An address votes for the cluster in its status. Without a status, it votes for any cluster that lists it as a member.
 * Proxies and aliases are in no such list. If the client has only those, one that is down votes with the others, and
 * `downVotes` counts these votes.
 */
function countVotes(clusterId: string, addresses: readonly string[], reports: readonly ServerReport[]) {
  const memberUrls = collectStatuses(reports)
    .flatMap((status) => (status.clusterId === clusterId ? status.members : []))
    .flatMap(({ url }) => url ?? [])
    .map(normalizeLoopback);
  const hasOnlyAliases = memberUrls.length > 0 && !addresses.some((address) => memberUrls.includes(address));
  let [votes, downVotes] = [0, 0];
  for (const address of addresses) {
    const own = reports.filter(({ server }) => normalizeLoopback(server) === address);
    const [status] = collectStatuses(own);
    if (status === undefined ? memberUrls.includes(address) : status.clusterId === clusterId) votes++;
    else if (status === undefined && hasOnlyAliases && own.some(isNodeDown)) downVotes++;
  }
  return { votes: votes + downVotes, downVotes };
}

/** A timeout does not count: it may be the right cluster, pausing. */
function isNodeDown(report: ServerReport): boolean {
  if (report.type !== 'no-status' || !(report.error instanceof StrangerError)) return isDown(report);
  return report.error.status === 502 || report.error.status === 503;
}

export type ChoiceReview =
  { readonly type: 'provisional' | 'confirmed' } | { readonly type: 'contested'; readonly rival: ClusterAnswers };

/** Reviews the provisional choice of cluster `id`. `reports` holds the last status from each address. */
export function reviewChoice(id: string, servers: readonly string[], reports: readonly ServerReport[]): ChoiceReview {
  const ownCount = findAnswers(id, reports).addresses.length;
  const rival = collectStatuses(reports)
    .map(({ clusterId }) => findAnswers(clusterId, reports))
    .find((other) => other.id !== id && other.addresses.length >= ownCount);
  if (rival !== undefined) return { type: 'contested', rival };
  return { type: ownCount * 2 >= listAddresses(servers).length ? 'confirmed' : 'provisional' };
}

export function findAnswers(id: string, reports: readonly ServerReport[]): ClusterAnswers {
  const own = reports.filter((report) => report.type === 'status' && report.status.clusterId === id);
  return { id, addresses: listAddresses(own.map(({ server }) => server)) };
}

function listAddresses(servers: readonly string[]): readonly string[] {
  return [...new Set(servers.map(normalizeLoopback))];
}

function normalizeLoopback(url: string): string {
  return url.replace(/\/\/(localhost|\[::1\])(?=[:/]|$)/, '//127.0.0.1');
}
