/**
 * The name prefix of stop reservations. A stop reservation is the right to stop a node, stored as a lock that is
 * never renewed. Its name contains the node's id and start count, so that any later leader can tell when the node has
 * restarted.
 */
export const RESERVATION_PREFIX = 'raft/stop/';

/**
 * The start count recorded for a node that did not respond to the leader. No real count exceeds it, so leaders
 * running 0.2.0 never release the reservation early.
 */
export const UNKNOWN_START_COUNT = 999_999_999;

export interface ReservedNode {
  readonly id: string;
  readonly startCount: number;
}

export function formatReservationName({ id, startCount }: ReservedNode): string {
  return `${RESERVATION_PREFIX}${id}/${startCount}`;
}

/** Parses the name of a lock as a stop reservation; undefined if it is an ordinary lock. */
export function parseReservationName(lockName: string): ReservedNode | undefined {
  const [, id, startCount] = new RegExp(`^${RESERVATION_PREFIX}(\\d+)/(\\d+)$`).exec(lockName) ?? [];
  return id === undefined ? undefined : { id, startCount: Number(startCount) };
}
