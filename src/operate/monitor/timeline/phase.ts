import { getNodeLabel } from '../../health/describe-overview.ts';
import { isKind } from '../../health/event-kind.ts';
import type { TimeSpan } from '../../health/leaderships.ts';
import type { ClusterEvent, ClusterOverview, NodeOverview } from '../../health/overview.ts';

/**
 * A node's state as seen from outside. `no-contact`: the node is running, but is neither the cluster's leader nor
 * following it. `silent`: the node does not respond, but may be running.
 */
export type Phase = 'leader' | 'follower' | 'no-contact' | 'starting' | 'down' | 'paused' | 'silent';

/** An interval during which a node stayed in one phase. */
export interface PhasePeriod extends TimeSpan {
  readonly phase: Phase;
  readonly term: number | null;
}

/** A follower counts as `no-contact` if the leader has not heard from it for this long, which is many heartbeats. */
export const CONTACT_TIMEOUT_MS = 2_000;

export function classifyPhase(node: NodeOverview, { leader, nodes }: Pick<ClusterOverview, 'leader' | 'nodes'>): Phase {
  switch (node.state) {
    case 'stopped':
      return 'down';
    case 'paused':
    case 'starting':
    case 'silent':
      return node.state;
    case 'unreachable':
      return 'silent';
    case 'running':
      if (leader === null) return 'no-contact';
      if (node.id === leader) return 'leader';
      return isFollowing(node, nodes.find(({ id }) => id === leader)?.term ?? 0) ? 'follower' : 'no-contact';
  }
}

/** An isolated leader that has stepped down is a follower in its old term. */
function isFollowing({ role, term, lastContactMs }: NodeOverview, leaderTerm: number): boolean {
  return role === 'follower' && (term ?? leaderTerm) >= leaderTerm && (lastContactMs ?? 0) < CONTACT_TIMEOUT_MS;
}

export function isResponsivePhase(phase: Phase): boolean {
  return phase === 'leader' || phase === 'follower' || phase === 'no-contact';
}

/** Returns the Unix time at which a node entered its current phase, or null if the reports do not show it. */
export function findNodeStateSinceMs(node: NodeOverview, overview: ClusterOverview): number | null {
  const { atMs, leaderForMs } = overview;
  const phase = classifyPhase(node, overview);
  const lastHeardAtMs = findLeaderContactAtMs(node, overview);
  // Assume that an unresponsive node exited, or was partitioned, right after it was last heard from.
  if (!isResponsivePhase(phase)) return maxOrNull(lastHeardAtMs, node.answeredAtMs ?? node.lastHeardAtMs ?? null);
  const leaderElectedAtMs = leaderForMs === null ? null : atMs - leaderForMs;
  if (phase === 'leader') return leaderElectedAtMs;
  const lastPhaseEvent = overview.events.find((event) => event.node === getNodeLabel(node) && isPhaseChange(event));
  const hasLostContact = lastPhaseEvent !== undefined && isKind(lastPhaseEvent, 'leaderless', 'transferred');
  if (phase === 'no-contact') return hasLostContact ? lastPhaseEvent.atMs : lastHeardAtMs;
  if (lastPhaseEvent === undefined) return leaderElectedAtMs;
  if (lastPhaseEvent.type !== 'role') return lastPhaseEvent.atMs;
  // The node lost contact or stepped down, so it has followed since the next election. Events are newest first.
  return (
    overview.events.findLast((event) => isKind(event, 'elected') && event.atMs > lastPhaseEvent.atMs)?.atMs ?? null
  );
}

/** Counts back from the leader's answer, because a poll that waits for a paused node ends much later. */
export function findLeaderContactAtMs({ lastContactMs }: NodeOverview, overview: ClusterOverview): number | null {
  if (lastContactMs === null) return null;
  const leader = overview.nodes.find(({ id, reachable }) => id === overview.leader && reachable);
  return (leader?.answeredAtMs ?? overview.atMs) - lastContactMs;
}

function isPhaseChange(event: ClusterEvent): boolean {
  return isKind(event, 'started', 'elected', 'transferred', 'leaderless', 'stalled');
}

/** Returns the greater of the values that are known. */
export function maxOrNull(a: number | null, b: number | null): number | null {
  return a === null || b === null ? (a ?? b) : Math.max(a, b);
}
