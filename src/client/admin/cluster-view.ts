import { setTimeout as delay } from 'node:timers/promises';
import { RaftError } from '../../lib/errors.ts';
import { findNode, type KnownNode } from '../../lib/find-node.ts';
import { pluralize } from '../../lib/text/counted.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { askServers } from '../ask-statuses.ts';
import type { ClientOptions } from '../client-types.ts';
import { compareNodes } from '../protocol/compare-nodes.ts';
import { followedLeader, namedLeader, newestConfiguration } from '../protocol/leadership.ts';
import type { NodeStatus } from '../protocol/schema.ts';
import { assertOneCluster, refusalAmong, type ServerReport } from '../survey.ts';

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

export interface StatusAnswer {
  readonly url: string;
  /** Undefined if no node answered in time. */
  readonly status: NodeStatus | undefined;
}

/** The answers of all nodes, and what is known about each node. */
export interface ClusterView {
  readonly answers: readonly StatusAnswer[];
  /** Why no node accepts this client. */
  readonly refusal?: RaftError | undefined;
  /** The leader that a majority follows. */
  readonly leader: NodeStatus | undefined;
  /** The id of a leader that does not answer here, but that a majority follows. */
  readonly silentLeader: string | undefined;
  /** The leader, else the node with the newest configuration; undefined if no node answers. */
  readonly source: NodeStatus | undefined;
  /** Such as `2 of 5 nodes answered`. */
  readonly turnout: string;
  /** Members, nodes of the cluster directory, and nodes that answered: each id once. */
  readonly known: readonly KnownNode[];
  /** To ask further nodes; undefined without TLS. */
  readonly credentials?: Credentials | undefined;
}

const POLL_MS = 100;

/** Asks all nodes, and waits up to `waitMs` for a leader. */
export async function viewCluster(found: ClusterEndpoints, waitMs: number): Promise<ClusterView> {
  const endMs = performance.now() + waitMs;
  for (;;) {
    const reports = await askCluster(found);
    const refusal = refusalAmong(reports);
    const view = {
      ...viewOf(reports.map(answerIn), found.cluster?.nodes ?? []),
      refusal: refusal?.error,
      credentials: found.credentials,
    };
    const isDecided = view.leader !== undefined || refusal?.isFinal === true;
    if (isDecided || performance.now() + POLL_MS > endMs) return view;
    await delay(POLL_MS);
  }
}

export function viewOf(answers: readonly StatusAnswer[], inDirectory: readonly KnownNode[]): ClusterView {
  const statuses = answers.flatMap(({ status }) => (status === undefined ? [] : [status]));
  const leader = followedLeader(statuses);
  const source = leader ?? newestConfiguration(statuses);
  const members = (source?.members ?? []).map(({ id, url }) => ({ id, name: null, url: url ?? '' }));
  const answered = answers.flatMap(({ url, status }) =>
    status === undefined ? [] : [{ id: status.id, name: status.name || null, url }],
  );
  const known = new Map<string, KnownNode>();
  for (const { id, name, url } of [...members, ...answered, ...inDirectory])
    known.set(id, { id, name: name ?? known.get(id)?.name ?? null, url: known.get(id)?.url || url });
  const answeredCount = new Set(answered.map(({ id }) => id)).size;
  const turnout = `${answeredCount} of ${pluralize(known.size || answers.length, 'node')} answered`;
  const silentLeader = leader === undefined ? namedLeader(statuses) : undefined;
  return { answers, leader, silentLeader, source, turnout, known: [...known.values()].sort(compareNodes) };
}

/** As `findNode`, but throws `usage` if there is no such node. */
export function requireKnown(view: ClusterView, text: string): KnownNode {
  const node = findNode(view.known, text);
  if (node !== undefined) return node;
  const names = view.known.map(({ id, name }) => name ?? id).join(', ');
  throw new RaftError('usage', `The cluster has no node "${text}". Its nodes are ${names}.`, {
    suggestions: ['raft config get   # lists the members'],
  });
}

/** The name of a node, or its id if the name is not known. */
export function nameIn({ known }: Pick<ClusterView, 'known'>, id: string): string {
  return known.find((node) => node.id === id)?.name ?? id;
}

/**
 * Returns the leader. Throws `no-leader`, or why the nodes refuse this client. Call it before any change: the error says
 * that nothing was changed.
 */
export function requireLeader(view: ClusterView): NodeStatus {
  if (view.leader !== undefined) return view.leader;
  const error = new RaftError('no-leader', `${noLeaderWords(view)}: ${view.turnout}. Nothing was changed.`, {
    suggestions: ['raft status   # shows what is wrong'],
  });
  throw view.refusal ?? error;
}

/** Why there is no answer of a leader, as a sentence without its full stop. */
export function noLeaderWords(view: ClusterView): string {
  const { silentLeader } = view;
  // The nodes that were not asked may have one.
  if (view.known.length === 0) return 'No leader found';
  return silentLeader === undefined
    ? 'No leader'
    : `${nameIn(view, silentLeader)}, the leader, does not answer`;
}

/** To talk to the nodes that answered. They know the leader, even if the user did not name it. */
export function accessIn({ answers, source, credentials }: ClusterView): ClientOptions {
  const servers = answers.filter(({ status }) => status !== undefined).map(({ url }) => url);
  return { servers, credentials, clusterId: source?.clusterId };
}

/** Asks the nodes at `urls`, then the other members that they name. */
async function askCluster({ servers: urls, ...access }: ClusterEndpoints): Promise<readonly ServerReport[]> {
  const named = await askServers(urls, access);
  if (access.clusterId === undefined) assertOneCluster(named);
  const answered = named.flatMap((report) => (report.type === 'status' ? report.status : []));
  const members = answered.flatMap((status) => status.members).flatMap(({ url }) => url ?? []);
  const others = new Set(members.filter((url) => !urls.includes(url)));
  const clusterId = answered[0]?.clusterId;
  return [...named, ...(await askServers([...others], { ...access, clusterId }))];
}

function answerIn(report: ServerReport): StatusAnswer {
  return { url: report.server, status: report.type === 'status' ? report.status : undefined };
}
