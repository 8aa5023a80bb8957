import { assertNever } from '../../lib/assert.ts';
import { encodeUtf8, estimateTextBytes } from '../../lib/bytes.ts';
import { hashText } from '../../lib/hash.ts';
import { LIST_BYTES_MAX, LIST_LOCKS_MAX } from '../../lib/limits.ts';
import { SortedKeys } from '../../lib/sorted-keys.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import type { LogIndex } from '../../raft/model/brands.ts';
import type { Condition } from '../../raft/model/transaction.ts';
import type { ChangeHistory, StateMachine } from '../../raft/state-machine.ts';
import { toRejectionResponse } from './command-fields.ts';
import { parseKvCommandAtLevel } from './format-1-command.ts';
import { getRequiredLevel, parseKvCommand, startsLikePut } from './kv-command.ts';
import { KvHistory } from './kv-history.ts';
import { correctKvCommand, parseKvQuery } from './kv-input.ts';
import { decodeKvSnapshot, encodeKvSnapshot, type KvItem, STORE_SNAPSHOTS } from './kv-snapshot.ts';
import { type AppliedEntry, findLease, LeaseTable } from './lease-table.ts';
import { isRead, type KvQuery } from './operations.ts';
import type {
  KvCommand,
  KvErrorResponse,
  KvListItem,
  KvResponse,
  LeaseCommand,
  LeaseQuery,
  LockCommand,
  TxnCommand,
} from './protocol.ts';

/** The keys of the methods for `StoreAdapter`. They are optional symbols, and so no part of the public type. */
export const TAKE_SHORT_CALL = Symbol('take short call');
export const ESTIMATE_RESPONSE = Symbol('estimate response');

/** The estimated memory of an item, excluding its key and value, as measured with a million items. */
const ITEM_OVERHEAD_BYTES = 146;

export function estimateItemBytes(key: string, value: string): number {
  return ITEM_OVERHEAD_BYTES + estimateTextBytes(key) + estimateTextBytes(value);
}

/**
 * An item that stores its size and hash. Recomputing them when the item is replaced would be slow, because its strings
 * have left the CPU cache by then. The two fields are private, because watches receive this object as their event.
 */
class StoredItem implements KvItem {
  readonly index: LogIndex;
  readonly type = 'put';
  readonly key: string;
  readonly value: string;
  readonly #bytes: number;
  /** Stored as a signed 32-bit integer, which takes less memory. */
  readonly #hash: number;

  constructor(index: LogIndex, key: string, value: string) {
    this.index = index;
    this.key = key;
    this.value = value;
    this.#bytes = estimateItemBytes(key, value);
    this.#hash = hashText(hashText(index, key), value) | 0;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get hash(): number {
    return this.#hash;
  }
}

/**
 * The default state machine: a key-value store. Keys and values are strings, and each item records the index of the
 * command that wrote it. Responses are JSON with `"ok":true`. An invalid command changes nothing and gets
 * `{"ok":false,"error":{"code","message"}}`.
 *
 * @example
 * ```ts
 * const store = new KvMachine();
 * const server = createServer({ id: '1', dataDir: './data/server1', apply: store });
 * ```
 */
export class KvMachine implements StateMachine {
  #items = new Map<string, StoredItem>();
  #sortedKeys = new SortedKeys();
  #leaseTable = new LeaseTable();
  #itemBytes = 0;
  /** The sum of the hashes of all items, so that their order does not matter. */
  #itemsHash = 0;
  readonly #history: KvHistory;
  #hasLackedArguments = false;

  /** Pass a `history` to change its limits. */
  constructor(history = new KvHistory()) {
    this.#history = history;
  }

  /** The items by key, in no particular order. */
  get items(): ReadonlyMap<string, KvItem> {
    return this.#items;
  }

  get leaseTable(): LeaseTable {
    return this.#leaseTable;
  }

  get stateBytes(): number {
    return this.#itemBytes + this.#leaseTable.bytes;
  }

