// Health rules for etcd: slow disks and links, lagging members, frequent elections, promotable learners and mixed
// versions. A reading is one scrape of a member's `/metrics`.

import { toHostPort } from '../../../../client/addresses.ts';
import { compareNaturally } from '../../../../lib/text/format.ts';
import { pluralize } from '../../../../lib/text/pluralize.ts';
import { quoteShellArg } from '../../../../lib/text/quote.ts';
import { type Finding, formatNodeNames } from '../../../../operate/health/finding.ts';
import { computeCounterIncrease, computeHistogram, type DurationHistogram, getGauge } from '../metrics.ts';
import type { EtcdMember, EtcdObservation, RunningMember } from '../observation.ts';
import { type EtcdRule, pickCommandTarget } from '../rule.ts';
import { findKeepAliveBytes } from '../traffic.ts';

/** A median fsync time that risks elections and timeouts. Our nodes' limit is 40 ms; etcd's nearest bucket is 32. */
const SLOW_DISK_MS = 32;

/** Fewest writes needed to judge a disk. With fewer, one slow write would decide. */
const FSYNC_SAMPLES_MIN = 3;

/** A slow round trip. Elections are at risk only from 500 ms, but every write waits for a round trip. */
const SLOW_LINK_MS = 50;

/** A member is behind if it lacks this many entries. etcd compacts its log, so such a member may need a snapshot. */
const LAG_WARNING_ENTRIES = 1_000;

/** The largest lag at which a learner counts as caught up. In a busy cluster, a learner always lags a little. */
const LEARNER_LAG_ENTRIES_MAX = 100;

/** Returns the durations of a member's WAL fsyncs between its last two readings. Empty with fewer readings. */
export function computeFsyncHistogram({ pollResult: { readings } }: RunningMember): DurationHistogram {
  const [previous, current] = readings.length < 2 ? [] : readings.slice(-2);
  return computeHistogram(previous, current, { name: 'etcd_disk_wal_fsync_duration_seconds' });
}

export const findSlowEtcdDisks: EtcdRule = ({ running, leader }, { etcdctl }) => {
  const findSlowBucket = (member: RunningMember) => {
    const histogram = computeFsyncHistogram(member);
    const medianBucket = histogram.count < FSYNC_SAMPLES_MIN ? undefined : histogram.findQuantileBucket(0.5);
    return medianBucket !== undefined && medianBucket[0] >= SLOW_DISK_MS ? medianBucket : undefined;
  };
  const transferTarget = running.find(
    (member) =>
      member !== leader &&
      !member.isLearner &&
      computeFsyncHistogram(member).count > 0 &&
      findSlowBucket(member) === undefined,
  );
  return running.flatMap((member): readonly Finding[] => {
    const bucket = findSlowBucket(member);
    if (bucket === undefined) return [];
    const isLeader = member === leader;
    const durationText = Number.isFinite(bucket[1]) ? `${bucket[0]} to ${bucket[1]} ms` : `more than ${bucket[0]} ms`;
    const message = `fsync on ${member.name}${isLeader ? ', the leader,' : ''} takes ${durationText}: its disk is slow.`;
    const moveLeaderSuggestions =
      isLeader && transferTarget !== undefined
        ? [`${etcdctl([member], `move-leader ${transferTarget.id}`)}   # to ${transferTarget.name}`]
        : [];
    const diskSuggestion = `iostat -x 1   # on ${member.name}`;
    return [{ code: 'slow-disk', nodes: [member], message, suggestions: [...moveLeaderSuggestions, diskSuggestion] }];
  });
};

/** Returns the bounds in ms of the median's histogram bucket. etcd records one smoothed round trip every 30 s. */
export function findMedianRoundTripBucket(
  from: EtcdMember | null,
  to: EtcdMember,
): readonly [number, number] | undefined {
  const readings = from?.pollResult?.readings ?? [];
  if (to.id === null) return undefined;
  const selector = { name: 'etcd_network_peer_round_trip_time_seconds', to: to.id };
  const recent = computeHistogram(readings[0], readings.at(-1), selector);
  // A single sample may be from a partition that has just healed.
  const hasRecentSamples = readings.length > 1 && recent.count > 1;
  return (hasRecentSamples ? recent : computeHistogram(undefined, readings.at(-1), selector)).findQuantileBucket(0.5);
}

/** Reports slow links to the leader. Both directions must be slow, because a process pause inflates only one. */
export const findSlowEtcdNetwork: EtcdRule = ({ running, leader }, { diagnosed }) => {
  if (leader === null) return [];
  return running.flatMap((member): readonly Finding[] => {
    if (member === leader || diagnosed.has(member) || diagnosed.has(leader)) return [];
    const buckets = [findMedianRoundTripBucket(leader, member), findMedianRoundTripBucket(member, leader)];
    const minRoundTripMs = Math.min(...buckets.map((bucket) => bucket?.[0] ?? 0));
    if (minRoundTripMs < SLOW_LINK_MS) return [];
    const message = `The network between ${leader.name}, the leader, and ${member.name} is slow: a round trip takes more than ${Math.round(minRoundTripMs)} ms.`;
    const [url = member.url] = member.peerUrls;
    const suggestion = `ping -c 5 ${quoteShellArg(toHostPort(url).host)}   # on ${leader.name}`;
    return [{ code: 'slow-network', nodes: [member], message, suggestions: [suggestion] }];
  });
};

