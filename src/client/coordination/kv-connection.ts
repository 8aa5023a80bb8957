import { isError, RaftError, type RaftErrorCode, toRaftError } from '../../lib/errors.ts';
import type { KvRequest, KvResponse } from '../../machines/kv/protocol.ts';
import type { Clock } from '../../raft/ports.ts';
import type { RequestCallOptions } from '../client-types.ts';

export interface KvCallOptions extends RequestCallOptions {
  /** Marks a request that the library has encoded, as part of another call. Nobody reuses its bytes. */
  readonly isInternal?: boolean;
  /** For long polls: how long the node may delay its response, in milliseconds. */
  readonly delayMs?: number;
  /** Whether the request creates a lease. If so, and the cluster's machine has no name, the client probes for `kv`. */
  readonly startsLease?: boolean;
  /** Whether the query keeps a lease alive, and so must not wait behind the client's other calls. */
  readonly keepsLease?: boolean;
  /** Makes a query wait for a late response, instead of being sent again after a silence. */
  readonly isPatient?: boolean;
  /** Cancels a command only while it cannot take effect. For one whose response must not be dropped. */
  readonly signalUntilSent?: AbortSignal;
}

export interface LeaseClock extends Clock {
  /** Reads a clock that counts time asleep and never steps, in milliseconds. Without it, `wallMs` is used. */
  readonly bootMs?: (() => number) | undefined;
  /** Reads the time since boot, on runtimes that give only whole seconds. It reveals a sleep that `wallMs` misses. */
  readonly bootSeconds?: (() => number) | undefined;
}

/** Sees each write and plain read of the program, so that a node can wait for them before it stops. */
export type TrackCall = <Result>(call: Promise<Result>) => Promise<Result>;

/** Access to the key-value store of a real or simulated cluster. */
export interface KvConnection {
  readonly clock: LeaseClock;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
  readonly track: TrackCall;
  send<Op extends KvRequest['op']>(op: Op, fields: object, options?: KvCallOptions): Promise<KvResponse<Op>>;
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
export function isTransientClusterError(error: unknown): error is RaftError {
  return error instanceof RaftError && OUTAGE_CODES.has(error.code);
}

export const OUTAGE_RETRY_MS = 200;

/** An aborted call rejects with the signal's reason, with Node's `AbortError`, or with the client's `stopping`. */
export function isCausedByAbort(error: unknown, signal: AbortSignal): boolean {
  const isAbortError = isError(error) && error.name === 'AbortError';
  return signal.aborted && (error === signal.reason || isAbortError || toRaftError(error).code === 'stopping');
}
