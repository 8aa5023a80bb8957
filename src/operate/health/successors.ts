// Decides whether the reports show a better leader than the current one.

import { MINUTE_MS } from '../../lib/time.ts';
import type { PlannedStep } from '../advice/steps.ts';
import { listPotentialLeaders } from './fault-tolerance.ts';
import { isRunning, type NodeWithReport, type Observation } from './observation.ts';
import { isEventLoopDelayed } from './process-load.ts';
import { findRoundTripMs, ROUND_TRIPS_PER_TIMEOUT_MIN } from './round-trips.ts';
import { detectSlowWrites } from './slow-writes.ts';
import { findHeavyClient } from './traffic.ts';
import { isMajority } from './voter-groups.ts';

const RECENT_LEADER_MS = 10 * MINUTE_MS;

/**
 * Suggests a transfer if a healthy voter has a quorum in which `isBetter` holds for each member, itself included.
 * A voter with another sickness is ruled out, because the next advice would be to transfer back.
 */
export function suggestTransfer(
  observation: Observation,
  leader: NodeWithReport,
  isBetter: (member: NodeWithReport, successor: NodeWithReport) => boolean,
): readonly PlannedStep[] {
  if (leader.report !== observation.leader) return [];
  const { members } = leader.report.status;
  const others = observation.nodes.filter(isRunning).filter((node) => node !== leader);
  const nearestMs = Math.min(...others.map((node) => findRoundTripMs(leader, node) ?? Infinity));
  const farMs = Math.max(2 * nearestMs, leader.report.stats.electionTimeoutMs / ROUND_TRIPS_PER_TIMEOUT_MIN);
  const candidates = listPotentialLeaders(observation).flatMap(({ id, supporterIds }) => {
    const node = others.find((each) => each.id === id);
    if (node === undefined || isEventLoopDelayed(node.report) || detectSlowWrites(node.report)) return [];
    const quorum = [leader, ...others].filter(
      (each) => supporterIds.has(each.id ?? '') && isBetter(each, node) && (findRoundTripMs(node, each) ?? 0) < farMs,
    );
    return quorum.includes(node) && isMajority(quorum, members) ? node : [];
  });
  const willing = candidates.filter((node) => !avoidsLeading(node));
  const successors = willing.length > 0 ? willing : candidates;
  if (successors.length === 0) return [];
  const choices = members.filter(({ id, part, isHeard }) => id !== leader.id && part !== 'learner' && isHeard);
  return [
    { action: 'transfer', nodes: [leader], target: successors.length < choices.length ? successors[0] : undefined },
  ];
}

export function avoidsLeading({ report }: NodeWithReport): boolean {
  return report.stats.avoidsLeading === true;
}

/** Load on the CPU and the links follows the leader, so a node may look better only because it does not lead. */
export function mayFareNoBetter(successor: NodeWithReport, { nodes }: Observation): boolean {
  return findHeavyClient(nodes) !== undefined || hasLedRecently(successor);
}

export function hasLedRecently({ id, report: { stats } }: NodeWithReport): boolean {
  const changes = stats.events.filter((event) => event.type === 'leader');
  return changes.some(({ atMs }, i) => changes[i - 1]?.leaderId === id && stats.atMs - atMs < RECENT_LEADER_MS);
}
