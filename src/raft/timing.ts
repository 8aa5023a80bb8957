/** The election and heartbeat timing of a server, in milliseconds. */
export interface Timing {
  /** Election timeouts are chosen at random from this range (§5.2). */
  readonly electionTimeoutMsMin: number;
  readonly electionTimeoutMsMax: number;
  readonly heartbeatMs: number;
}

export const DEFAULT_TIMING: Timing = { electionTimeoutMsMin: 250, electionTimeoutMsMax: 500, heartbeatMs: 25 };
