// Combines the responses from one poll of an etcd cluster into the input of the etcd health rules.

import { compareNodes } from '../../../client/protocol/compare-nodes.ts';
import { stripScheme } from '../../../lib/node-url.ts';
import type { Validity } from '../../../net/tls/validity.ts';
import type { ClockOffset, ObservedNode, ProbeFailure } from '../../../operate/health/observation.ts';
import { classifyNodeState } from '../../../operate/health/observation.ts';
import { getQuorumSize } from '../../../raft/model/configuration.ts';
import { markUnobserved } from './member-addresses.ts';
import { getGauge, getMetricLabel, type MetricSample, type Metrics, type MetricsReading } from './metrics.ts';
import type { EtcdAlarm, EtcdStatus, ListedMember } from './responses.ts';
import { parseAlarms } from './responses.ts';
import { findKeepAliveBytes, hasHeardFromPeer, isMissingKeepAlives } from './traffic.ts';

/** The hash of everything a member stores: its keys, and also the member list, which has no revision. */
export interface DataHash {
  /** Our poller increments this when the data may have changed. Compare only hashes of one generation and revision. */
  readonly generation: number;
  readonly revision?: string;
  /** Undefined if the member did not return the hash in time. */
  readonly value?: number | undefined;
}

/** The result of polling one address. */
export interface MemberPollResult {
  readonly url: string;
  /** Whether the latest poll is still pending, so that this result is from an earlier one. */
  readonly isLate?: boolean;
  /** Whether several members have responded at this address, as behind a load balancer. */
  readonly isShared?: boolean;
  /** When the address last responded, in milliseconds since 1970. */
  readonly answeredAtMs?: number | undefined;
  /** Why the address does not respond. */
  readonly failure?: ProbeFailure | undefined;
  readonly status?: EtcdStatus | undefined;
  /** Whether the member applied nothing since the previous poll, so that `status.revision` belongs to its index. */
  readonly isIdle?: boolean;
  /** Why the member responded but withheld its status, as a lowercase clause for use in a message. */
  readonly refusal?: string | undefined;
  readonly members?: readonly ListedMember[] | undefined;
  /** Alarms from `/health`, for members that withhold their status. */
  readonly alarms?: readonly EtcdAlarm[] | undefined;
  /** The scrapes of `/metrics` from the last minute, newest last. */
  readonly readings: readonly MetricsReading[];
  readonly hash?: DataHash | undefined;
  /** The validity period of the member's TLS certificate. */
  readonly validity?: Validity | undefined;
  readonly clock?: ClockOffset | undefined;
}

export function getLatestMetrics(pollResult: MemberPollResult | undefined): Metrics | undefined {
  return pollResult?.readings.at(-1)?.metrics;
}

/** What a running member reports in its status, or else in its metrics. A value is null if neither has it. */
export interface ReportedState {
  readonly version: string | null;
  /** The cluster-wide version, as this member reports it: the lowest version among all members. */
  readonly clusterVersion: string | null;
  readonly hasLeader: boolean;
  readonly leaderId: string | null;
  readonly term: number | null;
  readonly revision: number | null;
  readonly commitIndex: number | null;
  readonly appliedIndex: number | null;
  readonly dbBytes: number | null;
  readonly dbBytesInUse: number | null;
  readonly quotaBytes: number | null;
}

/** An etcd member as the rules see it. The inherited `report` is always null, because only our own nodes have one. */
export interface EtcdMember extends ObservedNode {
  /** The state that the member reports about itself; null if it did not respond. */
  readonly reported: ReportedState | null;
  readonly pollResult: MemberPollResult | undefined;
  readonly isLearner: boolean;
  /** False if the member was added but has never started. */
  readonly hasStarted: boolean;
  readonly peerUrls: readonly string[];
  /** The client URLs that the member advertises. This host may reach it at another one. */
  readonly clientUrls: readonly string[];
  /** Whether responding members receive messages from this one; null if unknown. */
  readonly isHeard: boolean | null;
  /** Like `isHeard`, but false instead of null if all peers report that they have no connection to this member. */
  readonly isConnected: boolean | null;
  /** Whether this member receives fewer keep-alives than its running peers send, if its version is known. */
  readonly isMissingPeerTraffic: boolean;
}

export type RunningMember = EtcdMember & { readonly reported: ReportedState; readonly pollResult: MemberPollResult };

