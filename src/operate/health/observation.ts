// Combines the responses from one poll of a cluster into an `Observation`, the input of all health rules. A probe is
// a request for a node's report, sent by this host or, as a peer probe, by another member.

import { compareNodes } from '../../client/protocol/compare-nodes.ts';
import {
  findLeaderNamedByQuorum,
  findLeaderWithQuorum,
  findNewestConfigStatus,
} from '../../client/protocol/leadership.ts';
import type { NodeProbeFailure, NodeProbeResult } from '../../client/protocol/probe-result.ts';
import type { MemberStatus, NodeReport, NodeStatus } from '../../client/protocol/schema.ts';
import type { Denial } from '../../lib/denial.ts';
import type { KnownNode } from '../../lib/find-node.ts';
import { findNode } from '../../lib/find-node.ts';
import type { BlockedLink } from '../../lib/link-faults.ts';
import { stripScheme } from '../../lib/node-url.ts';
import type { Removal } from '../../raft/stats.ts';
import type { DirectoryState } from '../advice/situation.ts';
import type { NodeOverview } from './overview.ts';
import { STARTUP_GRACE_MS } from './slow-writes.ts';

/** The result of probing one address from this host. */
export interface ProbeResult {
  readonly url: string;
  /** Whether the latest probe is still pending, so that `response` is from an earlier one. */
  readonly isLate?: boolean;
  readonly response: NodeProbeResult | ProbeFailure;
  /** When the address last returned a report, in milliseconds since 1970. */
  readonly answeredAtMs?: number | undefined;
  /** The offset of the node's clock; undefined if the probe returned no report. */
  readonly clock?: ClockOffset | undefined;
}

/**
 * Why a probe returned no report. The less obvious types are:
 * - `silent`: the node accepts connections but does not respond.
 * - `stranger`: the responder is not the expected node.
 * - `stopped`: the node's process belongs on this host and is not running.
 * - `foreign`: a node of another cluster responds at its address.
 */
export interface ProbeFailure {
  readonly type: NodeProbeFailure['type'] | 'stopped' | 'foreign';
  /** The cause, as a clause to embed in a sentence about the node. */
  readonly reason: string;
  /** Why access was denied, if `type` is `forbidden`. */
  readonly denial?: Denial;
  /** The data directory of a local node that is `stopped`. */
  readonly directory?: DirectoryState;
  /** Whether a local node that is `starting` waits to replace its damaged data. */
  readonly isRebuilding?: boolean;
  /** Whether a node that is `starting` has no data, and waits for the others. */
  readonly isEmpty?: boolean;
  /** Whether the failure may be that of this host's link alone. */
  readonly isUnobserved?: true;
  /** Which command stopped the node, as a phrase to follow its name. */
  readonly stopCause?: string | undefined;
  /** The id of the node that responded instead of the expected one. */
  readonly responderId?: string;
  /** The report of the node that responded instead, if `type` is `foreign`. */
  readonly foreignReport?: NodeReport;
}

/** Failures without any response. The node may be healthy, and the fault on this host's side. */
export const NO_RESPONSE_FAILURES = ['silent', 'unreachable', 'unresolved'] as const;

/** The result of one member (`from`) requesting the report of another (`to`). */
export interface PeerProbe {
  readonly from: string;
  readonly to: string;
  readonly response: NodeProbeResult | ProbeFailure;
}

/** A node as seen in one poll. It appears once even if it has several addresses. */
export interface ObservedNode {
  readonly id: string | null;
  /** The node's name, or its address if the name is unknown. */
  readonly name: string;
  readonly url: string;
  readonly state: NodeOverview['state'];
  readonly report: NodeReport | null;
  /** Whether the node's latest probe is still pending, so that `report` is from an earlier poll. */
  readonly isLate: boolean;
  /** Why this host got no report; undefined if it got one. A peer may still have relayed `report`. */
  readonly probeFailure: ProbeFailure | undefined;
  /** When the node last responded to this host, possibly in an earlier poll. */
  readonly answeredAtMs: number | undefined;
  /** Undefined unless the node responded directly, because the timing of a relayed report is unknown. */
  readonly clock: ClockOffset | undefined;
  /** Set for a new member that has not copied the log as far as its first configuration, and so knows no members. */
  readonly awaitsConfiguration?: true;
}

export type NodeWithReport = ObservedNode & { readonly report: NodeReport };

