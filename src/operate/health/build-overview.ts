import { clusterEvents } from './cluster-events.ts';
import { diagnose } from './diagnose.ts';
import { lastMinute } from './last-minute.ts';
import { cutLinks } from './links.ts';
import type { Observation, ObservedNode } from './observation.ts';
import type { ClusterOverview, NodeOverview } from './overview.ts';
import { isMajority, largestGroup } from './reach.ts';
import { tooManyLeaders } from './rules/availability-rules.ts';
import { isStateFull } from './rules/full-state-rule.ts';
import { withoutLostLogs } from './rules/lost-log-rule.ts';
import type { SuggestionContext } from './rules/run-rules.ts';
import { longestWay } from './rules/slow-network-rule.ts';
import { unreachableMajority } from './rules/unreachable-majority-rule.ts';
import { toleratedFailures } from './tolerance.ts';
import { upgradeProgress } from './upgrade.ts';
import { hasJustBegun, hasWriteQuorum, isConfirming } from './write-quorum.ts';

/** The overview of a cluster. `place` is for suggested commands. */
export function buildOverview(observation: Observation, place: SuggestionContext): ClusterOverview {
  const { atMs, leader, silentLeader, source, nodes } = observation;
  const locks = leader?.stats.locks;
  const events = clusterEvents(nodes);
  return {
    atMs,
    leader: leader?.status.id ?? silentLeader?.id ?? null,
    leaderForMs: leader?.stats.leaderForMs ?? null,
    canWrite: writesOf(observation) === 'accepted',
    writes: writesOf(observation),
    canElect: source !== null && isMajority(largestGroup(observation), source.members),
    // Nodes that are so far apart may not agree on another leader.
    toleratedFailures:
      longestWay(observation) === undefined ? toleratedFailures(withoutLostLogs(observation)) : 0,
    nodes: nodes.map((node) => nodeOverview(node, observation)),
    cutLinks: cutLinks(observation),
    configuration: source?.configuration ?? null,
    upgrade: upgradeProgress(observation),
    ...(locks === undefined || locks.count === 0 ? {} : { locks }),
    problems: diagnose(observation, place),
    events,
    history: lastMinute(nodes, { atMs, events }),
  };
}

function writesOf(observation: Observation): ClusterOverview['writes'] {
  const { leader, silentLeader, source, nodes } = observation;
  if (leader !== null) {
    if (isStateFull(leader) || !hasWriteQuorum(observation)) return 'refused';
    const { commitIndex, lastIndex } = leader.status;
    // The next election may come before it has committed its first entry.
    const isPassing = commitIndex < lastIndex && hasJustBegun(leader) && tooManyLeaders(observation) > 0;
    return isConfirming(observation) && !isPassing ? 'accepted' : 'unknown';
  }
  // Only about processes on this machine is it known that they do not run.
  const areDown = nodes.every(
    ({ probeFailure }) => probeFailure?.type === 'stopped' || probeFailure?.type === 'paused',
  );
  const isUnknown =
    silentLeader !== null ||
    nodes.some(({ state }) => state === 'incompatible') ||
    (source === null && !areDown) ||
    unreachableMajority(observation).length > 0;
  return isUnknown ? 'unknown' : 'refused';
}

function nodeOverview(node: ObservedNode, { leader, source }: Observation): NodeOverview {
  const { id, name, url, state, report, probeFailure, answeredAtMs = null } = node;
  const member = source?.members.find((each) => each.id === id);
  const isNew = report?.status.members.length === 0;
  const peer = leader?.stats.peers.find((each) => each.id === id);
  const isLeader = leader !== null && leader.status.id === id;
  // A match index of 0 means that the leader has not reached the node.
  const lastIndex = report?.status.lastIndex ?? (member?.matchIndex || null);
  const { disk, loopDelay } = report?.stats.latencies ?? {};
  return {
    id,
    name,
    url,
    state,
    reachable: probeFailure === undefined,
    reason: probeFailure?.reason ?? null,
    answeredAtMs,
    version: report?.status.version ?? null,
    role: report?.status.role ?? null,
    part: id === null || source === null ? null : (member?.part ?? (isNew ? null : 'removed')),
    term: report?.status.term ?? null,
    lastIndex: report?.status.lastIndex ?? null,
    commitIndex: report?.status.commitIndex ?? null,
    lastApplied: report?.status.lastApplied ?? null,
    lagEntries:
      leader === null || lastIndex === null ? null : Math.max(0, leader.status.lastIndex - lastIndex),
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
  };
}
