// Tells a planned leadership transfer (dissertation 3.10) from an election that a failure caused.

import type { NodeReport } from '../../client/protocol/schema.ts';
import type { NodeId } from '../../raft/model/brands.ts';
import type { LeaderGap, ServiceEvent, ServiceStats } from '../../raft/stats.ts';
import type { ObservedNode } from './observation.ts';

type RoleChange = Extract<ServiceEvent, { type: 'role' }>;

/** Returns the node that took over, if a leader stepped down during a transfer and then saw its target win. */
export function findTransferTarget(
  { term, previous }: RoleChange,
  { events, transfers }: ServiceStats,
): NodeId | undefined {
  if (previous !== 'leader') return undefined;
  const leaderId = events.filter((each) => each.type === 'leader').find((each) => each.term === term)?.leaderId;
  return transfers.some((each) => each.term === term && each.target === leaderId) ? leaderId : undefined;
}

/** Whether the leader of `term` took over in a planned transfer. */
export function isTransferTerm(term: number, statsByNode: readonly ServiceStats[]): boolean {
  for (const stats of statsByNode) {
    const changes = stats.events.filter((each) => each.type === 'role');
    const wonIndex = changes.findIndex((each) => each.role === 'leader' && each.term === term - 1);
    const stepDown = wonIndex === -1 ? undefined : changes[wonIndex + 1];
    // Only the previous leader knows whether it planned the transfer: it also hands over if its disk stalls.
    if (stepDown !== undefined) return findTransferTarget(stepDown, stats) !== undefined;
  }
  // The previous leader has lost its events in an exit.
  return statsByNode.some((stats) => wasAskedToTakeOver(term, stats));
}

/** A node skips the pre-vote only if a leader asks it to. */
function wasAskedToTakeOver(term: number, { events }: ServiceStats): boolean {
  const changes = events.filter((each) => each.type === 'role');
  return changes.some((each) => each.term === term && each.previous === 'follower' && each.role === 'candidate');
}

/** Whether the old leader was asked to hand over to `winner`, or lost its vote, and `gap` ended before a timeout would. */
export function isHandOver(term: number, gap: LeaderGap, winner: NodeReport, nodes: readonly ObservedNode[]): boolean {
  const { events, electionTimeoutMs } = winner.stats;
  if (gap.lengthMs === null || gap.lengthMs >= electionTimeoutMs) return false;
  const transfers = nodes.flatMap(({ report }) => report?.stats.transfers ?? []);
  if (transfers.some((each) => each.term === term && each.target === winner.status.id)) return true;
  const electionIndex = events.findIndex((each) => each.type === 'leader' && each.term === term);
  const earlier = events.slice(0, Math.max(0, electionIndex));
  const oldLeaderId = earlier.findLast((each) => each.type === 'leader')?.leaderId;
  if (oldLeaderId === undefined) return false;
  // A gap ends with the winner's first commit, which commits this configuration too.
  const members = earlier.findLast((each) => each.type === 'configuration');
  if (members?.oldVoters === null && !members.voters.includes(oldLeaderId)) return true;
  // A sick leader asks a successor too, so the winner's record counts only once the old leader's is lost.
  const oldLeader = nodes.find(({ id }) => id === oldLeaderId);
  return hasExitedSinceLeading(oldLeader, term) && wasAskedToTakeOver(term, winner.stats);
}

/** Whether the leader before `term` is gone, is down or has restarted. One that is only silent may still be running. */
function hasExitedSinceLeading(node: ObservedNode | undefined, term: number): boolean {
  if (!node?.report) return node === undefined || node.state === 'stopped' || node.state === 'starting';
  const { events } = node.report.stats;
  const hasLed = events.some((each) => each.type === 'role' && each.role === 'leader' && each.term < term);
  // A node that has dropped its oldest events may have dropped its election too.
  return events[0]?.type === 'started' && !hasLed;
}
