/**
 * The JSON protocol of the key-value store: its commands, queries and responses. Commands are persisted in the log,
 * and responses in the sessions of a snapshot, so both formats must stay compatible.
 */

import { encodeUtf8 } from '../../lib/bytes.ts';
import type { LeaseTimes, ListedLock, LockHolder, LockState } from '../../raft/model/lock.ts';
import type { Condition, Increment, Touch, Transaction, Write } from '../../raft/model/transaction.ts';

export type KvCommand =
  | { readonly op: 'put'; readonly key: string; readonly value: string }
  | { readonly op: 'get'; readonly key: string }
  | { readonly op: 'delete'; readonly key: string }
  /** Writes `value` if the current value is `expect`, or, if `expect` is null, if the key does not exist. */
  | { readonly op: 'cas'; readonly key: string; readonly expect: string | null; readonly value: string }
  /**
   * Replaces an item if it was last written at `index`; a null `index` matches any existing item. A null `value`
   * deletes the item. Requires cluster feature level 1: see `getRequiredLevel`.
   */
  | { readonly op: 'replace'; readonly key: string; readonly index: number | null; readonly value: string | null }
  | ListRequest
  /** With `withDeadline`, a cluster whose response would lack `expiresAtMs` refuses the command. */
  | (Increment & TtlStart & { readonly withDeadline?: boolean | undefined })
  | (Touch & TtlStart)
  | Extract<Write, { op: 'deletePrefix' }>
  /** Deletes those of the keys that have a deadline from the entry `through` or an earlier one. The leader sends it. */
  | { readonly op: 'expireKeys'; readonly keys: readonly string[]; readonly through: number }
  | TxnCommand
  | LeaseCommand;

/** Lists keys that begin with `prefix`. For the next page, `after` is the last key of the previous one. */
export interface ListRequest {
  readonly op: 'list';
  readonly prefix: string;
  readonly limit: number;
  readonly after: string | null;
  /** Only in a query: the `index` of the previous page. The response then also corrects the keys up to `after`. */
  readonly since?: number | undefined;
}

export interface TtlStart {
  /** The Unix time in milliseconds from which the command's TTLs count. The leader adds it from `DEADLINE_LEVEL`. */
  readonly startMs?: number | undefined;
}

/** A request that can create or use leases. */
export interface LeaseUse {
  /**
   * The name of a caller with a scoped credential, which the receiving node adds. A new lease then belongs to that name,
   * and no other lease exists for the request. Requires `SCOPE_LEVEL`.
   */
  readonly scopedCaller?: string;
}

export interface TxnCommand extends Transaction, LeaseUse, TtlStart {
  readonly op: 'txn';
  readonly conditions: readonly Condition[];
}

/** A command that creates or removes a lease. A lease's id is the index of the entry that created it. */
export type LeaseCommand = LeaseUse &
  (
    | { readonly op: 'grant'; readonly ttlMs: number }
    | LockCommand
    /**
     * Removes a lease. A client sends `release`; the leader sends `expire`. The optional `lock` names the lease's lock
     * for people who read the log. If `lock` is given and is not the lease's lock, the command does nothing.
     */
    | { readonly op: 'release' | 'expire'; readonly lease: number; readonly lock?: string | undefined }
  );

/**
 * Creates a lease that acquires a lock. `slots` is how many leases can hold the lock at once. If all slots are taken,
 * the lease joins the lock's queue if `wait` is true; otherwise no lease is created.
 */
export interface LockCommand extends LeaseUse {
  readonly op: 'lock';
  readonly lock: string;
  readonly owner: string;
  readonly ttlMs: number;
  readonly slots: number;
  readonly wait: boolean;
}

export type LeaseQuery = LeaseUse &
  /** Reports which of the leases no longer exist. The leader resets the TTL of the others: see `LeaseExpiry`. */
  (
    | { readonly op: 'renew'; readonly leases: readonly number[] }
    /** Reports whether a lease holds its lock. While the lease is queued, the response waits up to `waitMs`. */
    | { readonly op: 'lease'; readonly lease: number; readonly waitMs: number }
    /** Lists the locks whose names begin with `prefix`. `after` is the last name of the previous page. */
    | { readonly op: 'locks'; readonly prefix: string; readonly after: string }
  );

/** One step of summing the keys under `prefix`. `after` is the `next` of the previous step. */
export interface UsageRequest {
  readonly op: 'usage';
  readonly prefix: string;
  readonly after: string;
  /** Smaller rows only count toward the total, except the first and the last, which other steps may continue. */
  readonly minBytes: number;
}

export interface UsageSum {
  readonly keys: number;
  /** The estimated memory, which counts toward the state limit. */
  readonly bytes: number;
  /** How many of the keys have a deadline or a lease. */
  readonly expiring: number;
}

export interface UsageRow extends UsageSum {
  /** The whole prefix with its separator, or the whole key. */
  readonly name: string;
  readonly isKey: boolean;
  /** The deadline of a key. */
  readonly expiresAtMs?: number;
}

