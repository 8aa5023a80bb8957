import { RaftError, type RaftErrorCode } from '../../lib/errors.ts';
import type { LeaseTimes, LockHolder, LockState } from '../../raft/model/lock.ts';
import type { Clock } from '../../raft/ports.ts';

/** The JSON responses of the key-value store, by operation. */
export interface KvResponses {
  // `failed` holds the positions of the conditions that were not met.
  readonly txn:
    | { readonly applied: true; readonly index: number }
    | { readonly applied: false; readonly failed: readonly number[] };
  readonly get: { readonly found: boolean };
  readonly grant: { readonly lease: number };
  /**
   * `lease` is the id of the lease granted to this request; it is absent if the lock is held and the request does not
   * wait. `holder` is set if the lock was acquired. `taken` is the lock's state if others hold it.
   */
  readonly lock: { readonly lease?: number; readonly holder?: LockHolder; readonly taken?: LockState };
  readonly release: { readonly found: boolean };
  /** `ended` lists the leases that no longer exist. `times` is in request order; release 0.2.0 does not send it. */
  readonly renew: { readonly ended: readonly number[]; readonly times?: readonly LeaseTimes[] };
  // `beganMs` is when the lease was granted.
  readonly lease: { readonly found: boolean; readonly holder?: LockHolder; readonly beganMs?: number };
  readonly locks: { readonly locks: readonly LockState[]; readonly more: boolean };
}

export interface KvCallOptions {
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
  /** For long polls: how long the node may delay its response, in milliseconds. */
  readonly delayMs?: number;
}

/** Access to the key-value store of a real or simulated cluster. */
export interface KvConnection {
  readonly clock: Clock;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
  send<Op extends keyof KvResponses>(op: Op, fields: object, options?: KvCallOptions): Promise<KvResponses[Op]>;
}

const OUTAGE_CODES: ReadonlySet<RaftErrorCode> = new Set([
  'no-leader',
  'not-leader',
  'unreachable',
  'too-many',
  'stopping',
  'outcome-unknown',
  'session-expired',
  'lease-lost',
]);

/** Whether `error` is transient, so that a retry can succeed without an operator's help. */
export function isOutage(error: unknown): error is RaftError {
  return error instanceof RaftError && OUTAGE_CODES.has(error.code);
}

export const OUTAGE_RETRY_MS = 200;
