// The cluster's feature level is the version of the rules for the replicated state: how entries and snapshots are
// encoded, and how each entry is applied. A release that changes these rules supports a higher level. A log entry
// raises the level of a cluster for all later entries.

/** The highest feature level that this version supports. CHANGELOG.md lists the level of each release. */
export const LEVEL_MAX = 7;

/** The lowest feature level at which the key-value store supports `replace`. */
export const REPLACE_LEVEL = 1;

/** The lowest feature level at which the key-value store supports transactions, leases and locks. */
export const LEASE_LEVEL = 2;

/** The lowest feature level at which a defined machine can change its version, or have its `now` set back. */
export const MACHINE_VERSION_LEVEL = 3;

/** The lowest feature level at which a lease can belong to a caller, and every member enforces scoped credentials. */
export const SCOPE_LEVEL = 4;

/**
 * The lowest feature level at which a key's TTL is a deadline, the key-value store supports `increment` and
 * `deletePrefix`, and a change of members records its time and caller.
 */
export const DEADLINE_LEVEL = 5;

/**
 * The lowest feature level at which the key-value store supports `touch`, `min`, the query `usage` and a TTL under a
 * second, and at which an increment gives its TTL to a permanent counter.
 */
export const TOUCH_LEVEL = 6;

/** The lowest feature level at which a permanent counter ignores the TTL of the transaction around its increment. */
export const COUNTER_TTL_LEVEL = 7;
