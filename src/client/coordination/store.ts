import { RaftError, type RaftErrorCode } from '../../lib/errors.ts';
import type { LeaseTimes, LockHolder, LockState } from '../../raft/model/lock.ts';
import type { Clock } from '../../raft/ports.ts';

/** The responses of the key-value store, by operation. */
export interface Answers {
  readonly txn:
    | { readonly applied: true; readonly index: number }
    | { readonly applied: false; readonly failed: readonly number[] };
  readonly get: { readonly found: boolean };
  readonly grant: { readonly lease: number };
  /** Without `lease`, it has not joined the queue. */
  readonly lock: { readonly lease?: number; readonly holder?: LockHolder; readonly taken?: LockState };
  readonly release: { readonly found: boolean };
  /** `times` is in the order of the request. A leader of 0.2.0 does not send it. */
  readonly renew: { readonly ended: readonly number[]; readonly times?: readonly LeaseTimes[] };
  readonly lease: { readonly found: boolean; readonly holder?: LockHolder; readonly beganMs?: number };
  readonly locks: { readonly locks: readonly LockState[]; readonly more: boolean };
}

export interface StoreOptions {
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
  /** The node may delay its response for this long, in milliseconds. */
  readonly delayMs?: number;
}

/** The key-value store of a real or simulated cluster. */
export interface Store {
  readonly clock: Clock;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
  send<Op extends keyof Answers>(op: Op, fields: object, options?: StoreOptions): Promise<Answers[Op]>;
}

const OUTAGES: ReadonlySet<RaftErrorCode> = new Set([
  'no-leader',
  'not-leader',
  'unreachable',
  'too-many',
  'stopping',
  'outcome-unknown',
  'session-expired',
  'lease-lost',
]);

/** Whether another attempt can succeed without anybody's help. */
export function isOutage(error: unknown): error is RaftError {
  return error instanceof RaftError && OUTAGES.has(error.code);
}

/** The pause before another attempt, in milliseconds. */
export const RETRY_MS = 200;
