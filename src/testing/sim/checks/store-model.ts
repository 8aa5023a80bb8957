import { assertNever } from '../../../lib/assert.ts';
import { decodeUtf8 } from '../../../lib/bytes.ts';
import type { KvCommand, TxnCommand } from '../../../machines/kv/protocol.ts';
import type { Condition, KeyLifetime, Write } from '../../../raft/model/transaction.ts';
import { getSimCommandLevel } from '../faults/releases.ts';
import { type AppliedCommand, WALL_START_MS } from '../node.ts';
import type { DeadlineCheck, ModelDeadline } from './deadline-check.ts';
import type { ReportViolation } from './term-check.ts';

interface ModelItem {
  readonly value: string;
  readonly index: number;
  readonly lease?: number | undefined;
  readonly deadline?: ModelDeadline | undefined;
}

/** What the model knows about the time of a command. */
export interface ModelTimes {
  readonly nowMs: number;
  /** When a client first sent the command. */
  readonly sentAtMs: number | undefined;
}

export interface ModelChange {
  readonly index: number;
  readonly key: string;
  readonly value: string | null;
}

/** A minimal reference implementation of the key-value store, to catch bugs that all nodes share. */
export class StoreModel {
  /** All changes to keys, in log order. Watches must report exactly these. */
  readonly changes: ModelChange[] = [];
  readonly #fail: ReportViolation;
  readonly #deadlineCheck: DeadlineCheck;
  readonly #items = new Map<string, ModelItem>();
  /** The deadline of each version of a key, by its index and key. A read may return one that is gone by now. */
  readonly #deadlines = new Map<string, ModelDeadline>();
  /** The earliest time at which each lease may expire, by lease id. */
  readonly #leaseValidUntilMs = new Map<number, number>();
  readonly #leaseTtlsMs = new Map<number, number>();
  readonly #leaseExpiredAtMs = new Map<number, number>();
  /** The leases that are queued for the workload's single lock. The first one holds the lock. */
  #lockQueue: number[] = [];
  readonly #grantedLeases = new Set<number>();
  #fencingToken = 0;

  constructor(fail: ReportViolation, deadlineCheck: DeadlineCheck) {
    this.#deadlineCheck = deadlineCheck;
    this.#fail = fail;
  }