/** How far a node's clock is ahead of a reference clock that all measurements share, in milliseconds. */
export interface ClockOffset {
  readonly aheadMs: number;
  /** Maximum error of `aheadMs`: the node read its clock at some point between request and response. */
  readonly errorMs: number;
}

/** Whether the node's report is available, directly or relayed by a peer. */
export function isRunning(node: ObservedNode): node is NodeWithReport {
  return node.report !== null;
}

/** Whether the probe of a node from this host failed in one of these ways. */
export function hasProbeFailure({ probeFailure }: ObservedNode, ...types: readonly ProbeFailure['type'][]): boolean {
  return probeFailure !== undefined && types.includes(probeFailure.type);
}

/** The node's report, if it runs in another cluster. Undefined if a different node has merely taken its address. */
export function findForeignReport({ id, probeFailure }: ObservedNode): NodeReport | undefined {
  return id === null || probeFailure?.responderId === id ? probeFailure?.foreignReport : undefined;
}

/** The state of all nodes at one point in time. */
export interface Observation {
  readonly atMs: number;
  readonly nodes: readonly ObservedNode[];
  /** The report of the leader that a majority follows. */
  readonly leader: NodeReport | null;
  /** A leader that a majority still hears from, but whose report is unavailable. */
  readonly unresponsiveLeader: ObservedNode | null;
  /** The status from which the membership is taken: the leader's, or else the one with the newest configuration. */
  readonly membershipSource: NodeStatus | null;
  /** The local nodes that the logs show to be removed. Read only if there is no `membershipSource`. */
  readonly removedIds?: readonly string[] | undefined;
  /** The committed removals that the nodes report, newest first, except of an ID or address that is a member again. */
  readonly removals: readonly Removal[];
  readonly peerProbes: readonly PeerProbe[];
  /** Whether `raft cluster partition` has blocked links in this cluster. */
  readonly isCutByUser: boolean;
  /** The directed links that `raft cluster partition` blocks. */
  readonly userCuts: readonly BlockedLink[];
  /** The last error of each local node that is in a restart loop, by node id. */
  readonly lastErrors: ReadonlyMap<string, string>;
  /** When commands stopped each local node that has restarted repeatedly, in epoch milliseconds, by node id. */
  readonly requestedStops: ReadonlyMap<string, readonly number[]>;
  readonly duplicateProcesses: readonly DuplicateProcess[];
  /** Includes nodes that have been removed, whose ids still appear in events. */
  readonly knownNodes: readonly KnownNode[];
  /** The cluster from which this one was recovered, if the recovered node reports it. */
  readonly predecessor?: NodeReport['recoveredFrom'];
  /** An interrupted command that was replacing the files of all local nodes. */
  readonly unfinished?: 'recovery' | 'restore' | undefined;
}

/** Whether a majority follows a leader, even if that leader does not respond to this host. */
export function hasKnownLeader({ leader, unresponsiveLeader }: Observation): boolean {
  return leader !== null || unresponsiveLeader !== null;
}

/** Leaves out the nodes that were removed, or have not been added yet. */
export function listMemberNodes({ nodes, membershipSource }: Observation): readonly ObservedNode[] {
  return nodes.filter((node) => membershipSource?.members.some(({ id }) => id === node.id));
}

/** Whether the logs show that a node was removed, while no member answers. */
export function isRemovedInLogs({ id }: ObservedNode, { membershipSource, removedIds = [] }: Observation): boolean {
  return membershipSource === null && id !== null && removedIds.includes(id);
}

/** A second process that runs with the id of `node`, at another address. */
export interface DuplicateProcess {
  readonly node: ObservedNode;
  readonly url: string;
}

export interface ObservationContext
  extends Partial<
    Pick<
      Observation,
      'peerProbes' | 'isCutByUser' | 'userCuts' | 'lastErrors' | 'requestedStops' | 'unfinished' | 'removedIds'
    >
  > {
  /** The nodes in the local cluster's directory. They supply the id and name for an address that does not respond. */
  readonly knownNodes: readonly KnownNode[];
  /** The expected cluster id. Defaults to the cluster that has the most of `servers`. */
  readonly clusterId?: string | undefined;
  /** The addresses that the user gave. Defaults to all that were probed. */
  readonly servers?: readonly string[];
}

