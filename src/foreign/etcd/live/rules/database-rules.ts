// Health rules for etcd's backend database: the space quota, fragmentation, and data that differs between members.

import { suggest } from '../../../../lib/text/suggestion.ts';
import { formatNodeNames } from '../../../../operate/health/finding.ts';
import { formatStep } from '../installation-advice.ts';
import { getGauge } from '../metrics.ts';
import {
  type EtcdMember,
  type EtcdObservation,
  getLatestMetrics,
  isAtQuota,
  isMemberRunning,
  type RunningMember,
} from '../observation.ts';
import {
  type EtcdRule,
  type EtcdRuleContext,
  listRunningLeaderLast,
  pickCommandTarget,
  suggestReplacement,
} from '../rule.ts';

/** Fraction of the quota at which a database is reported as nearly full. */
const QUOTA_WARNING_RATIO = 0.8;

/** Least reclaimable space that justifies a defragmentation, which briefly blocks a member. */
const DEFRAG_BYTES_MIN = 100e6;

/** The name contains the time, so that a repeated command does not overwrite an earlier backup. */
const SAVE_BACKUP_COMMAND = 'snapshot save etcd-$(date +%Y%m%d-%H%M%S).db';

/** Reports a `NOSPACE` alarm. One member that runs out of space stops writes on all members. */
export const findFullDatabases: EtcdRule = (observation, context) => {
  const alarmedMembers = findAlarmedMembers(observation, 'NOSPACE');
  if (alarmedMembers === undefined) return [];
  const disarmSuggestion = context.etcdctl(pickCommandTarget(observation), 'alarm disarm');
  const isAnyStillFull = observation.running.some((member) => getQuotaUsageRatio(member) >= QUOTA_WARNING_RATIO);
  // An alarm can outlive the member that raised it. Then only the sizes of the remaining members matter.
  const isFromUnlistedMember = alarmedMembers.length === 0;
  const hasKnownSize = (member: EtcdMember) => isMemberRunning(member) && getQuotaUsageRatio(member) > 0;
  const isSizeKnown = isFromUnlistedMember
    ? holdsForAllMembers(observation, hasKnownSize)
    : alarmedMembers.some(hasKnownSize);
  if (!isAnyStillFull && isSizeKnown) {
    const message = isFromUnlistedMember
      ? 'Writes are still refused because of a NOSPACE alarm, although every member has space.'
      : `Writes are still refused, although ${formatNodeNames(alarmedMembers)} ${alarmedMembers.length === 1 ? 'has' : 'have'} space again.`;
    return [{ code: 'state-full', nodes: alarmedMembers, message, suggestions: [disarmSuggestion] }];
  }
  const quotaBytes = alarmedMembers.find(isMemberRunning)?.reported.quotaBytes;
  const quota = typeof quotaBytes === 'number' && quotaBytes > 0 ? `${toMegabytes(quotaBytes)} MB quota` : 'quota';
  const message =
    alarmedMembers.length > 1
      ? `Writes are refused: the databases of ${formatNodeNames(alarmedMembers)} have reached their ${quota}.`
      : `Writes are refused: ${alarmedMembers[0]?.name ?? 'a member'}'s database has reached its ${quota}.`;
  const suggestions = [
    ...suggestCompactAndDefrag(observation, alarmedMembers, context),
    disarmSuggestion,
    suggestLargerQuota(context),
  ];
  return [{ code: 'state-full', nodes: alarmedMembers, message, suggestions }];
};

/** Returns the members that have raised an alarm of this type. Undefined if no such alarm is active. */
function findAlarmedMembers({ alarms, members }: EtcdObservation, type: string): readonly EtcdMember[] | undefined {
  const memberIds = alarms.filter((alarm) => alarm.type === type).map(({ memberId }) => memberId);
  return memberIds.length === 0 ? undefined : members.filter(({ id }) => memberIds.includes(id));
}

function holdsForAllMembers(
  { members, unknownPeerCount }: EtcdObservation,
  test: (member: EtcdMember) => boolean,
): boolean {
  return unknownPeerCount === 0 && members.every(test);
}

function suggestLargerQuota({ advice }: EtcdRuleContext): string {
  return `If the keys themselves need that much space, ${advice.raiseQuota}`;
}

/** Reports databases that are at or near their quota while no alarm is active. */
export const findNearlyFullDatabases: EtcdRule = (observation, context) => {
  const nearlyFull = observation.running
    .filter((member) => getQuotaUsageRatio(member) >= QUOTA_WARNING_RATIO && !context.diagnosed.has(member))
    .toSorted((a, b) => getQuotaUsageRatio(b) - getQuotaUsageRatio(a));
  const [fullest] = nearlyFull;
  if (fullest === undefined || observation.alarms.length > 0) return [];
  const { dbBytes, quotaBytes } = fullest.reported;
  const quotaMegabytes = toMegabytes(quotaBytes ?? 0);
  // A full database has no alarm if someone disarmed the alarm but freed no space. The next write raises a new one.
  const message = isAtQuota(fullest)
    ? `Writes are refused: ${fullest.name}'s database has reached its ${quotaMegabytes} MB quota.`
    : `Writes will soon be refused: ${fullest.name}'s database uses ${toMegabytes(dbBytes ?? 0)} of ${quotaMegabytes} MB.`;
  const suggestions = [...suggestCompactAndDefrag(observation, nearlyFull, context), suggestLargerQuota(context)];
  return [{ code: isAtQuota(fullest) ? 'state-full' : 'quota-near', nodes: nearlyFull, message, suggestions }];
};

