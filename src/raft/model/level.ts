/**
 * The highest level that this program knows. The rules of the replicated state have a level: how entries and snapshots are
 * written, and how each entry is applied. A release that changes them has a higher level than the one before. An entry in the
 * log raises the level of a cluster, and holds for all entries after it. docs/UPGRADE.md has the levels of the releases.
 */
export const LEVEL_MAX = 2;

/** From this level on, the key-value store has transactions, leases and locks. */
export const LEASE_LEVEL = 2;
