// A cluster view is one poll of the status of all nodes: who leads, and which nodes exist. Operations use it to
// resolve node names and to reach the leader.

import { setTimeout as delay } from 'node:timers/promises';
import { RaftError } from '../../lib/errors.ts';
import { findNode, type KnownNode } from '../../lib/find-node.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import type { ClientOptions } from '../client-types.ts';
import { fetchServerReports } from '../fetch-statuses.ts';
import { compareNodes } from '../protocol/compare-nodes.ts';
import {
  findLeaderNamedByQuorum,
  findLeaderWithQuorum,
  findNewestConfiguration,
} from '../protocol/leadership.ts';
import type { NodeStatus } from '../protocol/schema.ts';
import { assertOneCluster, findClientRejection, type ServerReport } from '../survey.ts';

/** Where and how to reach the nodes of a cluster. */
export interface ClusterEndpoints {
  /** Base URLs, at least one. */
  readonly servers: readonly string[];
  /** The nodes that the cluster directory lists; undefined if the cluster was found by its addresses. */
  readonly cluster: { readonly nodes: readonly KnownNode[] } | undefined;
  /** Default: the cluster of the first node that responds. */
  readonly clusterId?: string | undefined;
  /** Undefined without TLS. */
  readonly credentials: Credentials | undefined;
}

export interface StatusResponse {
  readonly url: string;
  /** Undefined if the node returned no status in time. */
  readonly status: NodeStatus | undefined;
}

/** The status responses of all nodes, and what follows from them. */
export interface ClusterView {
  /** One response for each address that was queried. */
  readonly answers: readonly StatusResponse[];
  /** The error with which the nodes reject this client; set only if no node accepts it. */
  readonly refusal?: RaftError | undefined;
  /** The leader that a majority follows. */
  readonly leader: NodeStatus | undefined;
  /** The id of a leader that a majority follows, but that does not respond to this client. */
  readonly silentLeader: string | undefined;
  /**
   * The status from which the members are taken: the leader's, or else that of the node with the newest
   * configuration. Undefined if no node responds.
   */
  readonly source: NodeStatus | undefined;
  /** How many nodes responded, as text for messages, such as `2 of 5 nodes answered`. */
  readonly turnout: string;
  /** All known nodes, once per id: the members, the nodes in the cluster directory, and those that responded. */
  readonly known: readonly KnownNode[];
  /** The credentials for further requests; undefined without TLS. */
  readonly credentials?: Credentials | undefined;
}

const POLL_MS = 100;

/** Fetches the status of all nodes, and repeats for up to `waitMs` until there is a leader. */
export async function fetchClusterView(
  targetCluster: ClusterEndpoints,
  waitMs: number,
): Promise<ClusterView> {
  const deadlineMs = performance.now() + waitMs;
  for (;;) {
    const reports = await fetchAllReports(targetCluster);
    const rejection = findClientRejection(reports);
    const view = {
      ...buildClusterView(reports.map(toStatusResponse), targetCluster.cluster?.nodes ?? []),
      refusal: rejection?.error,
      credentials: targetCluster.credentials,
    };
    const isDecided = view.leader !== undefined || rejection?.isFinal === true;
    if (isDecided || performance.now() + POLL_MS > deadlineMs) return view;
    await delay(POLL_MS);
  }
}

export function buildClusterView(
  responses: readonly StatusResponse[],
  localNodes: readonly KnownNode[],
): ClusterView {
  const statuses = responses.flatMap(({ status }) => (status === undefined ? [] : [status]));
  const leader = findLeaderWithQuorum(statuses);
  const source = leader ?? findNewestConfiguration(statuses);
  const members = (source?.members ?? []).map(({ id, url }) => ({ id, name: null, url: url ?? '' }));
  const respondingNodes = responses.flatMap(({ url, status }) =>
    status === undefined ? [] : [{ id: status.id, name: status.name || null, url }],
  );
  const nodesById = new Map<string, KnownNode>();
  for (const { id, name, url } of [...members, ...respondingNodes, ...localNodes])
    nodesById.set(id, {
      id,
      name: name ?? nodesById.get(id)?.name ?? null,
      url: nodesById.get(id)?.url || url,
    });
  const respondingCount = new Set(respondingNodes.map(({ id }) => id)).size;
  const turnout = `${respondingCount} of ${pluralize(nodesById.size || responses.length, 'node')} answered`;
  const silentLeader = leader === undefined ? findLeaderNamedByQuorum(statuses) : undefined;
  return {
    answers: responses,
    leader,
    silentLeader,
    source,
    turnout,
    known: [...nodesById.values()].sort(compareNodes),
  };
}

/** Like `findNode`, but throws `usage` if there is no such node. */
export function requireKnownNode(view: ClusterView, text: string): KnownNode {
  const node = findNode(view.known, text);
  if (node !== undefined) return node;
  const names = view.known.map(({ id, name }) => name ?? id).join(', ');
  throw new RaftError('usage', `The cluster has no node "${text}". Its nodes are ${names}.`, {
    suggestions: ['raft config get   # lists the members'],
  });
}

export function getNodeNameOrId({ known }: Pick<ClusterView, 'known'>, id: string): string {
  return known.find((node) => node.id === id)?.name ?? id;
}

/**
 * Returns the leader's status. Throws `no-leader`, or the error with which the nodes reject this client. Call it
 * before making any change, because the error states that nothing was changed.
 */
export function requireLeader(view: ClusterView): NodeStatus {
  if (view.leader !== undefined) return view.leader;
  const error = new RaftError(
    'no-leader',
    `${describeMissingLeader(view)}: ${view.turnout}. Nothing was changed.`,
    {
      suggestions: ['raft status   # shows what is wrong'],
    },
  );
  throw view.refusal ?? error;
}

/** Describes why no leader responded, as a sentence without the final period. */
export function describeMissingLeader(view: ClusterView): string {
  const { silentLeader } = view;
  // No node responded, so a leader may exist among nodes that were not queried.
  if (view.known.length === 0) return 'No leader found';
  return silentLeader === undefined
    ? 'No leader'
    : `${getNodeNameOrId(view, silentLeader)}, the leader, does not answer`;
}

/** Returns client options for the nodes that responded. They know the leader, even if the user did not list it. */
export function toClientOptions({ answers, source, credentials }: ClusterView): ClientOptions {
  const servers = answers.filter(({ status }) => status !== undefined).map(({ url }) => url);
  return { servers, credentials, clusterId: source?.clusterId };
}

/** Fetches the status of the nodes at `urls`, and then of the other members that they report. */
async function fetchAllReports({
  servers: urls,
  ...access
}: ClusterEndpoints): Promise<readonly ServerReport[]> {
  const givenReports = await fetchServerReports(urls, access);
  if (access.clusterId === undefined) assertOneCluster(givenReports);
  const statuses = givenReports.flatMap((report) => (report.type === 'status' ? report.status : []));
  const memberUrls = statuses.flatMap((status) => status.members).flatMap(({ url }) => url ?? []);
  const otherUrls = new Set(memberUrls.filter((url) => !urls.includes(url)));
  const clusterId = statuses[0]?.clusterId;
  return [...givenReports, ...(await fetchServerReports([...otherUrls], { ...access, clusterId }))];
}

function toStatusResponse(report: ServerReport): StatusResponse {
  return { url: report.server, status: report.type === 'status' ? report.status : undefined };
}
