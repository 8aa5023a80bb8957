import { pluralize } from '../../../lib/text/counted.ts';
import { type Finding, names } from '../../health/finding.ts';
import { gaugeOf, growthOf, type Reading, type Times, timesOf } from '../metrics.ts';
import { isRunning, type Member, type Observation, type RunningMember } from '../observation.ts';
import { anyOf, type Rule } from '../rule.ts';

/** With half of all writes slower than this, elections and timeouts begin. The histogram of etcd has no limit at 40 ms. */
const SLOW_DISK_MS = 32;

/** With fewer writes, one slow one would decide. */
const WRITES_MIN = 3;

/** Half of the default election timeout would be 500 ms, but each write waits for it. */
const SLOW_LINK_MS = 50;

/** etcd compacts its log after this many entries, so that a member this far behind may need a snapshot. */
const BEHIND_ENTRIES = 1_000;

/** A learner this close to the leader can be promoted: it never has the last writes of a busy cluster. */
const READY_ENTRIES = 100;

/** How long the writes of a member to its disk took between its last two readings. */
export function diskTimes({ answer }: RunningMember): Times {
  const [before, now] = lastTwo(answer.readings);
  const none = { count: 0, between: () => undefined };
  return before === undefined ? none : timesOf(before, now, { name: 'etcd_disk_wal_fsync_duration_seconds' });
}

export function lastTwo(readings: readonly Reading[]): readonly [Reading | undefined, Reading | undefined] {
  return [readings.at(-2), readings.at(-1)];
}

export const slowDisks: Rule = ({ members, leader }, { etcdctl }) => {
  const running = members.filter(isRunning);
  const slowness = (member: RunningMember) => {
    const times = diskTimes(member);
    const between = times.count < WRITES_MIN ? undefined : times.between(0.5);
    return between !== undefined && between[0] >= SLOW_DISK_MS ? between : undefined;
  };
  const fast = running.find(
    (member) =>
      member !== leader && !member.isLearner && diskTimes(member).count > 0 && slowness(member) === undefined,
  );
  return running.flatMap((member): readonly Finding[] => {
    const between = slowness(member);
    if (between === undefined) return [];
    const isLeader = member === leader;
    const took = Number.isFinite(between[1])
      ? `${between[0]} to ${between[1]} ms`
      : `more than ${between[0]} ms`;
    const message = `The disk of ${member.name}${isLeader ? ', the leader,' : ''} is slow: a write takes ${took}.`;
    const move =
      isLeader && fast !== undefined
        ? [{ text: `${etcdctl([member], `move-leader ${fast.id}`)}   # to ${fast.name}` }]
        : [];
    const look = { text: `iostat -x 1   # on the machine of ${member.name}` };
    return [{ code: 'slow-disk', nodes: [member], message, next: [...move, look] }];
  });
};

/** How long a message from one member to another and back takes: one value each 30 s, which is smoothed. */
export function roundTrip(from: Member | null, to: Member): readonly [number, number] | undefined {
  const readings = from?.answer?.readings ?? [];
  if (to.id === null) return undefined;
  const histogram = { name: 'etcd_network_peer_round_trip_time_seconds', to: to.id };
  const recent = timesOf(readings[0], readings.at(-1), histogram);
  // A single one may be from a cut, which has just ended.
  const isWatched = readings.length > 1 && recent.count > 1;
  return (isWatched ? recent : timesOf(undefined, readings.at(-1), histogram)).between(0.5);
}

/** A pause leaves a long time in one direction, so both must be slow. */
export const slowNetwork: Rule = ({ members, leader }, { explained }) => {
  if (leader === null) return [];
  return members.filter(isRunning).flatMap((member): readonly Finding[] => {
    if (member === leader || explained.has(member) || explained.has(leader)) return [];
    const both = [roundTrip(leader, member), roundTrip(member, leader)];
    const fromMs = Math.min(...both.map((between) => between?.[0] ?? 0));
    if (fromMs < SLOW_LINK_MS) return [];
    const message = `The network between ${leader.name}, the leader, and ${member.name} is slow: a message and its answer take more than ${Math.round(fromMs)} ms.`;
    const [url = member.url] = member.peerUrls;
    const next = { text: `ping -c 5 ${new URL(url).hostname}   # on the machine of ${leader.name}` };
    return [{ code: 'slow-network', nodes: [member], message, next: [next] }];
  });
};

export const membersBehind: Rule = ({ members, leader }, { explained }) => {
  const last = leader?.facts?.commitIndex ?? 0;
  return members.filter(isRunning).flatMap((member): readonly Finding[] => {
    const lacks = last - (member.facts.commitIndex ?? last);
    if (lacks < BEHIND_ENTRIES || explained.has(member)) return [];
    const message = `${member.name} lacks ${lacks} entries and is catching up.`;
    const next = { text: 'Check again: if the gap has grown, its network or disk is too slow for the load.' };
    return [{ code: 'node-behind', nodes: [member], message, next: [next] }];
  });
};

