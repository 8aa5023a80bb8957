// A cluster view is one poll of the status of all nodes: who leads, and which nodes exist. Operations use it to
// resolve node names and to reach the leader.

import { RaftError } from '../../lib/errors.ts';
import { findNode, type KnownNode, requireNode } from '../../lib/find-node.ts';
import { repeatUntil } from '../../lib/sys/repeat-until.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { escapeLineBreaks } from '../../lib/text/terminal-escape.ts';
import type { Credentials } from '../../net/tls/credentials.ts';
import { parseNodeId } from '../../raft/model/brands.ts';
import type { Contact } from '../../raft/stats.ts';
import type { ClientOptions } from '../client-types.ts';
import { ClusterChoice } from '../cluster-choice.ts';
import { fetchServerReports } from '../fetch-statuses.ts';
import { Link } from '../link.ts';
import { NodeProbe } from '../node-probe.ts';
import { compareNodes } from '../protocol/compare-nodes.ts';
import { findLeaderNamedByQuorum, findLeaderWithQuorum, findNewestConfigStatus } from '../protocol/leadership.ts';
import type { NodeStatus } from '../protocol/schema.ts';
import { fetchRelayedStatus } from '../relayed-status.ts';
import { countVoters, formatResponseCounts } from '../response-counts.ts';
import {
  assertOneCluster,
  collectStatuses,
  findClientRejection,
  listAnsweringServers,
  type ServerReport,
  WaitingNodes,
} from '../survey.ts';

/** Where and how to reach the nodes of a cluster. */
export interface ClusterEndpoints {
  /** Base URLs, at least one. */
  readonly servers: readonly string[];
  /** The nodes that the directory of a local cluster lists; undefined if the cluster was given by its addresses. */
  readonly localCluster: { readonly nodes: readonly KnownNode[] } | undefined;
  /** The expected cluster id. Default: the cluster that most of `servers` answer for. */
  readonly clusterId?: string | undefined;
  /** Shared by all requests of a command, so that they use one cluster. Without it, no choice is provisional. */
  readonly choice?: ClusterChoice | undefined;
  /** Undefined without TLS. */
  readonly credentials: Credentials | undefined;
  /** Whether members may supply the status of those that this host cannot reach. Never for a node that is to join. */
  readonly allowsRelay?: boolean;
}

export interface StatusResponse {
  readonly url: string;
  /** Undefined if the node returned no status in time. */
  readonly status: NodeStatus | undefined;
  /** Whether the node at `url` fetched the status from another member. */
  readonly isRelayed?: boolean;
}

/** The status responses of all nodes, and the leader and members derived from them. */
export interface ClusterView {
  /** One response for each address that was queried, and one for each relayed status. */
  readonly answers: readonly StatusResponse[];
  /** Set only if no node returned a status: the error if all nodes are down, or if a node rejects this client. */
  readonly rejectionError?: RaftError | undefined;
  /** The status of the leader that a majority follows; undefined if there is none or it did not respond. */
  readonly leader: NodeStatus | undefined;
  /** The id of a leader that a majority follows, but that does not respond to this client. */
  readonly unresponsiveLeaderId: string | undefined;
  /** The status that supplies the members: the leader's, or else the one with the newest configuration. */
  readonly membersSource: NodeStatus | undefined;
  /** How many nodes responded, as text for messages, such as `2 of 5 voters answered`. */
  readonly responseSummary: string;
  /** All known nodes, once per id: the members, the nodes in the cluster directory, and those that responded. */
  readonly known: readonly KnownNode[];
  /** The nodes without a name in `known`, with the name that their peers remember. Not fetched if `waitMs` is 0. */
  readonly remembered: readonly KnownNode[];
  /** Whether the nodes were found through the directory of a local cluster. */
  readonly isLocal?: boolean;
  /** The credentials for further requests; undefined without TLS. */
  readonly credentials?: Credentials | undefined;
  readonly link: Link;
}

const LEADER_POLL_MS = 100;
const CONTACTS_TIMEOUT_MS = 1_000;
const RELAY_TIMEOUT_MS = 1_500;

