import { getNodeLabel } from '../../health/describe-overview.ts';
import type { ClusterOverview, NodeOverview } from '../../health/overview.ts';

/**
 * What a node does, as far as it can be seen. `no-contact`: it runs, but neither follows the leader nor is the one that the
 * others follow. `silent`: it does not answer, and may run.
 */
export type Phase = 'leader' | 'follower' | 'no-contact' | 'starting' | 'down' | 'paused' | 'silent';

/** A time during which a node did the same, in milliseconds since 1970. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
  readonly phase: Phase;
  readonly term: number | null;
}

/** A leader hears from each follower several times in this time. */
const CONTACT_MS = 2_000;

export function phaseOf(node: NodeOverview, { leader }: Pick<ClusterOverview, 'leader'>): Phase {
  switch (node.state) {
    case 'stopped':
      return 'down';
    case 'paused':
    case 'starting':
    case 'silent':
      return node.state;
    case 'unreachable':
    case 'incompatible':
      return 'silent';
    case 'running':
      if (leader === null) return 'no-contact';
      return node.id === leader ? 'leader' : follows(node) ? 'follower' : 'no-contact';
  }
}

function follows({ role, lastContactMs }: NodeOverview): boolean {
  return role === 'follower' && (lastContactMs ?? 0) < CONTACT_MS;
}

/** Whether a node answers in this phase. */
export function isAnswering(phase: Phase): boolean {
  return phase === 'leader' || phase === 'follower' || phase === 'no-contact';
}

/** Since when a node has been in its phase, in milliseconds since 1970, as far as the nodes tell; null if they do not. */
export function phaseSince(node: NodeOverview, overview: ClusterOverview): number | null {
  const { atMs, leaderForMs } = overview;
  const phase = phaseOf(node, overview);
  const heardMs = node.lastContactMs === null ? null : atMs - node.lastContactMs;
  // A node that does not answer has ended, or was cut off, right after its last sign of life.
  if (!isAnswering(phase)) return latest(heardMs, node.answeredAtMs);
  const ledSinceMs = leaderForMs === null ? null : atMs - leaderForMs;
  if (phase === 'leader') return ledSinceMs;
  const last = overview.events.find((event) => event.node === getNodeLabel(node) && isBreak(event));
  const hasLostContact = last?.type === 'role' && last.term === undefined;
  if (phase === 'no-contact') return hasLostContact ? last.atMs : heardMs;
  if (last === undefined) return ledSinceMs;
  if (last.type !== 'role') return last.atMs;
  // It follows the next leader. If that is the same as before, no event tells since when.
  return (
    overview.events.findLast(({ term, atMs: fromMs }) => term !== undefined && fromMs > last.atMs)?.atMs ??
    null
  );
}

function isBreak({ type, pausedMs }: ClusterOverview['events'][number]): boolean {
  return type === 'started' || type === 'role' || pausedMs !== undefined;
}

function latest(a: number | null, b: number | null): number | null {
  return a === null || b === null ? (a ?? b) : Math.max(a, b);
}
