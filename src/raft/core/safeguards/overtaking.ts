// Requests without entries travel on a connection of their own, so they can arrive before the entries that were sent
// first. These rules keep the leader from taking that for a loss, and from sending the entries twice.

import type { Conflict } from '../messages.ts';
import type { InFlightRequest, PeerView } from '../progress.ts';
import type { CoreView } from '../state.ts';

/**
 * Whether an empty append that leaves at `atMs` may arrive before the entry at `index`, which travels on another
 * connection. An entry that is still missing after a head start of one heartbeat interval counts as lost.
 */
export function mayOvertakeEntry(state: CoreView, { flights }: PeerView, index: number, atMs: number): boolean {
  return [...flights.values()].some(
    ({ prevLogIndex, lastIndex, sentAtMs }) =>
      prevLogIndex < index && index <= lastIndex && atMs < sentAtMs + state.options.heartbeatMs,
  );
}

/** Whether the peer rejected an empty append only because the entries before it are still on their way. */
export function hasOvertakenEntries(
  state: CoreView,
  progress: PeerView,
  { prevLogIndex, lastIndex, sentAtMs }: InFlightRequest,
  conflict: Conflict | undefined,
): boolean {
  const isLogTooShort = conflict !== undefined && conflict.term === undefined;
  if (!isLogTooShort || lastIndex > prevLogIndex) return false;
  return mayOvertakeEntry(state, progress, Math.max(conflict.index, progress.matchIndex + 1), sentAtMs);
}

/** An empty append waits for the same write as the entries before it, and its response may arrive first. */
export function findOvertakenWrite({ flights }: PeerView, { lastIndex }: InFlightRequest): InFlightRequest | undefined {
  return [...flights.values()].find((each) => each.bytes > 0 && each.lastIndex === lastIndex);
}