  hash(): number {
    return (this.#itemsHash + this.#leaseTable.hash) >>> 0;
  }

  get changes(): ChangeHistory {
    return this.#history;
  }

  /** Whether `apply` has been called without its level and time since the last call of this method. */
  [TAKE_SHORT_CALL]?(): boolean {
    const hasLacked = this.#hasLackedArguments;
    this.#hasLackedArguments = false;
    return hasLacked;
  }

  /** A conditional write that fails returns the current value, and a read can be sent as a command. */
  [ESTIMATE_RESPONSE]?(bytes: Uint8Array): number {
    const parsed = startsLikePut(bytes) ? undefined : parseKvCommand(bytes);
    if (!parsed?.ok) return 0;
    const { command } = parsed;
    switch (command.op) {
      case 'list':
        return Math.min(LIST_BYTES_MAX, this.#itemBytes);
      case 'get':
      case 'cas':
      case 'replace':
        return this.#items.get(command.key)?.bytes ?? 0;
      case 'put':
      case 'delete':
      case 'txn':
      case 'grant':
      case 'lock':
      case 'release':
      case 'expire':
        return 0;
      default:
        return assertNever(command, 'command');
    }
  }

  /** Normalizes a command before it is logged. If it was a line of text (`isLine`), a trailing CR is dropped. */
  correctCommand(command: Uint8Array, isLine: boolean): Uint8Array {
    return correctKvCommand(command, isLine);
  }

  /** Applies a command by the rules of the cluster's feature `level`. `timeMs` is the timestamp of its entry. */
  apply(index: LogIndex, command: Uint8Array, level = 0, timeMs?: number): Uint8Array {
    if (timeMs === undefined) this.#hasLackedArguments = true;
    const parsed = parseKvCommandAtLevel(command, level);
    if (!parsed.ok) return encodeJson(toRejectionResponse(parsed.problem));
    if (parsed.command.op !== 'put') return encodeJson(this.#execute(index, parsed.command, timeMs ?? 0));
    this.#write(parsed.command.key, parsed.command.value, index);
    return encodePutResponse(index);
  }

  query(query: Uint8Array): Uint8Array {
    const parsed = parseKvQuery(query);
    return encodeJson(isRead(parsed) ? this.#read(parsed) : runLeaseQuery(this.#leaseTable, parsed));
  }

  neededLevel(command: Uint8Array): number {
    return getRequiredLevel(command);
  }

  canGrow(command: Uint8Array): boolean {
    const parsed = parseKvCommand(command);
    return parsed.ok && mayGrowState(parsed.command);
  }

  /**
   * Takes a snapshot. Items are immutable, so only the list of items is copied up front (30 ms for a million items).
   * The order of the items in the snapshot depends only on the commands applied, even after a restore.
   */
  snapshot(): Iterable<Uint8Array> {
    const chunks = encodeKvSnapshot([...this.#items.values()], this.#leaseTable.saveLazily());
    STORE_SNAPSHOTS.add(chunks);
    return chunks;
  }

  /** Throws a `RaftError` (`damaged`) if the snapshot is invalid. The state is then unchanged. */
  restore(snapshot: Uint8Array, index: LogIndex): void {
    const items = new Map<string, StoredItem>();
    const sortedKeys = new SortedKeys();
    let itemBytes = 0;
    let hash = 0;
    const decoded = decodeKvSnapshot(snapshot);
    for (const { index, key, value } of decoded.items) {
      const item = new StoredItem(index, key, value);
      hash = (hash + item.hash) >>> 0;
      itemBytes += item.bytes;
      items.set(key, item);
      sortedKeys.add(key);
    }
    this.#leaseTable = new LeaseTable(decoded.leases);
    this.#items = items;
    this.#sortedKeys = sortedKeys;
    this.#itemBytes = itemBytes;
    this.#itemsHash = hash;
    this.#history.resetAfter(index);
  }

  #execute(index: LogIndex, command: Exclude<KvCommand, { op: 'put' }>, timeMs: number): KvResponse | KvErrorResponse {
    switch (command.op) {
      case 'get':
      case 'list':
        return this.#read(command);
      case 'delete':
        return { ok: true, found: this.#delete(command.key, index) };
      case 'cas':
        return this.#compareAndSet(index, command);
      case 'replace':
        return this.#replace(index, command);
      case 'txn':
        return this.#transact(index, command, timeMs);
      default:
        return applyLeaseCommand(this.#leaseTable, command, { index, timeMs }, (key) => this.#delete(key, index));
    }
  }

  #read(query: KvQuery): KvResponse<KvQuery['op']> {
    if (query.op === 'list') return this.#list(query);
    const item = this.#items.get(query.key);
    return item === undefined
      ? { ok: true, found: false }
      : { ok: true, found: true, value: item.value, index: item.index, lease: this.#leaseTable.leaseOf(item.key) };
  }

  /** Writes an item. Without `lease`, the key becomes permanent, even if it had a lease before. */
  #write(key: string, value: string, index: LogIndex, lease?: number): void {
    if (lease === undefined) this.#leaseTable.detach(key);
    else this.#leaseTable.attach(key, lease);
    const previous = this.#items.get(key);
    if (previous === undefined) this.#sortedKeys.add(key);
    else this.#subtractFromTotals(previous);
    // Reuse the existing key string, which the garbage collector has already promoted to the old generation.
    const item = new StoredItem(index, previous?.key ?? key, value);
    this.#itemBytes += item.bytes;
    this.#itemsHash = (this.#itemsHash + item.hash) >>> 0;
    this.#items.set(key, item);
    this.#history.add(item);
  }

  #delete(key: string, index: LogIndex): boolean {
    const item = this.#items.get(key);
    if (item === undefined) return false;
    this.#items.delete(key);
    this.#leaseTable.detach(key);
    this.#subtractFromTotals(item);
    this.#sortedKeys.remove(key);
    this.#history.add({ index, type: 'delete', key, value: null });
    return true;
  }

  #subtractFromTotals({ bytes, hash }: StoredItem): void {
    this.#itemBytes -= bytes;
    this.#itemsHash = (this.#itemsHash - hash) >>> 0;
  }

  #compareAndSet(index: LogIndex, command: Extract<KvCommand, { op: 'cas' }>): KvResponse<'cas'> {
    const item = this.#items.get(command.key);
    if ((item?.value ?? null) === command.expect) {
      this.#write(command.key, command.value, index);
      return { ok: true, swapped: true, index };
    }
    if (item === undefined) return { ok: true, swapped: false, found: false };
    return { ok: true, swapped: false, found: true, value: item.value };
  }

  #replace(index: LogIndex, { key, value, ...expected }: Extract<KvCommand, { op: 'replace' }>): KvResponse<'replace'> {
    const item = this.#items.get(key);
    if (item === undefined) return { ok: true, replaced: false, found: false };
    if (expected.index !== null && expected.index !== item.index)
      return { ok: true, replaced: false, found: true, value: item.value, index: item.index };
    if (value === null) this.#delete(key, index);
    else this.#write(key, value, index);
    return { ok: true, replaced: true, index };
  }

  #transact(
    index: LogIndex,
    { conditions, changes, ttlMs, lease, scopedCaller }: TxnCommand,
    timeMs: number,
  ): KvResponse<'txn'> | KvErrorResponse {
    const putKeys = changes.filter(mayGrowState).map(({ key }) => key);
    const leaseProblem = lease === undefined ? undefined : this.#leaseTable.whyNotAttach(putKeys, lease, scopedCaller);
    if (leaseProblem !== undefined) return toRejectionResponse(leaseProblem);
    const failedPositions = conditions.flatMap((condition, position) =>
      this.#isConditionMet(condition) ? [] : position,
    );
    if (failedPositions.length > 0) return { ok: true, applied: false, failed: failedPositions };
    const createsLease = ttlMs !== undefined && putKeys.length > 0;
    // The new lease exists only to give these keys a TTL. Its id is `index`.
    if (createsLease) this.#leaseTable.begin({ ttlMs, isForKeys: true }, { index, timeMs }, scopedCaller);
    for (const change of changes) {
      if (change.op === 'put') this.#write(change.key, change.value, index, createsLease ? index : lease);
      else this.#delete(change.key, index);
    }
    return { ok: true, applied: true, index };
  }

  #isConditionMet(condition: Condition): boolean {
    if ('lock' in condition) return this.#leaseTable.isHeld(condition.lock, condition.token);
    const item = this.#items.get(condition.key);
    if ('exists' in condition) return condition.exists === (item !== undefined);
    return 'index' in condition ? item?.index === condition.index : item?.value === condition.value;
  }