/** Builds the observation of a poll. An address that does not respond gets its id from the reported configurations. */
export function buildObservation(
  results: readonly ProbeResult[],
  context: ObservationContext,
  atMs: number,
): Observation {
  const { isCutByUser = false, userCuts = [], lastErrors = new Map(), requestedStops = new Map() } = context;
  const clusterId = context.clusterId ?? inferClusterId(results, context.servers);
  const peerProbes = (context.peerProbes ?? []).map(({ from, to, response }) => ({
    from,
    to,
    response: rejectOtherNode(rejectOtherCluster(response, clusterId), to),
  }));
  const directResults = results.map((each) => ({ ...each, response: rejectOtherCluster(each.response, clusterId) }));
  const relayedReports = new Map(
    peerProbes.flatMap(({ to, response }) => (response.type === 'report' ? [[to, response.report] as const] : [])),
  );
  const members = listStatuses([...directResults, ...peerProbes]).flatMap((status) => status.members);
  const removals = listRemovals([...directResults, ...peerProbes]);
  const knownNodes = [...context.knownNodes, ...listNamedPeers([...directResults, ...peerProbes])];
  const nodes = new Map<string, ObservedNode>();
  const duplicateProcesses: DuplicateProcess[] = [];
  for (const { url, response, answeredAtMs, clock, isLate = false } of sortConfiguredAddressFirst(directResults)) {
    const directReport = response.type === 'report' ? response.report : null;
    const knownNode = knownNodes.find((node) => node.url === url);
    const listed = knownNode ?? members.find((member) => member.url === url) ?? findRemoval(removals, url, response);
    const id = directReport?.status.id ?? listed?.id ?? null;
    const report = directReport ?? relayedReports.get(id ?? '') ?? null;
    const name = report?.status.name || knownNodes.find((node) => node.id === id)?.name || stripScheme(url);
    const existing = nodes.get(id ?? url);
    if (existing?.report != null) {
      // Only a different pid proves a second process, because one process can have several addresses.
      if (directReport !== null && directReport.status.pid !== existing.report.status.pid)
        duplicateProcesses.push({ node: existing, url });
      continue;
    }
    // A node may finish starting between this host's probe and a peer's.
    const hasJustStarted = response.type === 'starting' && report !== null && report.stats.uptimeMs < STARTUP_GRACE_MS;
    const probeFailure = response.type === 'report' || hasJustStarted ? undefined : response;
    const state = classifyNodeState(report, probeFailure);
    const directClock = directReport === null ? undefined : clock;
    nodes.set(id ?? url, { id, name, url, report, probeFailure, state, isLate, answeredAtMs, clock: directClock });
  }
  const reports = [...nodes.values()].flatMap(({ report }) => report ?? []);
  const statuses = reports.map(({ status }) => status);
  const outOfReachIds = [...nodes.values()]
    .filter((node) => mayBeHealthyButUnreachable(node, peerProbes))
    .flatMap(({ id }) => id ?? []);
  const leader = findLeaderWithQuorum(statuses, outOfReachIds);
  const membershipSource = leader ?? findNewestConfigStatus(statuses) ?? null;
  for (const { id, url } of membershipSource?.members ?? []) {
    // Two members may be configured with the same address. Also list the one that did not respond there.
    const nodeAtUrl = [...nodes.values()].find((node) => node.url === url);
    if (nodes.has(id) || url === null || nodeAtUrl === undefined) continue;
    const name = knownNodes.find((node) => node.id === id)?.name ?? `node ${id}`;
    const probeFailure = nodeAtUrl.report === null ? nodeAtUrl.probeFailure : toAddressTakenFailure(nodeAtUrl.report);
    const node = { id, name, url, report: null, probeFailure, state: classifyNodeState(null, probeFailure) };
    nodes.set(id, { ...node, isLate: false, answeredAtMs: undefined, clock: undefined });
  }
  for (const [key, node] of nodes)
    if (isAwaitingConfiguration(node, membershipSource)) nodes.set(key, { ...node, awaitsConfiguration: true });
  const namedLeaderId = findLeaderNamedByQuorum([...nodes.values()].flatMap(getFreshStatus));
  const silentLeader = [...nodes.values()].find((node) => node.id === namedLeaderId && mayStillLead(node));
  return {
    atMs,
    nodes: [...nodes.values()].sort(compareNodes),
    unresponsiveLeader: leader === undefined ? (silentLeader ?? null) : null,
    leader: reports.find(({ status }) => status === leader) ?? null,
    membershipSource,
    removedIds: context.removedIds,
    removals,
    peerProbes,
    isCutByUser,
    userCuts,
    lastErrors,
    requestedStops,
    duplicateProcesses,
    knownNodes,
    predecessor: reports.find(({ recoveredFrom }) => recoveredFrom !== undefined)?.recoveredFrom,
    unfinished: context.unfinished,
  };
}

