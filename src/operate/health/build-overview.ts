import { SECOND_MS } from '../../lib/time.ts';
import type { History } from '../../raft/stats.ts';
import type { Surroundings } from '../advice/wording.ts';
import { mergeNodeEvents } from './cluster-events.ts';
import { diagnose } from './diagnose.ts';
import { countToleratedFailures } from './fault-tolerance.ts';
import { findAdvertisedUrl } from './indirect-nodes.ts';
import { listLeaderships } from './leaderships.ts';
import { listCutLinks } from './links.ts';
import {
  findForeignReport,
  hasProbeFailure,
  isRemovedInLogs,
  isRunning,
  type Observation,
  type ObservedNode,
} from './observation.ts';
import type { ClusterOverview, NodeOverview } from './overview.ts';
import { countFrequentElections, listUnreachableMajority } from './rules/availability-rules.ts';
import { markLostLogsAsDown } from './rules/data-integrity-rules.ts';
import { findSlowLink } from './rules/latency-rules.ts';
import { isStateFull } from './rules/performance-rules.ts';
import { mergeTraffic } from './traffic.ts';
import { computeUpgradeProgress } from './upgrade.ts';
import { findLargestVoterGroup, isMajority } from './voter-groups.ts';
import { hasWriteQuorum, isNewlyElected, isQuorumKeepingUp } from './write-quorum.ts';

/** Summarizes one poll of a cluster for `raft status` and `raft top`. */
export function buildOverview(observation: Observation, context: Surroundings): ClusterOverview {
  const { atMs, leader, unresponsiveLeader, membershipSource, nodes } = observation;
  const locks = leader?.stats.locks;
  const traffic = mergeTraffic(nodes);
  const events = mergeNodeEvents(observation);
  const writes = classifyWrites(observation);
  return {
    atMs,
    leader: leader?.status.id ?? unresponsiveLeader?.id ?? null,
    leaderForMs: leader?.stats.leaderForMs ?? null,
    canWrite: writes === 'accepted',
    writes,
    canElect: membershipSource !== null && isMajority(findLargestVoterGroup(observation), membershipSource.members),
    // If a link is slow, the remaining nodes may fail to elect a new leader, so no failure counts as tolerated.
    toleratedFailures:
      findSlowLink(observation) === undefined ? countToleratedFailures(markLostLogsAsDown(observation)) : 0,
    nodes: nodes.map((node) => buildNodeOverview(node, observation, context)),
    cutLinks: listCutLinks(observation),
    configuration: membershipSource?.configuration ?? null,
    upgrade: computeUpgradeProgress(observation),
    ...(locks === undefined || locks.count === 0 ? {} : { locks }),
    ...(traffic && { traffic }),
    ...findStoreSize(observation),
    ...diagnose(observation, context),
    events,
    history: buildRecentHistory(nodes, { atMs, events }),
  };
}

function findStoreSize({ leader, nodes }: Observation): Pick<ClusterOverview, 'store'> {
  const reports = nodes.filter(isRunning).map(({ report }) => report);
  const source = leader ?? reports.sort((a, b) => b.status.lastApplied - a.status.lastApplied)[0];
  if (source?.stats.state === undefined) return {};
  const { state, keys } = source.stats;
  return { store: { machine: source.status.machine, ...state, ...(keys !== undefined && { keys }) } };
}

function classifyWrites(observation: Observation): ClusterOverview['writes'] {
  const { leader, unresponsiveLeader, membershipSource, nodes } = observation;
  if (leader !== null) {
    if (isStateFull(leader) || !hasWriteQuorum(observation)) return 'refused';
    const { commitIndex, lastIndex } = leader.status;
    // With frequent elections, a new leader may be deposed before it commits its first entry.
    const mayBeDeposed = commitIndex < lastIndex && isNewlyElected(leader) && countFrequentElections(observation) > 0;
    return isQuorumKeepingUp(observation) && !mayBeDeposed ? 'accepted' : 'unknown';
  }
  // Only a process on this host can be known to be stopped or paused; any other may just be unreachable.
  const areAllDown = nodes.every((node) => hasProbeFailure(node, 'stopped', 'paused'));
  const isUnknown =
    unresponsiveLeader !== null ||
    nodes.some(({ probeFailure }) => probeFailure?.isUnobserved) ||
    (membershipSource === null && !areAllDown) ||
    listUnreachableMajority(observation).length > 0;
  return isUnknown ? 'unknown' : 'refused';
}

