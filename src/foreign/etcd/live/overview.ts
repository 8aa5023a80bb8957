// Converts an observation of etcd into the overview that our own clusters use. Fields that etcd lacks are null.

import type { ClusterOverview, NodeOverview } from '../../../operate/health/overview.ts';
import {
  classifyEtcdWrites,
  computeAvailability,
  isDown,
  isUpButUnreachable,
  listUnknownVersions,
} from './availability.ts';
import { diagnoseEtcd } from './diagnose.ts';
import { findAdvertisedUrl } from './member-addresses.ts';
import { collectGauges, computeCounterIncrease, getGauge } from './metrics.ts';
import { type EtcdMember, type EtcdObservation, getLatestMetrics, isMemberRunning } from './observation.ts';
import type { EtcdRuleContext } from './rule.ts';
import { computeFsyncHistogram, findMedianRoundTripBucket } from './rules/performance-rules.ts';

export function buildEtcdOverview(
  observation: EtcdObservation,
  { leaderForMs, events }: Pick<ClusterOverview, 'leaderForMs' | 'events'>,
  context: Omit<EtcdRuleContext, 'diagnosed'>,
): ClusterOverview {
  const { atMs, leader, hasLeader, members, running } = observation;
  const writes = classifyEtcdWrites(observation);
  const { quorum, toleratedFailures } = computeAvailability(observation);
  const activeVoters = members.filter(
    (member) => !member.isLearner && (isMemberRunning(member) || isUpButUnreachable(member)),
  );
  return {
    atMs,
    system: {
      title: formatTitle(observation),
      notes: describeSkippedChecks(observation),
      answers: running.map(({ name, url, reported, pollResult }) => ({
        name,
        url,
        ...reported,
        errors: pollResult.status?.errors ?? [],
        refusal: pollResult.refusal ?? null,
        metrics: collectGauges(getLatestMetrics(pollResult)),
      })),
    },
    leader: hasLeader && leader !== null && !isDown(leader) ? leader.id : null,
    leaderForMs,
    canWrite: writes === 'accepted',
    writes,
    canElect: activeVoters.length >= quorum,
    toleratedFailures: writes === 'accepted' ? toleratedFailures : 0,
    nodes: members.map((member) => buildMemberOverview(member, observation)),
    configuration: null,
    // Feature levels exist only in our own clusters.
    upgrade: { level: null, levelMax: null, heldBackBy: [] },
    problems: diagnoseEtcd(observation, context),
    events,
    // Left empty: a caller that polls repeatedly derives the history from the commit indexes.
    history: { writesPerSecond: [], commitP99Ms: [] },
  };
}

function describeSkippedChecks(observation: EtcdObservation): readonly string[] {
  const versions = listUnknownVersions(observation).map((version) => version ?? '(version not reported)');
  if (versions.length === 0 || observation.members.length < 3) return [];
  return [`The links between followers were not checked: raft does not know etcd ${versions.join(', ')}.`];
}

function formatTitle({ clusterId, members, running }: EtcdObservation): string {
  if (members.every(({ id }) => id === null)) return 'Assuming etcd: no endpoint has confirmed it.';
  const versions = new Set(members.flatMap(({ reported }) => reported?.version ?? []));
  const version = versions.size === 1 ? ` ${[...versions][0]}` : '';
  const refusal = running[0]?.pollResult.refusal;
  if (clusterId === null && refusal !== undefined) return `etcd${version}, from its metrics: ${refusal}`;
  return `etcd${version}${clusterId === null ? '' : `, cluster ${clusterId}`}`;
}

function buildMemberOverview(member: EtcdMember, { leader }: EtcdObservation): NodeOverview {
  const { id, name, url, state, probeFailure, reported, isLearner, answeredAtMs = null } = member;
  const isLeader = reported?.leaderId !== null && reported?.leaderId === id;
  const leaderCommitIndex = leader?.reported?.commitIndex ?? null;
  const commitIndex = reported?.commitIndex ?? null;
  const [previous, current] = [member.pollResult?.readings.at(-2), member.pollResult?.readings.at(-1)];
  const cpuSeconds = computeCounterIncrease(previous, current, 'process_cpu_seconds_total');
  const fsyncHistogram = isMemberRunning(member) ? computeFsyncHistogram(member) : undefined;
  const advertisedUrl = findAdvertisedUrl(member);
  return {
    id,
    name,
    url,
    ...(advertisedUrl && { advertisedUrl }),
    state,
    ...(probeFailure?.isUnobserved && { isUnobserved: true }),
    reachable: probeFailure === undefined,
    reason: probeFailure?.reason ?? null,
    answeredAtMs,
    version: reported?.version ?? null,
    role: reported === null ? null : isLeader ? 'leader' : reported.hasLeader ? 'follower' : 'candidate',
    // `part` is the suffrage: voter or learner. Null for an address whose member is unidentified.
    part: id === null ? null : isLearner ? 'learner' : 'voter',
    term: reported?.term ?? null,
    // etcd does not report entries beyond the commit index.
    lastIndex: null,
    commitIndex,
    lastApplied: reported?.appliedIndex ?? null,
    lagEntries:
      leaderCommitIndex === null || commitIndex === null ? null : Math.max(0, leaderCommitIndex - commitIndex),
    lagMs: null,
    lastContactMs: null,
    // Each latency is the upper bound (`[1]`) of the histogram bucket that contains the quantile.
    diskP50Ms: toFiniteOrNull(fsyncHistogram?.findQuantileBucket(0.5)?.[1]),
    diskP99Ms: toFiniteOrNull(fsyncHistogram?.findQuantileBucket(0.99)?.[1]),
    roundTripMs: member === leader ? null : toFiniteOrNull(findMedianRoundTripBucket(leader, member)?.[1]),
    loopDelayMs: null,
    cpu: cpuSeconds === null || !previous || !current ? null : (1000 * cpuSeconds) / (current.atMs - previous.atMs),
    memoryBytes: getGauge(current?.metrics, 'process_resident_memory_bytes'),
    logBytes: null,
    diskFreeBytes: null,
  };
}

function toFiniteOrNull(value: number | undefined): number | null {
  return value === undefined || !Number.isFinite(value) ? null : value;
}
