import { PEER_TIMEOUT_MS, READY_TIMEOUT_MS, REQUEST_TIMEOUT_MS } from '../../lib/limits.ts';

/** The election and heartbeat timing of a server, in milliseconds. */
export interface Timing {
  /** Election timeouts are chosen at random from this range (§5.2). */
  readonly electionTimeoutMsMin: number;
  readonly electionTimeoutMsMax: number;
  readonly heartbeatMs: number;
}

export const DEFAULT_TIMING: Timing = { electionTimeoutMsMin: 250, electionTimeoutMsMax: 500, heartbeatMs: 25 };

/** The timeouts that grow with the election timeout, because fixed ones would cap it. In milliseconds. */
export interface Timeouts {
  /** A disk operation that takes longer is hung. One write can need several syncs, and queue behind another. */
  readonly diskMs: number;
  /** How long a peer may take for what needs no disk: to accept a connection, or to answer a greeting. */
  readonly peerSilenceMs: number;
  /** How long a peer may take for a response that waits for its disk. */
  readonly peerResponseMs: number;
  /** The default for a client's request. */
  readonly requestMs: number;
  /** How long a readiness probe waits for the node to catch up. */
  readonly readyMs: number;
}

export function deriveTimeouts({ electionTimeoutMsMin, electionTimeoutMsMax }: Timing): Timeouts {
  const diskMs = 10 * electionTimeoutMsMax;
  return {
    diskMs,
    peerSilenceMs: Math.max(PEER_TIMEOUT_MS, electionTimeoutMsMax),
    peerResponseMs: Math.max(PEER_TIMEOUT_MS, diskMs),
    requestMs: Math.max(REQUEST_TIMEOUT_MS, 5 * electionTimeoutMsMax),
    readyMs: Math.max(READY_TIMEOUT_MS, electionTimeoutMsMin),
  };
}
