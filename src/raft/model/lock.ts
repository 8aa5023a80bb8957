/** A lock in the key-value store. It exists as long as it has a holder. */
export interface LockState {
  readonly name: string;
  /** The maximum number of simultaneous holders. */
  readonly slots: number;
  readonly holders: readonly LockHolder[];
  /** The number of waiters. */
  readonly waiting: number;
}

/** A lock in the answer to the `locks` query. */
export interface ListedLock extends LockState {
  /** The first waiters in order, if the node names them. `sinceMs` is missing if it restored one from a snapshot. */
  readonly waiters?: readonly (Pick<LockHolder, 'owner' | 'lease'> & { readonly sinceMs?: number | undefined })[];
}

export interface LockHolder {
  /** The name that the holder chose for itself. */
  readonly owner: string;
  /** The id of the lease under which the lock is held. */
  readonly lease: number;
  /** The slot that the holder occupies, from 1 to `slots`. */
  readonly slot: number;
  /** The fencing token: the index of the entry that granted the lock. Each later holder has a higher token. */
  readonly token: number;
  /** When the lock was granted: the time of the granting entry, as Unix time in milliseconds. */
  readonly sinceMs: number;
}

/**
 * Timestamps that distinguish a lease from another with the same id in a cluster that was recreated or rolled back.
 * Both are times of log entries, as Unix time in milliseconds.
 */
export interface LeaseTimes {
  /** When the lease was granted. Undefined if the node restored the lease from a snapshot. */
  readonly beganMs?: number | undefined;
  /** When the lease acquired its lock. Undefined if it holds none. */
  readonly sinceMs?: number | undefined;
}

/** A summary of a cluster's locks, for operators. */
export interface LockSummary {
  readonly count: number;
  /** The first locks in name order, at most `STATS_LOCKS_MAX`. */
  readonly first: readonly LockState[];
}

const LISTED_HOLDERS_MAX = 3;

/**
 * The name prefix of stop reservations. A stop reservation is the exclusive right to stop a node, stored as a lock
 * that is never renewed. Its name contains the node's id and start count (how often it has started), so that any
 * later leader can tell when the node has restarted.
 */
export const RESERVATION_PREFIX = 'raft/stop/';

/** With a lock's name, the key in which `raft lock --at-most-every` records the last run. */
export const LAST_RUN_PREFIX = 'raft/last-run/';

/** The start count recorded for an unresponsive node. No real count reaches it. Stored lock names contain it. */
export const UNKNOWN_START_COUNT = 999_999_999;

/** The node that a stop reservation is for, and how often it had started when it was reserved. */
export interface ReservedNode {
  readonly id: string;
  readonly startCount: number;
}

/** Formats the holders of a lock, as in `held by a, b`. By default, a holder is shown as its owner. */
export function formatLockHolders({ holders }: LockState, formatHolder = ({ owner }: LockHolder) => owner): string {
  const unlistedCount = holders.length - LISTED_HOLDERS_MAX;
  return `held by ${holders.slice(0, LISTED_HOLDERS_MAX).map(formatHolder).join(', ')}${unlistedCount > 0 ? ` and ${unlistedCount} more` : ''}`;
}

export function formatReservationName({ id, startCount }: ReservedNode): string {
  return `${RESERVATION_PREFIX}${id}/${startCount}`;
}

/** Returns undefined if the name belongs to an ordinary lock. */
export function parseReservationName(lockName: string): ReservedNode | undefined {
  const [, id, startCount] = new RegExp(`^${RESERVATION_PREFIX}(\\d+)/(\\d+)$`).exec(lockName) ?? [];
  return id === undefined ? undefined : { id, startCount: Number(startCount) };
}