function buildNodeOverview(node: ObservedNode, observation: Observation, { isLocal }: Surroundings): NodeOverview {
  const { atMs, leader, membershipSource, nodes } = observation;
  const { id, name, url, state, report, probeFailure, answeredAtMs = null } = node;
  const member = membershipSource?.members.find((each) => each.id === id);
  const hasNoConfiguration = report?.status.members.length === 0 || probeFailure?.directory?.type === 'new';
  // A non-member was removed, unless it has never had a configuration.
  const isUnlisted = id !== null && membershipSource !== null && !hasNoConfiguration;
  const part = member?.part ?? (isUnlisted || isRemovedInLogs(node, observation) ? 'removed' : null);
  const peer = leader?.stats.peers.find((each) => each.id === id);
  const isLeader = leader !== null && leader.status.id === id;
  // A match index of 0 means that the leader has not reached the node yet.
  const matchIndex = isLeader ? leader.status.lastIndex : member?.matchIndex || null;
  // Entries that are neither committed nor matched may be from a deposed leader, so they do not count.
  const knownLastIndex =
    report === null
      ? matchIndex
      : Math.min(report.status.lastIndex, Math.max(report.status.commitIndex, matchIndex ?? 0));
  // A local node at another address has moved.
  const advertisedUrl = isLocal ? undefined : findAdvertisedUrl(node);
  // With a relayed report, only this host's way to the node leads elsewhere.
  const foreign = report === null ? findForeignReport(node)?.status : undefined;
  const stopCause = probeFailure?.stopCause;
  const { disk, loopDelay } = report?.stats.latencies ?? {};
  const { electionTimeoutMs, snapshotIndex } = report?.stats ?? {};
  const startedAtMs = report === null ? Number.POSITIVE_INFINITY : report.stats.atMs - report.stats.uptimeMs;
  const pastContacts = (nodes.find((each) => each.id === membershipSource?.id)?.report?.stats.contacts ?? [])
    .filter((contact) => contact.id === id && contact.toMs < startedAtMs)
    .map(({ fromMs, toMs }) => ({ fromMs, toMs }));
  const lastHeardAtMs = report === null && answeredAtMs === null ? findLastHeardAtMs(id, nodes, atMs) : undefined;
  return {
    id,
    name,
    url,
    ...(advertisedUrl && { advertisedUrl }),
    state,
    ...(probeFailure?.isUnobserved && { isUnobserved: true }),
    reachable: probeFailure === undefined,
    reason: probeFailure?.reason ?? null,
    ...(stopCause === undefined ? {} : { stopCause, reason: `it ${stopCause}` }),
    ...(foreign && { otherCluster: { id: foreign.clusterId, hasLeader: foreign.leaderId !== null } }),
    answeredAtMs,
    ...(lastHeardAtMs === undefined ? {} : { lastHeardAtMs }),
    ...(pastContacts.length === 0 ? {} : { pastContacts }),
    version: report?.status.version ?? null,
    role: report?.status.role ?? null,
    part,
    term: report?.status.term ?? null,
    lastIndex: report?.status.lastIndex ?? null,
    commitIndex: report?.status.commitIndex ?? null,
    lastApplied: report?.status.lastApplied ?? null,
    lagEntries:
      leader === null || knownLastIndex === null ? null : Math.max(0, leader.status.lastIndex - knownLastIndex),
    lagMs: isLeader ? 0 : (peer?.lagMs ?? null),
    lastContactMs: isLeader ? 0 : (peer?.lastContactMs ?? null),
    diskP50Ms: disk?.recent.p50Ms ?? null,
    diskP99Ms: disk?.recent.p99Ms ?? null,
    roundTripMs: peer?.roundTrip.p50Ms ?? null,
    loopDelayMs: loopDelay?.recent.p99Ms ?? null,
    cpu: report?.stats.process?.cpu ?? null,
    memoryBytes: report?.stats.process?.memoryBytes ?? null,
    logBytes: report?.stats.disk.logBytes ?? null,
    diskFreeBytes: report?.stats.disk.freeBytes ?? null,
    ...(electionTimeoutMs !== undefined && { electionTimeoutMs }),
    ...(report?.stats.avoidsLeading === true && { avoidsLeading: true }),
    ...(snapshotIndex !== undefined && { snapshotIndex }),
  };
}

/** The leader's `lastContactMs` is not enough: there may be no leader, or it was elected after the node went down. */
function findLastHeardAtMs(id: string | null, nodes: readonly ObservedNode[], nowMs: number): number | undefined {
  const agesMs = nodes.filter(isRunning).flatMap(({ report: { stats } }) => {
    const contact = stats.contacts.findLast((each) => each.id === id);
    const peer = stats.peers.find((each) => each.id === id);
    return [contact && stats.atMs - contact.toMs, peer?.lastContactMs].filter((ageMs) => ageMs != null);
  });
  return agesMs.length === 0 ? undefined : nowMs - Math.min(...agesMs);
}

/** Merges the nodes' per-second metrics. A leader that exits loses its metrics, so its write rates become null. */
function buildRecentHistory(
  nodes: readonly ObservedNode[],
  { atMs, events }: Pick<ClusterOverview, 'atMs' | 'events'>,
): ClusterOverview['history'] {
  const writesPerSecond = combineSeries(
    nodes,
    ({ commandsPerSecond }) => commandsPerSecond,
    (a, b) => a + b,
  );
  const periodsWithoutMetrics = listLeaderships({ atMs, events }).filter(({ node, fromMs }) => {
    const isStillRunning = nodes.some((each) => each.name === node && isRunning(each));
    return (
      !isStillRunning || events.some((event) => event.type === 'started' && event.node === node && event.atMs > fromMs)
    );
  });
  const lacksMetricsAt = (secondEndMs: number): boolean =>
    periodsWithoutMetrics.some(({ fromMs, toMs }) => secondEndMs > fromMs && secondEndMs - SECOND_MS < toMs);
  return {
    writesPerSecond: writesPerSecond.map((value, i) =>
      value === 0 && lacksMetricsAt(atMs - (writesPerSecond.length - 1 - i) * SECOND_MS) ? null : value,
    ),
    commitP99Ms: combineSeries(nodes, ({ commitP99Ms }) => commitP99Ms, Math.max),
  };
}

/** Combines one per-second series from each running node into a single series. */
function combineSeries(
  nodes: readonly ObservedNode[],
  getSeries: (history: History) => readonly (number | null)[],
  combine: (a: number, b: number) => number,
): readonly (number | null)[] {
  const seriesPerNode = nodes.filter(isRunning).map(({ report }) => getSeries(report.stats.history));
  const length = Math.max(0, ...seriesPerNode.map((values) => values.length));
  return Array.from({ length }, (_, i) => {
    // Align the series at their ends, where the newest value is.
    const samples = seriesPerNode.map((values) => values.at(i - length) ?? null).filter((value) => value !== null);
    return samples.length === 0 ? null : samples.reduce((a, b) => combine(a, b));
  });
}
