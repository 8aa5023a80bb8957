import type { ClusterEvent, ClusterOverview, NodeOverview } from '../health/overview.ts';
import { availabilityOf, isDown, isOutOfReach, writesOf } from './availability.ts';
import { diagnose } from './diagnose.ts';
import { gaugeOf, gaugesIn, growthOf } from './metrics.ts';
import { isRunning, type Member, type Observation } from './observation.ts';
import type { RuleContext } from './rule.ts';
import { diskTimes, lastTwo, roundTrip } from './rules/speed-rules.ts';

/** What is known from earlier looks at the cluster. */
export interface Past {
  readonly leaderForMs: number | null;
  readonly events: readonly ClusterEvent[];
}

export function buildOverview(
  observation: Observation,
  past: Past,
  etcdctl: RuleContext['etcdctl'],
): ClusterOverview {
  const { atMs, leader, hasLeader, members } = observation;
  const writes = writesOf(observation);
  const { quorum, tolerated } = availabilityOf(observation);
  const able = members.filter((member) => !member.isLearner && (isRunning(member) || isOutOfReach(member)));
  return {
    atMs,
    system: {
      title: titleOf(observation),
      answers: members.filter(isRunning).map(({ name, url, facts, answer }) => ({
        name,
        url,
        ...facts,
        errors: answer.status?.errors ?? [],
        refusal: answer.refusal ?? null,
        metrics: gaugesIn(answer.readings.at(-1)?.metrics),
      })),
    },
    leader: hasLeader && leader !== null && !isDown(leader) ? leader.id : null,
    leaderForMs: past.leaderForMs,
    canWrite: writes === 'accepted',
    writes,
    canElect: able.length >= quorum,
    toleratedFailures: writes === 'accepted' ? tolerated : 0,
    nodes: members.map((member) => nodeOverview(member, observation)),
    configuration: null,
    upgrade: { level: null, levelMax: null, heldBackBy: [] },
    problems: diagnose(observation, etcdctl),
    events: past.events,
    // Whoever watches the cluster makes it from the commit indexes.
    history: { writesPerSecond: [], commitP99Ms: [] },
  };
}

function titleOf({ clusterId, members }: Observation): string {
  if (members.every(({ id }) => id === null)) return 'Assuming etcd: no answer confirms it.';
  const versions = new Set(members.flatMap(({ facts }) => facts?.version ?? []));
  const version = versions.size === 1 ? ` ${[...versions][0]}` : '';
  const refusal = members.find(isRunning)?.answer.refusal;
  if (clusterId === null && refusal !== undefined) return `etcd${version}, from its metrics: ${refusal}`;
  return `etcd${version}${clusterId === null ? '' : `, cluster ${clusterId}`}`;
}

function nodeOverview(member: Member, { leader }: Observation): NodeOverview {
  const { id, name, url, state, probeFailure, facts, isLearner, answeredAtMs = null } = member;
  const leads = facts?.leaderId !== null && facts?.leaderId === id;
  const last = leader?.facts?.commitIndex ?? null;
  const commitIndex = facts?.commitIndex ?? null;
  const [before, now] = lastTwo(member.answer?.readings ?? []);
  const cpuSeconds = growthOf(before, now, 'process_cpu_seconds_total');
  const disk = isRunning(member) ? diskTimes(member) : undefined;
  return {
    id,
    name,
    url,
    state,
    reachable: probeFailure === undefined,
    reason: probeFailure?.reason ?? null,
    answeredAtMs,
    version: facts?.version ?? null,
    role: facts === null ? null : leads ? 'leader' : facts.hasLeader ? 'follower' : 'candidate',
    part: id === null ? null : isLearner ? 'learner' : 'voter',
    term: facts?.term ?? null,
    // A member does not tell what it has after its last committed entry.
    lastIndex: null,
    commitIndex,
    lastApplied: facts?.appliedIndex ?? null,
    lagEntries: last === null || commitIndex === null ? null : Math.max(0, last - commitIndex),
    lagMs: null,
    lastContactMs: null,
    diskP50Ms: finite(disk?.between(0.5)?.[1]),
    diskP99Ms: finite(disk?.between(0.99)?.[1]),
    roundTripMs: member === leader ? null : finite(roundTrip(leader, member)?.[1]),
    loopDelayMs: null,
    cpu: cpuSeconds === null || !before || !now ? null : (1000 * cpuSeconds) / (now.atMs - before.atMs),
    memoryBytes: gaugeOf(now?.metrics, 'process_resident_memory_bytes'),
    logBytes: null,
    diskFreeBytes: null,
  };
}

function finite(value: number | undefined): number | null {
  return value === undefined || !Number.isFinite(value) ? null : value;
}