export function isMemberRunning(member: EtcdMember): member is RunningMember {
  return member.reported !== null;
}

/** The overhead that etcd adds to each write when it checks the quota. */
const WRITE_OVERHEAD_BYTES = 256;

/** Whether a member has no room for any write. The next write raises the alarm that stops writes on all members. */
export function isAtQuota({ reported }: EtcdMember): boolean {
  const { dbBytes = null, quotaBytes = null } = reported ?? {};
  return dbBytes !== null && quotaBytes !== null && quotaBytes > 0 && dbBytes + WRITE_OVERHEAD_BYTES >= quotaBytes;
}

export interface EtcdObservation {
  readonly atMs: number;
  readonly clusterId: string | null;
  readonly members: readonly EtcdMember[];
  /** The members that responded to this host. */
  readonly running: readonly RunningMember[];
  /** The leader named in the highest term. It may be unresponsive. */
  readonly leader: EtcdMember | null;
  /** Whether some member follows a leader, even if it does not report which. */
  readonly hasLeader: boolean;
  readonly alarms: readonly EtcdAlarm[];
  /** The number of members that appear only in other members' metrics. Always 0 if there is a member list. */
  readonly unknownPeerCount: number;
  /** Responses of members that were removed but do not know it yet. */
  readonly removedResults: readonly MemberPollResult[];
  /** Responses from the smaller side of a split brain: same cluster id, but its own leader and member list. */
  readonly splitBrainResults: readonly MemberPollResult[];
  /** Addresses that the user gave, but that do not respond and are not in the member list. */
  readonly unlistedResults: readonly MemberPollResult[];
  /** Responses of other clusters, from addresses that the user gave or that a member announces. */
  readonly otherClusterResults: readonly MemberPollResult[];
}

/** If a member stops responding, its peers' metrics may still show its earlier traffic for this long. */
const STALE_TRAFFIC_WINDOW_MS = 10_000;

export function buildEtcdObservation(pollResults: readonly MemberPollResult[], atMs: number): EtcdObservation {
  const clusterId = chooseClusterId(pollResults);
  const isOtherCluster = ({ status }: MemberPollResult) => status !== undefined && status.clusterId !== clusterId;
  const clusterResults = pollResults.filter((result) => !isOtherCluster(result));
  const { splitBrainResults, memberList } = separateSplitBrain(clusterResults);
  const identified = clusterResults.flatMap((pollResult) => {
    const id = getMemberId(pollResult);
    return id === null ? [] : [{ id, pollResult }];
  });
  const isRemoved = ({ id }: { readonly id: string }) =>
    memberList.length > 0 && memberList.every((each) => each.id !== id);
  // A member may respond at several addresses. Count it once, if possible at an address that leads only to it.
  const responders = identified
    .toSorted((a, b) => Number(a.pollResult.isShared ?? false) - Number(b.pollResult.isShared ?? false))
    .filter((each, i, all) => !isRemoved(each) && all.findIndex(({ id }) => id === each.id) === i);
  const ids = new Set([...memberList, ...responders].map(({ id }) => id));
  const activePeerSamples = responders.flatMap(({ pollResult }) => getActivePeerSamples(pollResult));
  const unknownPeerCount = memberList.length > 0 ? 0 : countUnknownPeers(activePeerSamples, ids);
  const mainGroup = responders.filter(({ pollResult }) => !splitBrainResults.includes(pollResult));
  const leaderId = findLeaderId(mainGroup.map(({ id, pollResult }) => collectReportedState(id, pollResult)));
  const poll = { atMs, leaderId, memberList, pollResults, clusterId, responders };
  const members = markUnobserved([...ids].map((id) => buildMember(id, poll)));
  // Without a member list, unidentified addresses cannot be matched to members, so each is listed by itself.
  const unidentified =
    memberList.length > 0
      ? []
      : clusterResults.filter((result) => getMemberId(result) === null).map(toUnidentifiedMember);
  const allMembers = [...members, ...unidentified].sort(compareNodes);
  const namedLeader = members.find(({ id }) => id === leaderId) ?? null;
  const isDeposed = namedLeader !== null && hasLostLeadership(namedLeader, members);
  return {
    atMs,
    clusterId,
    members: allMembers,
    running: allMembers.filter(isMemberRunning),
    leader: isDeposed ? null : namedLeader,
    hasLeader: !isDeposed && members.some(({ reported }) => reported?.hasLeader),
    alarms: dedupeAlarms(
      responders.flatMap(({ pollResult }) => pollResult.alarms ?? parseAlarms(pollResult.status?.errors ?? [])),
    ),
    // Each unidentified address may be one of the unknown peers, so do not count it twice.
    unknownPeerCount: Math.max(0, unknownPeerCount - unidentified.length),
    removedResults: identified
      .filter(isRemoved)
      .flatMap(({ pollResult }) => (splitBrainResults.includes(pollResult) ? [] : pollResult)),
    splitBrainResults,
    unlistedResults: clusterResults.filter((result) => isUnlisted(result, memberList)),
    otherClusterResults: pollResults.filter(isOtherCluster),
  };
}