export const readyLearners: Rule = (observation, { explained, etcdctl }) => {
  const { members, leader } = observation;
  const last = leader?.facts?.commitIndex;
  if (typeof last !== 'number') return [];
  return members
    .filter(isRunning)
    .filter(({ isLearner, facts }) => isLearner && last - (facts.commitIndex ?? 0) <= READY_ENTRIES)
    .filter((member) => !explained.has(member))
    .map((member) => ({
      code: 'learner-ready',
      nodes: [member],
      message: `${member.name} has caught up, but does not vote yet.`,
      next: [{ text: etcdctl(anyOf(observation), `member promote ${member.id}`) }],
    }));
};

/** This many leaders in a minute are reported. */
const ELECTIONS_A_MINUTE = 5;

/** Readings come every five seconds, so those of a minute span a little less. */
const WATCHED_MS = 55_000;

export const frequentElections: Rule = (observation, { explained }) => {
  const changes = leaderChanges(observation);
  const message =
    changes < ELECTIONS_A_MINUTE
      ? changesSinceStart(observation)
      : `The leader changed ${changes} times in the last minute.`;
  if (message === undefined) return [];
  const causes = [...explained];
  const text =
    causes.length > 0
      ? `First solve the other problems: they may be the cause.`
      : 'Start all members with a longer --election-timeout and --heartbeat-interval if their network or machines are slow.';
  return [{ code: 'frequent-elections', nodes: [], message, next: [{ text }] }];
};

/**
 * Until a minute was watched, there is only the count since the start of a member. It is reported from one change a minute on.
 * A member also counts when it finds the same leader again, so the member with the lowest count decides.
 */
function changesSinceStart({ members, atMs }: Observation): string | undefined {
  const counts = members.filter(isRunning).map(({ name, facts, answer: { readings } }) => {
    const value = (metric: string) => gaugeOf(readings.at(-1)?.metrics, metric) ?? 0;
    const leaders = value('etcd_server_leader_changes_seen_total');
    return {
      name,
      changes: Math.min(leaders, facts.term ?? leaders) - 1,
      minutes: Math.max(1, Math.ceil((atMs / 1000 - value('process_start_time_seconds')) / 60)),
      isWatched: (readings.at(-1)?.atMs ?? 0) - (readings[0]?.atMs ?? 0) >= WATCHED_MS,
    };
  });
  const [least] = counts.toSorted((a, b) => a.changes - b.changes);
  if (least === undefined || counts.some(({ isWatched }) => isWatched)) return undefined;
  const { name, changes, minutes } = least;
  if (changes < Math.max(ELECTIONS_A_MINUTE, minutes)) return undefined;
  return `The leader changed ${changes} times in the ${pluralize(minutes, 'minute')} since ${name} started.`;
}

/**
 * How many new leaders there were since the first reading, which is of the last minute: each has its own term. Elections that
 * failed have one, too, so a member must also have seen a new leader.
 */
function leaderChanges({ members }: Observation): number {
  const seen = members.filter(isRunning).map(({ answer: { readings } }) => {
    const [first, last] = [readings[0], readings.at(-1)];
    const leaders = growthOf(first, last, 'etcd_server_leader_changes_seen_total') ?? 0;
    return Math.min(leaders, (last?.term ?? 0) - (first?.term ?? last?.term ?? 0));
  });
  return Math.max(0, ...seen);
}

/** Such as during an upgrade. */
export const differentVersions: Rule = ({ members }) => {
  const running = members.filter(isRunning).filter(({ facts }) => facts.version !== null);
  const versions = [...new Set(running.map(({ facts }) => facts.version ?? ''))].sort(byVersion);
  const [oldest = '', newest = ''] = [versions[0], versions.at(-1)];
  if (versions.length < 2) return [];
  const which = versions.map((version) => {
    const those = running.filter(({ facts }) => facts.version === version);
    return `${names(those)} ${version}`;
  });
  const old = running.filter(({ facts }) => facts.version !== newest);
  const isDangerous = oldest.startsWith('3.4.') && !newest.startsWith('3.4.');
  const next = [
    { text: `Upgrade ${names(old)} to ${newest}.` },
    ...(isDangerous
      ? [{ text: 'Until then, do not run etcdctl auth status: it can end the members of 3.4.' }]
      : []),
  ];
  return [
    {
      code: 'versions-differ',
      nodes: old,
      message: `The members run different versions: ${which.join('; ')}.`,
      next,
    },
  ];
};

function byVersion(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true });
}