  #list({ prefix, limit, after }: Extract<KvCommand, { op: 'list' }>): KvResponse<'list'> {
    const items: KvListItem[] = [];
    let totalBytes = 0;
    for (const key of this.#sortedKeys.iterateFrom(after !== null && after > prefix ? after : prefix)) {
      if (key === after) continue;
      if (!key.startsWith(prefix)) break;
      const item = this.#items.get(key);
      if (item === undefined) continue;
      totalBytes += encodeUtf8(key).length + encodeUtf8(item.value).length;
      if (items.length === limit || (items.length > 0 && totalBytes > LIST_BYTES_MAX))
        return { ok: true, items, more: true };
      items.push({ key, value: item.value, index: item.index, lease: this.#leaseTable.leaseOf(key) });
    }
    return { ok: true, items, more: false };
  }
}

/** Whether a command can make the store larger: it writes a value or creates a lease. */
function mayGrowState(command: KvCommand): boolean {
  switch (command.op) {
    case 'put':
    case 'cas':
    case 'grant':
    case 'lock':
      return true;
    case 'replace':
      return command.value !== null;
    case 'txn':
      return command.changes.some(mayGrowState);
    case 'get':
    case 'list':
    case 'delete':
    case 'release':
    case 'expire':
      return false;
    default:
      return assertNever(command, 'command');
  }
}

const PUT_RESPONSE_TEMPLATE = encodeUtf8('{"ok":true,"index":}');
const CLOSING_BRACE = 0x7d;

/** Encodes `{"ok":true,"index":INDEX}` byte by byte, because encoding a template string takes twice as long. */
function encodePutResponse(index: LogIndex): Uint8Array {
  const digits = String(index);
  const bytes = new Uint8Array(PUT_RESPONSE_TEMPLATE.length + digits.length);
  bytes.set(PUT_RESPONSE_TEMPLATE);
  const end = bytes.length - 1;
  for (let i = 0; i < digits.length; i++) bytes[end - digits.length + i] = digits.charCodeAt(i);
  bytes[end] = CLOSING_BRACE;
  return bytes;
}

function encodeJson(value: KvResponse | KvErrorResponse): Uint8Array {
  return encodeUtf8(JSON.stringify(value));
}

/** Applies a lease command and returns its response. Calls `deleteKey` for each key of a released or expired lease. */
function applyLeaseCommand(
  table: LeaseTable,
  command: LeaseCommand,
  entry: AppliedEntry,
  deleteKey: (key: string) => void,
): KvResponse<LeaseCommand['op']> | KvErrorResponse {
  if (command.op === 'lock') return applyLockCommand(table, command, entry);
  if (command.op === 'grant') {
    table.begin({ ttlMs: command.ttlMs }, entry, command.scopedCaller);
    return { ok: true, lease: entry.index };
  }
  const lease = findLease(table, command.lease, command.scopedCaller);
  if (lease === undefined || (command.lock !== undefined && command.lock !== lease.claim?.lock))
    return { ok: true, found: false };
  for (const key of table.end(lease, entry)) deleteKey(key);
  return { ok: true, found: true };
}

function runLeaseQuery(table: LeaseTable, query: LeaseQuery): KvResponse<LeaseQuery['op']> {
  const exists = (id: number) => findLease(table, id, query.scopedCaller) !== undefined;
  switch (query.op) {
    // This only reports the state of the leases. The leader resets their TTLs outside the machine (`LeaseExpiry`).
    case 'renew':
      return {
        ok: true,
        ended: query.leases.filter((id) => !exists(id)),
        times: query.leases.map((id) => (exists(id) ? table.times(id) : {})),
      };
    case 'lease': {
      const { lease: id } = query;
      if (!exists(id)) return { ok: true, found: false };
      return { ok: true, found: true, holder: table.holder(id), beganMs: table.times(id).beganMs };
    }
    case 'locks': {
      const locks = table.locks(LIST_LOCKS_MAX + 1, query.prefix, query.after);
      return { ok: true, locks: locks.slice(0, LIST_LOCKS_MAX), more: locks.length > LIST_LOCKS_MAX };
    }
    default:
      return assertNever(query, 'operation');
  }
}

function applyLockCommand(
  table: LeaseTable,
  { lock, owner, slots, ttlMs, wait, scopedCaller }: LockCommand,
  entry: AppliedEntry,
): KvResponse<'lock'> | KvErrorResponse {
  const existingLock = table.getOccupancy(lock);
  // The current holders rely on the number of slots (concurrent holders) that they asked for.
  if (existingLock !== undefined && existingLock.slots !== slots) {
    const message = `the lock ${JSON.stringify(lock)} is held with ${pluralize(existingLock.slots, 'slot')}, not ${slots}`;
    return toRejectionResponse({ code: 'other-slots', message });
  }
  const taken = existingLock?.isFull ? table.lock(lock) : undefined;
  if (taken !== undefined && !wait) return { ok: true, taken };
  table.begin({ ttlMs, claim: { lock, owner, slots } }, entry, scopedCaller);
  return {
    ok: true,
    lease: entry.index,
    ...(taken !== undefined ? { taken } : { holder: table.holder(entry.index) }),
  };
}
