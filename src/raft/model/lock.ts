/** A lock of the key-value store. It exists as long as somebody holds it. */
export interface LockState {
  readonly name: string;
  /** How many may hold it at once. */
  readonly slots: number;
  readonly holders: readonly LockHolder[];
  /** How many wait for it. */
  readonly waiting: number;
}

export interface LockHolder {
  /** As the holder has named itself. */
  readonly owner: string;
  /** The id of the lease with which it holds the lock. */
  readonly lease: number;
  /** From 1 to the number of slots. */
  readonly slot: number;
  /** The fencing token: the index of the entry that gave it the lock. Each later holder has a higher one. */
  readonly token: number;
  /** The time of that entry, in milliseconds since 1970. */
  readonly sinceMs: number;
}

/**
 * What tells a lease from another one with the same id, in a cluster that was set up again or rolled back. Both are times of
 * entries, in milliseconds since 1970.
 */
export interface LeaseTimes {
  /** When it began. Undefined if the node has the lease from a snapshot, or runs 0.2.0. */
  readonly beganMs?: number | undefined;
  /** When it got its lock. Undefined if it holds none. */
  readonly sinceMs?: number | undefined;
}

/** The locks of a cluster, for its operator. */
export interface LockSummary {
  readonly count: number;
  /** The first ones by name, at most `STATS_LOCKS_MAX`. */
  readonly first: readonly LockState[];
}

/** Of more holders, the rest is only counted. */
const NAMED_HOLDERS_MAX = 3;

/** `held by a, b`. `describe` can add to the name of each holder. */
export function heldWords({ holders }: LockState, describe = ({ owner }: LockHolder) => owner): string {
  const more = holders.length - NAMED_HOLDERS_MAX;
  return `held by ${holders.slice(0, NAMED_HOLDERS_MAX).map(describe).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}