/** Suggests compacting old revisions, then defragmenting to free their space. A full etcd does neither by itself. */
function suggestCompactAndDefrag(
  observation: EtcdObservation,
  fullMembers: readonly EtcdMember[],
  context: EtcdRuleContext,
): readonly string[] {
  const { etcdctl } = context;
  const members = listRunningLeaderLast(observation);
  const revision = Math.max(0, ...members.map(({ reported }) => reported.revision ?? 0));
  const compactedRevisions = members.map(
    ({ pollResult }) => getGauge(getLatestMetrics(pollResult), 'etcd_debugging_mvcc_compact_revision') ?? 0,
  );
  const isCompacted = revision <= Math.max(0, ...compactedRevisions);
  // Send the command to a full member: `--physical` waits for the compaction only on the member that is addressed.
  const [firstFullMember] = listVoters(fullMembers).filter(isMemberRunning);
  const target = firstFullMember === undefined ? pickCommandTarget(observation) : [firstFullMember];
  const compactCommand = `${etcdctl(target, SAVE_BACKUP_COMMAND)} && ${etcdctl(target, `compact --physical ${revision}`)}   # saves a backup, then deletes the history of all keys`;
  return [...(isCompacted ? [] : [compactCommand]), ...suggestDefrag(members, context)];
}

/** A learner must be defragmented offline. Left full, it can raise the alarm again. */
function suggestDefrag(members: readonly EtcdMember[], { etcdctl, advice }: EtcdRuleContext, comment = ''): string[] {
  const voters = listVoters(members);
  const offlineStep = `a learner, stop etcd. Then run, as the owner of its files: etcdutl defrag --data-dir ${advice.dataDirectory}`;
  return [
    ...(voters.length === 0 ? [] : [`${etcdctl(voters, 'defrag')}${comment}`]),
    ...members.flatMap(({ name, isLearner }) =>
      isLearner ? [formatStep(name, offlineStep), formatStep(name, 'start etcd again.')] : [],
    ),
  ];
}

/** A learner refuses most `etcdctl` commands. */
function listVoters(members: readonly EtcdMember[]): readonly EtcdMember[] {
  return members.filter(({ isLearner }) => !isLearner);
}

/** Reports databases that are mostly free space. This can wait, so it skips members that an earlier rule reported. */
export const findFragmentedDatabases: EtcdRule = (observation, context) => {
  const isFragmented = (member: RunningMember) =>
    // At least half of the file must be free.
    getReclaimableBytes(member) >= Math.max(DEFRAG_BYTES_MIN, member.reported.dbBytesInUse ?? 0) &&
    !context.diagnosed.has(member);
  const fragmented = listRunningLeaderLast(observation).filter(isFragmented);
  const [mostFragmented] = fragmented.toSorted((a, b) => getReclaimableBytes(b) - getReclaimableBytes(a));
  if (mostFragmented === undefined) return [];
  const upTo = fragmented.length === 1 ? '' : 'up to ';
  const message = `${formatNodeNames(observation.running.filter(isFragmented))} could free ${upTo}${toMegabytes(getReclaimableBytes(mostFragmented))} of ${toMegabytes(mostFragmented.reported.dbBytes ?? 0)} MB.`;
  const suggestions = suggestDefrag(fragmented, context, '   # one at a time: each blocks briefly');
  return [{ code: 'unused-space', nodes: fragmented, message, suggestions }];
};

/**
 * Reports members that have applied the same log but have different revisions, as after restoring different backups.
 * By default, etcd raises no alarm for this. The majority may be the side that lacks data, so no member is blamed.
 */
export const findDivergedRevisions: EtcdRule = (observation, { etcdctl }) => {
  const { leader, running } = observation;
  if (findAlarmedMembers(observation, 'CORRUPT') !== undefined) return [];
  const comparable = running.filter(
    ({ pollResult, reported, isLate }) =>
      pollResult.isIdle &&
      !isLate &&
      reported.leaderId === leader?.id &&
      reported.appliedIndex === leader.reported?.appliedIndex,
  );
  const groups = [...new Set(comparable.map(({ reported }) => reported.revision))].map((revision) => ({
    revision,
    members: comparable.filter(({ reported }) => reported.revision === revision),
    file: `etcd-revision-${revision}.db`,
  }));
  const [first, ...others] = groups;
  if (first === undefined || others.length === 0) return [];
  const revisions = groups.map(({ revision, members }) => `${revision} on ${formatNodeNames(members)}`).join(', ');
  const message = `The data differs between members: after the same log entry, the revision is ${revisions}.`;
  const suggestions = [
    'Stop the clients, then back up each side and compare:',
    ...groups.map(({ members, file }) => etcdctl(members.slice(0, 1), `snapshot save ${file}`)),
    ...others.map(({ file }) => suggest('log diff', [{ keys: true }, first.file, file])),
    'Choose the backup to keep, and restore that same file on every member.',
  ];
  return [{ code: 'states-differ', nodes: comparable, message, suggestions }];
};