/**
 * Returns the cluster of the first address that responds. If that address is in the member list of a larger cluster,
 * as after one member was restored from a backup, returns the larger cluster.
 */
function chooseClusterId(pollResults: readonly MemberPollResult[]): string | null {
  const first = pollResults.find(({ status }) => status !== undefined);
  const firstMembers = first?.members ?? [];
  const firstUrls = [
    first?.url,
    ...firstMembers.flatMap(({ id, clientUrls }) => (id === first?.status?.id ? clientUrls : [])),
  ];
  const larger = pollResults.find(
    ({ status, members = [] }) =>
      status !== undefined &&
      members.length > firstMembers.length &&
      members.some(({ clientUrls }) => clientUrls.some((url) => firstUrls.includes(url))),
  );
  return (larger ?? first)?.status?.clusterId ?? null;
}

/** What one poll has shown about the cluster as a whole. */
interface ClusterPoll {
  readonly atMs: number;
  readonly leaderId: string | null;
  readonly memberList: readonly ListedMember[];
  readonly clusterId: string | null;
  readonly pollResults: readonly MemberPollResult[];
  /** The results that come from a known member. */
  readonly responders: readonly { readonly id: string; readonly pollResult: MemberPollResult }[];
}

function buildMember(id: string, poll: ClusterPoll): EtcdMember {
  const { atMs, leaderId, memberList, pollResults, responders } = poll;
  const listEntry = memberList.find((each) => each.id === id);
  const pollResult = responders.find((each) => each.id === id)?.pollResult;
  const clientUrls = listEntry?.clientUrls ?? [];
  const url = pollResult?.url ?? clientUrls[0] ?? listEntry?.peerUrls[0] ?? '';
  const incomingLinks = responders
    .flatMap((each) => getActivePeerSamples(each.pollResult))
    .filter(({ labels }) => labels.Remote === id);
  const hasStarted = listEntry === undefined || listEntry.name !== '' || pollResult !== undefined;
  const failure = pollResult === undefined ? classifyMissingMember(clientUrls, poll, hasStarted) : undefined;
  const ownResults = failure?.type === 'stranger' ? [] : pollResults.filter((each) => clientUrls.includes(each.url));
  const answeredAtMs = (pollResult ?? ownResults[0])?.answeredAtMs;
  const peerReadings = responders.filter((each) => each.id !== id).map((each) => each.pollResult.readings);
  const heardByEachPeer = peerReadings.map((readings) => hasHeardFromPeer(readings, id, leaderId));
  const isHeardPerMetrics = heardByEachPeer.includes(true) || (heardByEachPeer.includes(false) ? false : null);
  const isRecentlyGone =
    pollResult === undefined &&
    failure?.type !== 'foreign' &&
    answeredAtMs !== undefined &&
    atMs - answeredAtMs < STALE_TRAFFIC_WINDOW_MS;
  const isHeard = isHeardPerMetrics === true && isRecentlyGone ? null : isHeardPerMetrics;
  const reported = pollResult === undefined ? null : collectReportedState(id, pollResult);
  const keepAliveBytes = findKeepAliveBytes(reported?.version ?? null) ?? 0;
  return {
    id,
    name: listEntry?.name || stripScheme(url),
    url,
    state: failure !== undefined && isHeard === true ? 'unreachable' : classifyNodeState(null, failure),
    report: null,
    isLate: pollResult?.isLate === true,
    answeredAtMs,
    probeFailure: failure,
    clock: pollResult?.clock,
    reported,
    pollResult,
    isLearner:
      listEntry?.isLearner ??
      pollResult?.status?.isLearner ??
      getGauge(getLatestMetrics(pollResult), 'etcd_server_is_learner') === 1,
    hasStarted,
    peerUrls: listEntry?.peerUrls ?? [],
    clientUrls,
    isHeard,
    isConnected:
      isHeard ?? (incomingLinks.length > 0 && incomingLinks.every(({ value }) => value === 0) ? false : null),
    isMissingPeerTraffic:
      pollResult !== undefined && isMissingKeepAlives(pollResult.readings, peerReadings, keepAliveBytes),
  };
}