  /** Applies a command to the model and checks the node's response. Call it once for each index, in order. */
  apply({ index, command: bytes, response, level }: AppliedCommand, times: ModelTimes): void {
    const result = JSON.parse(decodeUtf8(response));
    // A command has no effect if the cluster's feature level (`level`) is too low for it.
    if (level < getSimCommandLevel(bytes)) return;
    if (result.error?.code === 'bad-command')
      return this.#fail('store', `at index ${index}, ${decodeUtf8(bytes)} is refused`);
    const [command, changeCount] = [parseCommand(decodeUtf8(bytes)), this.changes.length];
    const shouldTakeEffect = this.#execute(index, command, times);
    // Each type of command reports its effect in a different field. `taken` means that another client holds the lock.
    const tookEffect =
      result.swapped ?? result.applied ?? result.incremented ?? result.found ?? result.taken === undefined;
    const count =
      result.count === undefined ? undefined : Number(this.#items.get('key' in command ? command.key : '')?.value ?? 0);
    const deleted = result.deleted === undefined ? undefined : this.changes.length - changeCount;
    if (shouldTakeEffect !== tookEffect || result.count !== count || result.deleted !== deleted)
      this.#fail('store', `at index ${index}, ${decodeUtf8(bytes)} gets the wrong response ${decodeUtf8(response)}`);
  }

  /** Checks the keys in the answer to a query, and records what it promises: a renewed lease lasts for its TTL from `sentAtMs`. */
  recordAnswer(query: Uint8Array, response: Uint8Array, sentAtMs: number): void {
    const { op, key: queriedKey, leases } = JSON.parse(decodeUtf8(query));
    const {
      ended,
      index: itemIndex,
      items = [{ key: queriedKey, index: itemIndex }],
    } = JSON.parse(decodeUtf8(response));
    for (const { key, index } of items) {
      const deadline = this.#deadlines.get(`${index} ${key}`);
      if (deadline) this.#deadlineCheck.checkSeen(key, deadline, sentAtMs);
    }
    if (op !== 'renew') return;
    for (const lease of leases) {
      if (ended?.includes(lease) !== false) continue;
      this.#leaseValidUntilMs.set(lease, sentAtMs + (this.#leaseTtlsMs.get(lease) ?? 0));
      this.#checkNotExpiredEarly(lease);
    }
  }

  #checkNotExpiredEarly(lease: number): void {
    if ((this.#leaseExpiredAtMs.get(lease) ?? Number.POSITIVE_INFINITY) < (this.#leaseValidUntilMs.get(lease) ?? 0))
      this.#fail('locks', `lease ${lease} expires early`);
  }

  /** Returns whether the command took effect. */
  #execute(index: number, command: KvCommand, times: ModelTimes): boolean {
    const { nowMs } = times;
    // A command with a TTL creates a lease, whose id is the command's log index.
    if ('ttlMs' in command && command.ttlMs !== undefined && !('startMs' in command)) {
      this.#leaseTtlsMs.set(index, command.ttlMs);
      this.#leaseValidUntilMs.set(index, nowMs + command.ttlMs);
    }
    switch (command.op) {
      case 'put':
        return this.#setOrDelete(index, command.key, command.value);
      case 'delete':
        return this.#setOrDelete(index, command.key, null);
      case 'cas':
        return (
          (this.#items.get(command.key)?.value ?? null) === command.expect &&
          this.#setOrDelete(index, command.key, command.value)
        );
      case 'txn':
        return this.#applyTransaction(index, command, times);
      case 'increment':
      case 'touch':
      case 'deletePrefix':
        return this.#applyTransaction(index, { ...command, op: 'txn', conditions: [], changes: [command] }, times);
      case 'expireKeys':
        for (const key of command.keys) this.#expireKey(index, key, command.through);
        return true;
      case 'lock':
        if (this.#lockQueue.push(index) === 1) this.#fencingToken = index;
        return this.#fencingToken === index;
      case 'expire':
        this.#leaseExpiredAtMs.set(command.lease, nowMs);
        this.#checkNotExpiredEarly(command.lease);
        return this.#removeLease(index, command.lease);
      case 'release':
        return this.#removeLease(index, command.lease);
      case 'grant':
        this.#grantedLeases.add(index);
        return true;
      case 'get':
      case 'list':
      case 'replace':
        throw new Error(`The model lacks ${command.op}, which no simulated client sends as a command.`);
      default:
        return assertNever(command, 'operation');
    }
  }

  #applyTransaction(index: number, command: TxnCommand, times: ModelTimes): boolean {
    const { conditions = [], changes, ttlMs, startMs } = command;
    const getSum = ({ key, by = 1 }: Extract<Write, { op: 'increment' }>) =>
      Number(this.#items.get(key)?.value ?? 0) + by;
    this.#checkSeenKeys(command, times);
    if (!conditions.every((condition) => this.#isConditionMet(condition))) return false;
    const passesBound = (change: Extract<Write, { op: 'increment' }>) =>
      (change.by ?? 1) > 0 && getSum(change) > (change.max ?? Infinity);
    if (changes.some((change) => change.op === 'increment' && passesBound(change))) return false;
    // Without `startMs`, the keys of a TTL belong to a new lease whose id is `index`.
    const lifetime =
      startMs === undefined ? { lease: ttlMs && index } : { deadline: toDeadline(index, { ttlMs }, times) };
    for (const change of changes) {
      if (change.op === 'put') {
        const ownLifetime =
          change.expiresAtMs === undefined ? lifetime : { deadline: toDeadline(index, change, times) };
        const keptItem = change.keepTtl ? this.#items.get(change.key) : undefined;
        this.#setOrDelete(index, change.key, change.value, keptItem ?? ownLifetime);
      } else if (change.op === 'delete') this.#setOrDelete(index, change.key, null);
      else if (change.op === 'increment')
        this.#setOrDelete(index, change.key, String(getSum(change)), this.#items.get(change.key) ?? lifetime);
      else if (change.op === 'touch') this.#touch(change.key, toDeadline(index, change, times));
      else
        for (const key of [...this.#items.keys()].sort())
          if (key.startsWith(change.prefix)) this.#setOrDelete(index, key, null);
    }
    return true;
  }

  #touch(key: string, deadline: ModelDeadline): void {
    const item = this.#items.get(key);
    if (item === undefined || item.lease !== undefined) return;
    this.#items.set(key, { ...item, deadline });
    this.#deadlines.set(`${item.index} ${key}`, deadline);
  }

  /** A condition, a counter, a touch and a kept deadline depend on the key that is there. */
  #checkSeenKeys({ conditions = [], changes }: TxnCommand, { sentAtMs = 0 }: ModelTimes): void {
    const readers = changes.filter(
      (change) => change.op === 'increment' || change.op === 'touch' || (change.op === 'put' && change.keepTtl),
    );
    for (const key of [...conditions, ...readers].flatMap((each) => ('key' in each ? each.key : []))) {
      const deadline = this.#items.get(key)?.deadline;
      if (deadline) this.#deadlineCheck.checkSeen(key, deadline, sentAtMs);
    }
  }

  #expireKey(index: number, key: string, through: number): void {
    const deadline = this.#items.get(key)?.deadline;
    if (deadline === undefined || deadline.index > through) return;
    this.#deadlineCheck.checkExpired(key, deadline);
    this.#setOrDelete(index, key, null);
  }

  #isConditionMet(condition: Condition): boolean {
    if ('lock' in condition) return this.#lockQueue.length > 0 && condition.token === this.#fencingToken;
    if ('exists' in condition) return this.#items.has(condition.key) === condition.exists;
    return this.#items.get(condition.key)?.value === ('value' in condition ? condition.value : undefined);
  }

  /** Deletes a lease's keys and removes it from the lock queue. Returns whether the lease existed. */
  #removeLease(index: number, leaseId: number): boolean {
    const keys = [...this.#items].filter(([, { lease }]) => lease === leaseId).map(([key]) => key);
    for (const key of keys.sort()) this.#setOrDelete(index, key, null);
    const position = this.#lockQueue.indexOf(leaseId);
    this.#lockQueue = this.#lockQueue.filter((each) => each !== leaseId);
    // The lock passes to the next lease in the queue, with a new fencing token.
    if (position === 0) this.#fencingToken = index;
    return this.#grantedLeases.delete(leaseId) || keys.length > 0 || position !== -1;
  }

  /** Sets a key, or deletes it if `value` is null. Returns false if there was nothing to delete. */
  #setOrDelete(index: number, key: string, value: string | null, lifetime?: Partial<ModelItem>): boolean {
    if (value !== null) this.#items.set(key, { ...lifetime, value, index });
    else if (!this.#items.delete(key)) return false;
    if (lifetime?.deadline) this.#deadlines.set(`${index} ${key}`, lifetime.deadline);
    this.changes.push({ index, key, value });
    return true;
  }
}

/** A TTL starts after its command was sent, and before that is applied. No key is due before it exists. */
function toDeadline(
  index: number,
  { ttlMs, expiresAtMs }: KeyLifetime,
  { nowMs, sentAtMs = 0 }: ModelTimes,
): ModelDeadline {
  const earliestMs = expiresAtMs === undefined ? sentAtMs + Number(ttlMs) : expiresAtMs - WALL_START_MS;
  return { index, ttlMs, sentAtMs, earliestMs, latestMs: Math.max(earliestMs, nowMs + (ttlMs ?? 0)) };
}

/** Parses a client's command, which is JSON or the text `put KEY VALUE`. `set` is the simulator's synonym of `put`. */
function parseCommand(text: string): KvCommand {
  const [, key, value] = /^put (\S+) (.*)$/s.exec(text) ?? [];
  if (key !== undefined && value !== undefined) return { op: 'put', key, value };
  return JSON.parse(text.replace('"op":"set"', '"op":"put"'));
}