/** A request that never enters the log. */
export type OnlyQuery = LeaseQuery | UsageRequest;

/** A command or query before parsing, when a `lock` command may still omit `slots` (default: 1). */
export type KvRequest = KvCommand | OnlyQuery | Omit<LockCommand, 'slots'>;

/** Encodes a request with its fields in the given order. Fields that are undefined are left out. */
export function encodeKvRequest(request: KvRequest): Uint8Array {
  return encodeUtf8(JSON.stringify(request));
}

/** The store's response to an operation that it has accepted. */
export type KvResponse<Op extends KvRequest['op'] = KvRequest['op']> = { readonly ok: true } & ResponseFields[Op];

interface ResponseFields {
  readonly put: { readonly index: number };
  readonly get: { readonly found: false } | ({ readonly found: true } & Omit<KvListItem, 'key'>);
  readonly delete: { readonly found: boolean };
  /** After a mismatch, `value` is the current one, if the key exists. */
  readonly cas:
    | { readonly swapped: true; readonly index: number }
    | { readonly swapped: false; readonly found: boolean; readonly value?: string };
  /** After a mismatch, `value` and `index` are those of the current item, if the key exists. */
  readonly replace:
    | { readonly replaced: true; readonly index: number }
    | { readonly replaced: false; readonly found: boolean; readonly value?: string; readonly index?: number };
  /**
   * Only a query gets `index`, that of the state which it has read. `changed` has the last change of each earlier key
   * after `since`, and is null if this node does not know them. With `since`, `remaining` counts the keys that
   * follow `items`.
   */
  readonly list: {
    readonly items: readonly KvListItem[];
    readonly more: boolean;
    readonly index?: number;
    readonly changed?: readonly KvListChange[] | null;
    readonly remaining?: number | undefined;
  };
  /** `count` and `expiresAtMs` describe the key after the command, also if a bound has refused it. */
  readonly increment: { readonly count: number; readonly expiresAtMs?: number | undefined } & (
    | { readonly incremented: true; readonly index: number }
    | { readonly incremented: false }
  );
  /** A key of a lease is found, but has no `expiresAtMs`. */
  readonly touch: { readonly found: boolean; readonly expiresAtMs?: number | undefined };
  readonly deletePrefix: { readonly deleted: number; readonly index: number };
  readonly expireKeys: { readonly deleted: number };
  /**
   * `failed` contains the positions of the conditions that do not hold, and `failedChanges` those of changes. `results`
   * is present if a change has one: the value of an increment, or the number of keys that a `deletePrefix` or `touch` found.
   */
  readonly txn:
    | { readonly applied: true; readonly index: number; readonly results?: readonly (number | null)[] }
    | { readonly applied: false; readonly failed: readonly number[]; readonly failedChanges?: readonly number[] };
  readonly grant: { readonly lease: number };
  /** `holder` is set if the lock was acquired. Otherwise `taken` shows the holders, and `lease` is set if queued. */
  readonly lock: { readonly lease?: number; readonly holder?: LockHolder | undefined; readonly taken?: LockState };
  readonly release: { readonly found: boolean };
  readonly expire: { readonly found: boolean };
  /** `ended` lists the leases that no longer exist. `times` is in request order. */
  readonly renew: { readonly ended: readonly number[]; readonly times: readonly LeaseTimes[] };
  readonly lease: {
    readonly found: boolean;
    readonly holder?: LockHolder | undefined;
    // When the lease was created, if known.
    readonly beganMs?: number | undefined;
  };
  readonly locks: { readonly locks: readonly ListedLock[]; readonly more: boolean };
  /** The rows are in key order. `next` is the last key of this step, if more keys follow. */
  readonly usage: {
    readonly rows: readonly UsageRow[];
    readonly total: UsageSum & { readonly rows: number };
    readonly next?: string;
  };
}

export interface KvListItem {
  readonly key: string;
  readonly value: string;
  /** The index of the entry that wrote the value. */
  readonly index: number;
  /** The id of the lease to which the key is attached. */
  readonly lease?: number | undefined;
  /** The key's deadline, as Unix time in milliseconds. */
  readonly expiresAtMs?: number | undefined;
  /** The TTL that the key was given, not the time that remains. */
  readonly ttlMs?: number | undefined;
}

/** A null `value` means that the key was deleted. */
export type KvListChange = KvListItem | { readonly key: string; readonly value: null };

/** The store's response to a command that it rejects. Such a command changes nothing. */
export interface KvErrorResponse {
  readonly ok: false;
  readonly error: KvProblem;
}

/** `lease-full`: the lease would have too many keys. `other-slots`: the lock is held with another number of slots. */
export interface KvProblem {
  readonly code:
    | 'bad-command'
    | 'bad-key'
    | 'no-lease'
    | 'lease-full'
    | 'other-slots'
    | 'not-integer'
    | 'overflow'
    | 'too-many-keys';
  readonly message: string;
}