/** Fetches the status of all nodes. Waits up to `waitMs` for a leader, and up to `contactMs` for any answer. */
export async function fetchClusterView(
  cluster: ClusterEndpoints,
  waitMs: number,
  contactMs = waitMs,
): Promise<ClusterView> {
  const { credentials, localCluster, allowsRelay } = cluster;
  const [link, contactAtMs] = [cluster.choice?.link ?? new Link(), performance.now() + contactMs];
  const waitingNodes = new WaitingNodes();
  const poll = async (usesRelays = allowsRelay) => {
    const reports = await fetchAllReports(cluster, link, contactAtMs - performance.now());
    const rejection = findClientRejection(reports);
    const relayed = usesRelays ? await fetchRelayedResponses(reports, { credentials, link }) : [];
    const found = buildClusterView([...reports.map(toStatusResponse), ...relayed], localCluster?.nodes ?? [], link);
    const view = { ...found, rejectionError: rejection?.error, isLocal: localCluster !== undefined, credentials };
    const mayReturn = waitingNodes.mayReturn(reports);
    return { view, isFinal: view.leader !== undefined || (rejection?.isFinal === true && !mayReturn) };
  };
  const { view } = await repeatUntil(poll, ({ isFinal }) => isFinal, waitMs - LEADER_POLL_MS, LEADER_POLL_MS);
  if (waitMs === 0) return view;
  // The others may have elected a successor while a relay was waiting for a hung leader.
  const latest = allowsRelay && view.unresponsiveLeaderId !== undefined ? (await poll(false)).view : view;
  const result = latest.leader === undefined ? view : latest;
  return { ...result, remembered: await fetchRememberedNodes(result) };
}

/** Asks the nodes that responded for the status of the other members, unless `reports` already prove a leader. */
async function fetchRelayedResponses(
  reports: readonly ServerReport[],
  { credentials, link }: Pick<ClusterView, 'credentials' | 'link'>,
): Promise<readonly StatusResponse[]> {
  const statuses = collectStatuses(reports);
  const source = findNewestConfigStatus(statuses);
  if (source === undefined || findLeaderWithQuorum(statuses) !== undefined) return [];
  const relays = listAnsweringServers(reports);
  const options = { credentials, clusterId: source.clusterId, timeoutMs: link.stretch(RELAY_TIMEOUT_MS) };
  const missing = source.members.filter(({ id }) => statuses.every((status) => status.id !== id));
  const relayed = await Promise.all(missing.map(({ id }) => fetchRelayedStatus(relays, id, options)));
  return relayed.flatMap((report) => (report ? { ...toStatusResponse(report), isRelayed: true } : []));
}

/** Marks a member as not heard unless it answers now: the leader takes an election timeout to miss one that crashed. */
export async function recheckMembers(view: ClusterView): Promise<ClusterView> {
  const { leader, answers, credentials, link } = view;
  if (leader === undefined) return view;
  const relays = answers.filter(({ status }) => status?.id === leader.id).map(({ url }) => url);
  const options = { credentials, clusterId: leader.clusterId, timeoutMs: link.stretch(RELAY_TIMEOUT_MS) };
  const members = leader.members.map(async (member) => {
    const isSettled = member.isHeard === false || answers.some(({ status }) => status?.id === member.id);
    return isSettled || (await fetchRelayedStatus(relays, member.id, options)) ? member : { ...member, isHeard: false };
  });
  return { ...view, leader: { ...leader, members: await Promise.all(members) } };
}

/** Asks the nodes that responded for the names of those that did not. A configuration contains no names. */
async function fetchRememberedNodes(view: ClusterView): Promise<readonly KnownNode[]> {
  const unnamed = view.known.filter(({ name }) => name === null);
  if (unnamed.length === 0) return [];
  const contactsByPeer = await fetchContacts(view);
  return unnamed.flatMap((node) => {
    const [name, ...others] = contactsByPeer.flatMap((all) => all.findLast(({ id }) => id === node.id)?.name ?? []);
    // Peers disagree if one has missed a rename. A name that is a number could be mistaken for another node's id.
    if (!name || others.some((each) => each !== name) || parseNodeId(name) !== undefined) return [];
    // A replacement may have taken over the name, which then refers only to the replacement.
    return view.known.some((other) => other.name === name) ? [] : [{ ...node, name }];
  });
}

/** Returns, for each answering node, the peers that it has heard from since it started. */
export async function fetchContacts({
  answers,
  credentials,
  link,
}: ClusterView): Promise<readonly (readonly Contact[])[]> {
  using probe = new NodeProbe(credentials);
  const options = { timeoutMs: link.stretch(CONTACTS_TIMEOUT_MS) };
  const results = await Promise.all(
    answers.map(
      ({ url, status, isRelayed }) =>
        status && (isRelayed ? probe.fetchReportVia(url, status.id, options) : probe.fetchReport(url, options)),
    ),
  );
  return results.map((result) => (result?.type === 'report' && result.report.stats.contacts) || []);
}

