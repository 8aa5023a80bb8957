/**
 * The exit codes of `raft simulate` and `raft chaos` for a safety violation, and for a cluster that did not recover.
 */
export const VIOLATION_EXIT_CODE = { safety: 4, liveness: 5 } as const;
