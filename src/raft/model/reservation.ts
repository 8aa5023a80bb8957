/**
 * The right to stop a node is a lock of the key-value store that nobody renews. Its name has the id of the node, and how often
 * the node had started by then. So every later leader can tell when it is back.
 */
export const RESERVATION_PREFIX = 'raft/stop/';

/** The start count of a node that did not answer the leader. No real count exceeds it, so leaders of 0.2.0 never end it early. */
export const UNKNOWN_START_COUNT = 999_999_999;

export interface ReservedNode {
  readonly id: string;
  readonly startCount: number;
}

export function reservationName({ id, startCount }: ReservedNode): string {
  return `${RESERVATION_PREFIX}${id}/${startCount}`;
}

/** Undefined for another lock. */
export function reservedBy(lock: string): ReservedNode | undefined {
  const [, id, startCount] = new RegExp(`^${RESERVATION_PREFIX}(\\d+)/(\\d+)$`).exec(lock) ?? [];
  return id === undefined ? undefined : { id, startCount: Number(startCount) };
}