export const findLaggingMembers: EtcdRule = ({ running, leader }, { diagnosed }) => {
  const leaderCommitIndex = leader?.reported?.commitIndex ?? 0;
  return running.flatMap((member): readonly Finding[] => {
    const missingEntries = leaderCommitIndex - (member.reported.commitIndex ?? leaderCommitIndex);
    if (missingEntries < LAG_WARNING_ENTRIES || diagnosed.has(member)) return [];
    const message = `${member.name} is ${missingEntries} entries behind, and is catching up.`;
    const suggestion = 'Check again: if the gap has grown, its network or disk is too slow for the load.';
    return [{ code: 'node-behind', nodes: [member], message, suggestions: [suggestion] }];
  });
};

export const findPromotableLearners: EtcdRule = (observation, { diagnosed, etcdctl }) => {
  const { running, leader } = observation;
  const leaderCommitIndex = leader?.reported?.commitIndex;
  if (typeof leaderCommitIndex !== 'number') return [];
  return running
    .filter((member) => member.isLearner && !diagnosed.has(member))
    .filter(({ reported }) => leaderCommitIndex - (reported.commitIndex ?? 0) <= LEARNER_LAG_ENTRIES_MAX)
    .map((member) => ({
      code: 'learner-ready',
      nodes: [member],
      message: `${member.name} has caught up, but does not vote yet.`,
      suggestions: [etcdctl(pickCommandTarget(observation), `member promote ${member.id}`)],
    }));
};

const FREQUENT_ELECTIONS_PER_MINUTE = 5;

/** Readings are five seconds apart, so those of the last minute may span only this long. */
const FULL_WINDOW_MS = 55_000;

export const findFrequentEtcdElections: EtcdRule = (observation, { diagnosed }) => {
  const changes = countLeaderChanges(observation);
  const message =
    changes < FREQUENT_ELECTIONS_PER_MINUTE
      ? describeElectionsSinceStart(observation)
      : `The leader changed ${changes} times in the last minute.`;
  if (message === undefined) return [];
  const suggestion =
    diagnosed.size > 0
      ? `Fix the other problems first: they may be the cause.`
      : 'Start all members with a longer --election-timeout and --heartbeat-interval if their network or hosts are slow.';
  return [{ code: 'frequent-elections', nodes: [], message, suggestions: [suggestion] }];
};

/**
 * Until a full minute has been observed, judges elections by each member's count of leader changes since its start.
 * Returns undefined after that minute, or if there was less than one change per minute. Uses the lowest count,
 * because a member also counts a reconnection to the same leader as a change.
 */
function describeElectionsSinceStart({ running, atMs }: EtcdObservation): string | undefined {
  const memberCounts = running.map(({ name, reported, pollResult: { readings } }) => {
    const getValue = (metric: string) => getGauge(readings.at(-1)?.metrics, metric) ?? 0;
    const leaderChangesSeen = getValue('etcd_server_leader_changes_seen_total');
    return {
      name,
      // There is at most one leader per term, and the first leader is not a change.
      changes: Math.min(leaderChangesSeen, reported.term ?? leaderChangesSeen) - 1,
      minutes: Math.max(1, Math.ceil((atMs / 1000 - getValue('process_start_time_seconds')) / 60)),
      hasFullWindow: (readings.at(-1)?.atMs ?? 0) - (readings[0]?.atMs ?? 0) >= FULL_WINDOW_MS,
    };
  });
  const [lowest] = memberCounts.toSorted((a, b) => a.changes - b.changes);
  if (lowest === undefined || memberCounts.some(({ hasFullWindow }) => hasFullWindow)) return undefined;
  const { name, changes, minutes } = lowest;
  if (changes < Math.max(FREQUENT_ELECTIONS_PER_MINUTE, minutes)) return undefined;
  return `The leader changed ${changes} times in the ${pluralize(minutes, 'minute')} since ${name} started.`;
}

/** Counts new leaders in the last minute. The term is only an upper bound: failed elections raise it too. */
function countLeaderChanges({ running }: EtcdObservation): number {
  const changesPerMember = running.map(({ pollResult: { readings } }) => {
    const [first, last] = [readings[0], readings.at(-1)];
    const leaderChangesSeen = computeCounterIncrease(first, last, 'etcd_server_leader_changes_seen_total') ?? 0;
    return Math.min(leaderChangesSeen, (last?.term ?? 0) - (first?.term ?? last?.term ?? 0));
  });
  return Math.max(0, ...changesPerMember);
}

export const findMixedVersions: EtcdRule = ({ running }) => {
  const versions = [...new Set(running.flatMap(({ reported }) => reported.version ?? []))];
  versions.sort(compareNaturally);
  const [oldest = '', newest = ''] = [versions[0], versions.at(-1)];
  if (versions.length < 2) return [];
  const versionTexts = versions.map((version) => {
    const withVersion = running.filter(({ reported }) => reported.version === version);
    return `${formatNodeNames(withVersion)} ${version}`;
  });
  const notUpgraded = running.filter(({ reported }) => reported.version !== null && reported.version !== newest);
  const canCrashOldMembers = oldest.startsWith('3.4.') && !newest.startsWith('3.4.');
  const suggestions = [
    `Upgrade ${formatNodeNames(notUpgraded)} to ${newest}.`,
    ...(running.length > 2 && findKeepAliveBytes(oldest) !== findKeepAliveBytes(newest)
      ? ['Until then, raft can miss a broken link between followers.']
      : []),
    ...(canCrashOldMembers ? ['Until then, do not run etcdctl auth status: it can crash members that run 3.4.'] : []),
  ];
  const message = `The members run different versions: ${versionTexts.join('; ')}.`;
  return [{ code: 'versions-differ', nodes: notUpgraded, message, suggestions }];
};