/** Reports a `CORRUPT` alarm: etcd has found that the members' data differs. */
export const findDivergedData: EtcdRule = (observation, context) => {
  const { etcdctl } = context;
  const alarmed = findAlarmedMembers(observation, 'CORRUPT');
  if (alarmed === undefined) return [];
  const members = listRunningLeaderLast(observation);
  const { majority, outliers } = compareHashes(observation.running);
  // After a recovery from one member, the alarm remains, but the data that it was about may be gone.
  const isAlone = holdsForAllMembers(observation, (each) => each === members[0]);
  if (isAlone || (alarmed.length === 0 && holdsForAllMembers(observation, (each) => majority.includes(each)))) {
    const state = isAlone ? 'and there is no other member to compare with' : 'although all members have the same hash';
    const message = `Reads and writes are refused because of a CORRUPT alarm, ${state}.`;
    const disarmCommand = etcdctl(pickCommandTarget(observation), 'alarm disarm');
    const suggestions = ['If you doubt the data, restore a backup. Otherwise, clear the alarm:', disarmCommand];
    return [{ code: 'states-differ', nodes: alarmed, message, suggestions }];
  }
  const diverged = outliers.length > 0 ? outliers : alarmed;
  const compareSuggestion = `${etcdctl(listVoters(members), 'endpoint hashkv')}   # compares them`;
  // Prefer a running member, but always name one: etcdctl's default endpoint could belong to another cluster.
  const healthy = listVoters([...observation.members, ...members]).filter((each) => !diverged.includes(each));
  const target = healthy.length === 0 ? pickCommandTarget(observation) : healthy.slice(-1);
  const disarmSuggestion = `${etcdctl(target, 'alarm disarm')}   # last step: allows writes again`;
  const [member] = diverged;
  if (member === undefined || diverged.length > 1) {
    const message = 'Reads and writes are refused: the data differs between members.';
    const advice = 'Replace the member whose hash differs from that of the majority, then disarm the alarm:';
    const suggestions = [compareSuggestion, advice, disarmSuggestion];
    return [{ code: 'states-differ', nodes: diverged, message, suggestions }];
  }
  const message = `Reads and writes are refused: ${member.name}'s data differs from the other members'.`;
  const suggestions = [
    compareSuggestion,
    formatStep(member.name, context.advice.stop),
    ...suggestReplacement(member, target, context),
    disarmSuggestion,
  ];
  return [{ code: 'states-differ', nodes: diverged, message, suggestions }];
};

/**
 * Splits the members by whether they have the majority's data hash. Two hashes are comparable only if they have the
 * same revision and `generation`, a counter that the poller increments whenever the data may have changed, and come
 * from the same version of etcd, because versions store their internal data differently.
 */
function compareHashes(members: readonly RunningMember[]): Record<'majority' | 'outliers', readonly EtcdMember[]> {
  const hashed = members.flatMap((member) => {
    const { hash } = member.pollResult;
    const comparisonKey = `${hash?.generation} ${hash?.revision} ${member.reported.version}`;
    return hash?.value === undefined ? [] : [{ member, hash, comparisonKey }];
  });
  const groupsByHash = hashed.map(({ comparisonKey, hash }) =>
    hashed.filter((each) => each.comparisonKey === comparisonKey && each.hash.value === hash.value),
  );
  const largestGroup = groupsByHash.toSorted((a, b) => b.length - a.length)[0] ?? [];
  if (2 * largestGroup.length <= members.length) return { majority: [], outliers: [] };
  const outliers = hashed.filter(
    (each) => each.comparisonKey === largestGroup[0]?.comparisonKey && !largestGroup.includes(each),
  );
  return { majority: largestGroup.map(({ member }) => member), outliers: outliers.map(({ member }) => member) };
}

/** Returns 0 if the size or the quota is unknown. */
function getQuotaUsageRatio({ reported: { dbBytes, quotaBytes } }: RunningMember): number {
  return dbBytes === null || !quotaBytes ? 0 : dbBytes / quotaBytes;
}

/** Returns 0 if the size in use is unknown. */
function getReclaimableBytes({ reported: { dbBytes, dbBytesInUse } }: RunningMember): number {
  return (dbBytes ?? 0) - (dbBytesInUse ?? dbBytes ?? 0);
}

function toMegabytes(bytes: number): number {
  return Math.round(bytes / 1e6);
}