/** A wiped member knows no members either, but the cluster lists it with another data directory (incarnation). */
function isAwaitingConfiguration({ report }: ObservedNode, membershipSource: NodeStatus | null): boolean {
  if (report === null || membershipSource === null) return false;
  const { id, incarnation, members, lastIndex } = report.status;
  const isListed = membershipSource.members.some((member) => member.id === id && member.incarnation === incarnation);
  return isListed && members.length === 0 && lastIndex < membershipSource.configuration.index;
}

export function listStatuses(probes: readonly Pick<ProbeResult, 'response'>[]): readonly NodeStatus[] {
  return probes.flatMap(({ response }) => (response.type === 'report' ? response.report.status : []));
}

function listRemovals(probes: readonly Pick<ProbeResult, 'response'>[]): readonly Removal[] {
  const members = findNewestConfigStatus(listStatuses(probes))?.members ?? [];
  return probes
    .flatMap(({ response }) => (response.type === 'report' && response.report.stats.removals) || [])
    .filter((removal) => members.every(({ id, url }) => id !== removal.id && url !== removal.url))
    .sort((a, b) => b.index - a.index);
}

/** Whatever answers at a retired address, or accepts connections there, is judged by itself. */
function findRemoval(removals: readonly Removal[], url: string, { type }: ProbeResult['response']) {
  if (!['refused', 'unreachable', 'unresolved'].includes(type)) return undefined;
  return removals.find((removal) => findNode([{ ...removal, name: null }], url));
}

/** Lists the peers that the nodes have heard from, latest first. A configuration contains no names. */
function listNamedPeers(probes: readonly Pick<ProbeResult, 'response'>[]): readonly KnownNode[] {
  const all = probes.flatMap(({ response }) => (response.type === 'report' && response.report.stats.contacts) || []);
  const running = listStatuses(probes);
  return all
    .sort((a, b) => b.toMs - a.toMs)
    .map(({ id, name }) => {
      // In commands, a name that a replacement has taken selects the replacement.
      const isTaken = running.some((status) => status.name === name && status.id !== id);
      return { id, name: name === '' || isTaken ? null : name, url: '' };
    });
}

/** If two processes have the same id, the one at the configured address comes first, and counts as the node. */
function sortConfiguredAddressFirst(results: readonly ProbeResult[]): readonly ProbeResult[] {
  const members = findNewestConfigStatus(listStatuses(results))?.members ?? [];
  const isAtConfiguredAddress = ({ url, response }: ProbeResult): boolean =>
    response.type === 'report' &&
    members.some((member) => member.id === response.report.status.id && member.url === url);
  const corrected = rejectMisroutedResults(results, members);
  return [...corrected.filter(isAtConfiguredAddress), ...corrected.filter((each) => !isAtConfiguredAddress(each))];
}

/**
 * Turns the response at member A's address into a failure if member B sent it, and B's process also responds at B's
 * address. That happens if this host resolves both host names to one node.
 */
function rejectMisroutedResults(
  results: readonly ProbeResult[],
  members: readonly MemberStatus[],
): readonly ProbeResult[] {
  const getConfiguredUrl = (id: string) => members.find((member) => member.id === id)?.url;
  const respondsAtConfiguredAddress = ({ id, pid }: NodeStatus) =>
    listStatuses(results.filter(({ url }) => url === getConfiguredUrl(id))).some(
      (status) => status.id === id && status.pid === pid,
    );
  return results.map((each) => {
    const { url, response } = each;
    if (response.type !== 'report') return each;
    const { status } = response.report;
    const isOtherMembersAddress = members.some((member) => member.url === url) && getConfiguredUrl(status.id) !== url;
    return isOtherMembersAddress && respondsAtConfiguredAddress(status)
      ? { ...each, response: toAddressTakenFailure(response.report) }
      : each;
  });
}

/**
 * Whether a node without a report may be healthy and merely unreachable from this host. Such a node counts as a
 * follower if the leader hears from it, unless a peer probe failed too: the probe is newer than the leader's view.
 * After a rejected certificate (`forbidden`), peer probes are ignored, because the node keeps its open connections.
 */
function mayBeHealthyButUnreachable(node: ObservedNode, peerProbes: readonly PeerProbe[]): boolean {
  if (isRunning(node)) return false;
  const hasFailedProbe = peerProbes.some(({ to, response }) => to === node.id && response.type !== 'report');
  return hasProbeFailure(node, 'forbidden') || (!hasFailedProbe && hasProbeFailure(node, ...NO_RESPONSE_FAILURES));
}