/** Treats the largest group as the cluster. Returns its newest member list, and the responses of the other groups. */
function separateSplitBrain(results: readonly MemberPollResult[]) {
  const splitBrainResults = findMajorityGroups(results).slice(1).flat();
  const withList = results.filter((result) => result.members !== undefined && !splitBrainResults.includes(result));
  const [newest] = withList.toSorted((a, b) => (b.status?.commitIndex ?? 0) - (a.status?.commitIndex ?? 0));
  return { splitBrainResults, memberList: newest?.members ?? [] };
}

/** Returns one sample for each peer (`Remote`) of a member: 1 if it has a connection to that peer, otherwise 0. */
export function getActivePeerSamples(pollResult: MemberPollResult | undefined): readonly MetricSample[] {
  return getLatestMetrics(pollResult)?.get('etcd_network_active_peers') ?? [];
}

/** Counts peers that appear only in the metrics. The count includes removed members, so it is only a fallback. */
function countUnknownPeers(activePeerSamples: readonly MetricSample[], knownIds: ReadonlySet<string>): number {
  const peerIds = new Set(activePeerSamples.flatMap(({ labels }) => labels.Remote ?? []));
  return peerIds.difference(knownIds).size;
}

function isUnlisted({ url, failure }: MemberPollResult, memberList: readonly ListedMember[]): boolean {
  return (
    failure !== undefined && memberList.length > 0 && !memberList.some(({ clientUrls }) => clientUrls.includes(url))
  );
}

/**
 * Groups the responses by leader, and returns the groups that are a majority of their own member list, largest first.
 * Raft allows only one such group, but `--force-new-cluster` rewrites the list and keeps the cluster id.
 */
function findMajorityGroups(pollResults: readonly MemberPollResult[]): readonly (readonly MemberPollResult[])[] {
  // Key by member id: a member may respond at two addresses and, during an election, name a different leader at each.
  const leaderIdByMember = new Map(pollResults.map(({ status }) => [status?.id, status?.leaderId]));
  return [...new Set(leaderIdByMember.values())]
    .flatMap((leaderId) => {
      if (!leaderId) return [];
      const group = pollResults.filter(({ status }) => leaderIdByMember.get(status?.id) === leaderId);
      const memberList = group.find(({ members }) => members !== undefined)?.members ?? [];
      const voters = memberList.filter(({ isLearner }) => !isLearner);
      const supporterCount = voters.filter(({ id }) => leaderIdByMember.get(id) === leaderId).length;
      return supporterCount >= getQuorumSize(voters.length) ? [{ group, supporterCount }] : [];
    })
    .sort((a, b) => b.supporterCount - a.supporterCount)
    .map(({ group }) => group);
}

function getMemberId(pollResult: MemberPollResult): string | null {
  return pollResult.status?.id ?? getMetricLabel(getLatestMetrics(pollResult), 'etcd_server_id', 'server_id');
}

/** Behind a load balancer, each connection can reach another member, whose counters must not be compared. */
export function dropOtherMembersReadings(result: MemberPollResult, previous?: MemberPollResult): MemberPollResult {
  const id = getMemberId(result);
  const readings = result.readings.filter(
    ({ metrics }) => (getMetricLabel(metrics, 'etcd_server_id', 'server_id') ?? id) === id,
  );
  return { ...result, readings, isShared: previous?.isShared === true || readings.length < result.readings.length };
}

