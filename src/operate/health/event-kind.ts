import type { ClusterEvent } from './overview.ts';

/** What recordings store as if it were a fault, after the last one of `raft chaos` or `raft simulate`. */
export const NO_MORE_FAULTS = 'no more faults';

/** The event of `raft cluster heal`. Its type is `other`, because screens label the type `fault` as a fault. */
export const NETWORK_HEALED = 'the network was healed with raft cluster heal';

/** `leaderless`: the node stepped down, or lost contact with its leader. `reconnected` is about the observing host. */
export type EventKind =
  | ('elected' | 'transferred' | 'leaderless')
  | ('started' | 'failed' | 'recovered' | 'stalled' | 'slow-disk' | 'healed')
  | ('configuration' | 'fault' | 'faults-ended' | 'reconnected' | 'other');

/** Tells apart the events that share a `type`. The kind is not stored, so recordings of every release have it. */
export function classifyEvent({ type, node, message, state, term, isTransfer, pausedMs }: ClusterEvent): EventKind {
  switch (type) {
    case 'role':
      if (term !== undefined) return 'elected';
      return isTransfer ? 'transferred' : 'leaderless';
    case 'answers':
      return state === 'running' ? 'recovered' : 'failed';
    case 'slow':
      return pausedMs === undefined ? 'slow-disk' : 'stalled';
    case 'fault':
      return message === NO_MORE_FAULTS ? 'faults-ended' : 'fault';
    case 'other':
      if (message === NETWORK_HEALED) return 'faults-ended';
      return node === '' ? 'reconnected' : 'other';
    default:
      return type;
  }
}

export function isKind(event: ClusterEvent | undefined, ...kinds: readonly EventKind[]): boolean {
  return event !== undefined && kinds.includes(classifyEvent(event));
}

/** Identifies an event. Every node reports an election or a configuration, each at its own time. */
export function getEventKey(event: ClusterEvent): string {
  const { atMs, node, message, state, term, index } = event;
  const kind = classifyEvent(event);
  if (index !== undefined) return `configuration ${index}`;
  if (kind === 'elected') return `elected ${term}`;
  // These events have no data but their description, and several can share a millisecond.
  if (isKind(event, 'fault', 'other', 'configuration')) return `${atMs} ${node} ${kind} ${message}`;
  // A later poll may show that a step-down was a transfer.
  return `${atMs} ${node} ${kind === 'transferred' ? 'leaderless' : kind} ${state}`;
}