/** A live leader's heartbeats are never this far apart. */
const HEARTBEAT_TIMEOUT_MS = 2_000;

/** Returns the node's status, without `leaderId` if heartbeats have stopped. Empty if no report is current. */
function getFreshStatus({ report, isLate }: ObservedNode): readonly NodeStatus[] {
  if (report === null || isLate) return [];
  const { status, stats } = report;
  const leaderContact = stats.peers.find(({ id }) => id === status.leaderId);
  return (leaderContact?.lastContactMs ?? 0) < HEARTBEAT_TIMEOUT_MS ? [status] : [{ ...status, leaderId: null }];
}

/** Whether an unresponsive node may still be running. Followers keep naming an exited leader for a while. */
function mayStillLead({ state, report }: ObservedNode): boolean {
  return report === null && (state === 'silent' || state === 'unreachable');
}

/**
 * As in a client, an address counts for the cluster that answers there, or else for any that lists it as a member. But
 * a cluster that another was recovered from has been given up, however many addresses it has.
 */
function inferClusterId(results: readonly ProbeResult[], servers: readonly string[] | undefined): string | undefined {
  const statuses = listStatuses(results);
  const countClaimedAddresses = (clusterId: string): number => {
    const members = statuses.filter((status) => status.clusterId === clusterId).flatMap((status) => status.members);
    const isClaimed = ({ url, response }: ProbeResult) =>
      response.type === 'report'
        ? response.report.status.clusterId === clusterId
        : members.some((member) => member.url === url);
    return results.filter((result) => servers?.includes(result.url) !== false && isClaimed(result)).length;
  };
  // On a tie, more responding nodes win: after a restore, the old and the new cluster claim the same addresses.
  const countNodes = (candidateId: string) => statuses.filter(({ clusterId }) => clusterId === candidateId).length;
  const givenUp = results.map(({ response }) => response.type === 'report' && response.report.recoveredFrom?.clusterId);
  return statuses
    .map(({ clusterId }) => clusterId)
    .filter((clusterId) => !givenUp.includes(clusterId))
    .toSorted((a, b) => countClaimedAddresses(b) - countClaimedAddresses(a) || countNodes(b) - countNodes(a))[0];
}

/** Turns a report into a failure if it is from a node other than `id`. */
function rejectOtherNode(response: ProbeResult['response'], id: string): ProbeResult['response'] {
  return response.type === 'report' && response.report.status.id !== id
    ? toAddressTakenFailure(response.report)
    : response;
}

function toAddressTakenFailure({ status }: NodeReport): ProbeFailure {
  return { type: 'stranger', responderId: status.id, reason: `${status.name || `node ${status.id}`} answers there` };
}

/** Turns a report into a failure if it is from another cluster. */
function rejectOtherCluster(response: ProbeResult['response'], clusterId: string | undefined): ProbeResult['response'] {
  if (response.type !== 'report' || response.report.status.clusterId === clusterId) return response;
  const { id, name, pid, clusterId: otherClusterId } = response.report.status;
  return {
    type: 'foreign',
    responderId: id,
    foreignReport: response.report,
    reason: `a node of the cluster ${otherClusterId} answers there: ${name || `node ${id}`}, process ${pid}`,
  };
}

export function classifyNodeState(
  report: NodeReport | null,
  probeFailure: ProbeFailure | undefined,
): NodeOverview['state'] {
  if (report !== null || probeFailure === undefined) return 'running';
  switch (probeFailure.type) {
    case 'refused':
      return 'stopped';
    // These failures do not prove that the node has stopped: it may be running at another address, for example.
    case 'stranger':
    case 'foreign':
    case 'forbidden':
    case 'unresolved':
      return 'unreachable';
    default:
      return probeFailure.type;
  }
}

/** Estimates a node's clock offset from one request. `sentAtMs` and `receivedAtMs` are on this program's clock. */
export function estimateClockOffset(nodeTimeMs: number, sentAtMs: number, receivedAtMs: number): ClockOffset {
  return { aheadMs: nodeTimeMs - (sentAtMs + receivedAtMs) / 2, errorMs: (receivedAtMs - sentAtMs) / 2 };
}

/** Returns the smallest difference between two clocks that the measurement errors allow. */
export function computeMinClockSkewMs(a: ClockOffset, b: ClockOffset): number {
  return Math.max(0, Math.abs(a.aheadMs - b.aheadMs) - a.errorMs - b.errorMs);
}