export function buildClusterView(
  responses: readonly StatusResponse[],
  directoryNodes: readonly KnownNode[],
  link = new Link(),
): ClusterView {
  const statuses = responses.flatMap(({ status }) => (status === undefined ? [] : [status]));
  const leader = findLeaderWithQuorum(statuses);
  const membersSource = leader ?? findNewestConfigStatus(statuses);
  const members = (membersSource?.members ?? []).map(({ id, url }) => ({ id, name: null, url: url ?? '' }));
  const respondingNodes = responses.flatMap(({ url, status }) =>
    status === undefined ? [] : [{ id: status.id, name: status.name || null, url }],
  );
  const nodesById = new Map<string, KnownNode>();
  for (const { id, name, url } of [...members, ...respondingNodes, ...directoryNodes])
    nodesById.set(id, { id, name: name ?? nodesById.get(id)?.name ?? null, url: nodesById.get(id)?.url || url });
  const counts = { answered: statuses.length, asked: responses.length, voters: countVoters(statuses) };
  const responseSummary = formatResponseCounts(counts);
  const unresponsiveLeaderId = leader === undefined ? findLeaderNamedByQuorum(statuses) : undefined;
  const known = [...nodesById.values()].sort(compareNodes);
  return {
    answers: responses,
    leader,
    unresponsiveLeaderId,
    membersSource,
    responseSummary,
    known,
    remembered: [],
    link,
  };
}

/** Returns the node that the user named. Errors: those of `requireNode`. */
export function requireKnownNode(view: ClusterView, text: string): KnownNode {
  const named = view.known.map((node) => ({ ...node, name: findNodeName(view, node.id) }));
  return findNode(view.known, text) ?? requireNode(named, text, view.leader?.id ?? view.unresponsiveLeaderId);
}

export function formatKnownNames(view: ClusterView): string {
  return view.known.map(({ id }) => getNodeNameOrId(view, id)).join(', ');
}

export function findNodeName({ known, remembered }: ClusterView, id: string): string | null {
  return [...remembered, ...known].find((node) => node.id === id)?.name ?? null;
}

/** For messages. A suggested command needs the exact name, from `findNodeName`. */
export function getNodeNameOrId(view: ClusterView, id: string): string {
  return escapeLineBreaks(findNodeName(view, id) ?? id);
}

/**
 * Returns the leader's status. Throws `no-leader`, or the error with which the nodes reject this client. Call it
 * before making any change, because the error states that nothing was changed.
 */
export function requireLeader(view: ClusterView): NodeStatus {
  if (view.leader !== undefined) return view.leader;
  if (view.rejectionError !== undefined) throw view.rejectionError;
  throw new RaftError('no-leader', `${describeMissingLeader(view)}: ${view.responseSummary}. Nothing was changed.`, {
    suggestions: [suggest('status', [], 'shows what is wrong')],
  });
}

/** Describes why no leader responded, as a sentence without the final period. */
export function describeMissingLeader(view: ClusterView): string {
  const { unresponsiveLeaderId } = view;
  // No node responded, so a leader may exist among nodes that were not queried.
  if (view.known.length === 0) return 'No leader found';
  return unresponsiveLeaderId === undefined
    ? 'No leader'
    : `${getNodeNameOrId(view, unresponsiveLeaderId)}, the leader, does not answer`;
}

/** Returns options for a client of all nodes that responded, which may include nodes that the user did not list. */
export function toClientOptions({ answers: responses, membersSource, credentials }: ClusterView) {
  const servers = responses.filter(({ status, isRelayed }) => status !== undefined && !isRelayed).map(({ url }) => url);
  return { servers, credentials, clusterId: membersSource?.clusterId } satisfies ClientOptions;
}

/** Fetches the status of the configured servers, and then of the other members that they report. */
async function fetchAllReports(endpoints: ClusterEndpoints, link: Link, contactMs: number) {
  const { servers: urls, clusterId, choice = new ClusterChoice(endpoints) } = endpoints;
  const access = { ...endpoints, link };
  const configuredReports = await choice.survey(() => fetchServerReports(urls, access, contactMs));
  if (clusterId === undefined) assertOneCluster(configuredReports);
  const statuses = collectStatuses(configuredReports);
  const memberUrls = statuses.flatMap((status) => status.members).flatMap(({ url }) => url ?? []);
  const otherUrls = new Set(memberUrls.filter((url) => !urls.includes(url)));
  return [...configuredReports, ...(await fetchServerReports([...otherUrls], { ...access, clusterId: choice.id }))];
}

function toStatusResponse(report: ServerReport): StatusResponse {
  return { url: report.server, status: report.type === 'status' ? report.status : undefined };
}