function collectReportedState(id: string, { status, readings }: MemberPollResult): ReportedState {
  const metrics = readings.at(-1)?.metrics;
  const getValue = (name: string) => getGauge(metrics, name);
  // A follower's metrics do not name the leader.
  const leaderIdInMetrics = getValue('etcd_server_is_leader') === 1 ? id : null;
  return {
    version: status?.version ?? getMetricLabel(metrics, 'etcd_server_version', 'server_version'),
    clusterVersion: getMetricLabel(metrics, 'etcd_cluster_version', 'cluster_version'),
    hasLeader: status === undefined ? getValue('etcd_server_has_leader') === 1 : status.leaderId !== null,
    leaderId: status === undefined ? leaderIdInMetrics : status.leaderId,
    term: status?.term ?? null,
    revision: status?.revision ?? getValue('etcd_debugging_mvcc_current_revision'),
    commitIndex: status?.commitIndex ?? getValue('etcd_server_proposals_committed_total'),
    appliedIndex: status?.appliedIndex ?? getValue('etcd_server_proposals_applied_total'),
    dbBytes: status?.dbBytes ?? getValue('etcd_mvcc_db_total_size_in_bytes'),
    // Prefer the metric: after a compaction, the value in the status is stale.
    dbBytesInUse: getValue('etcd_mvcc_db_total_size_in_use_in_bytes') ?? status?.dbBytesInUse ?? null,
    quotaBytes: getValue('etcd_server_quota_backend_bytes'),
  };
}

/** Trusts the member with the highest term: a partitioned leader may still claim to lead an earlier term. */
function findLeaderId(reportedStates: readonly ReportedState[]): string | null {
  const withLeader = reportedStates.filter(({ leaderId }) => leaderId !== null);
  const [first] = withLeader.toSorted(
    (a, b) => (b.term ?? 0) - (a.term ?? 0) || (b.commitIndex ?? 0) - (a.commitIndex ?? 0),
  );
  return first?.leaderId ?? null;
}

/** Whether the reported leader has stepped down, or will within an election timeout because it is isolated. */
function hasLostLeadership(
  { id, reported, pollResult, isConnected }: EtcdMember,
  members: readonly EtcdMember[],
): boolean {
  if (reported === null) return false;
  // `isConnected` is the peers' view. Check the leader's view too: it is isolated only if both views agree.
  const isIsolated = isConnected === false && getActivePeerSamples(pollResult).every(({ value }) => value === 0);
  return reported.leaderId !== id || (isIsolated && members.filter(({ isLearner }) => !isLearner).length > 1);
}

/** Returns why a listed member did not respond. */
function classifyMissingMember(
  clientUrls: readonly string[],
  { pollResults, clusterId }: ClusterPoll,
  hasStarted: boolean,
): ProbeFailure {
  if (!hasStarted) return { type: 'stopped', reason: 'it was added, but has never started' };
  const resultsAtUrls = pollResults.filter(({ url }) => clientUrls.includes(url));
  const failure = resultsAtUrls.find((pollResult) => pollResult.failure !== undefined)?.failure;
  if (failure !== undefined) return failure;
  const [otherMemberResult] = resultsAtUrls;
  const { url = '', status } = otherMemberResult ?? {};
  if (status !== undefined && status.clusterId !== clusterId)
    return { type: 'foreign', reason: `cluster ${status.clusterId} answers at ${stripScheme(url)}` };
  // Many members advertise http://localhost:2379, which leads to whichever member runs on this host.
  if (otherMemberResult !== undefined)
    return { type: 'stranger', reason: `another member answers at its address ${stripScheme(url)}` };
  return {
    type: 'unresolved',
    reason: clientUrls.length > 0 ? 'no endpoint led to it' : 'it advertises no client URL',
  };
}

function toUnidentifiedMember({ url, failure, refusal, answeredAtMs }: MemberPollResult): EtcdMember {
  const reason = refusal ?? 'it does not report its state';
  const probeFailure = failure ?? { type: 'forbidden', reason };
  return {
    id: null,
    name: stripScheme(url),
    url,
    state: classifyNodeState(null, probeFailure),
    report: null,
    isLate: false,
    answeredAtMs,
    probeFailure,
    clock: undefined,
    reported: null,
    pollResult: undefined,
    isLearner: false,
    hasStarted: true,
    peerUrls: [],
    clientUrls: [],
    isHeard: null,
    isConnected: null,
    isMissingPeerTraffic: false,
  };
}

function dedupeAlarms(alarms: readonly EtcdAlarm[]): readonly EtcdAlarm[] {
  return [...new Map(alarms.map((alarm) => [`${alarm.type} ${alarm.memberId}`, alarm])).values()];
}
