import { assertNever } from '../../../lib/assert.ts';
import { decodeUtf8 } from '../../../lib/bytes.ts';
import type { KvCommand, TxnCommand } from '../../../machines/kv/protocol.ts';
import type { Condition } from '../../../raft/model/transaction.ts';
import { getSimCommandLevel } from '../faults/releases.ts';
import type { AppliedCommand } from '../node.ts';
import type { ReportViolation } from './term-check.ts';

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
  readonly #items = new Map<string, { readonly value: string; readonly lease: number | undefined }>();
  /** The earliest time at which each lease may expire, by lease id. */
  readonly #leaseValidUntilMs = new Map<number, number>();
  readonly #leaseTtlsMs = new Map<number, number>();
  readonly #leaseExpiredAtMs = new Map<number, number>();
  /** The leases that are queued for the workload's single lock. The first one holds the lock. */
  #lockQueue: number[] = [];
  #fencingToken = 0;

  constructor(fail: ReportViolation) {
    this.#fail = fail;
  }

  /** Applies a command to the model and checks the node's response. Call it once for each index, in order. */
  apply({ index, command: bytes, response, level }: AppliedCommand, nowMs: number): void {
    const result = JSON.parse(decodeUtf8(response));
    // A command has no effect if the cluster's feature level (`level`) is too low for it.
    if (level < getSimCommandLevel(bytes)) return;
    if (result.error?.code === 'bad-command')
      return this.#fail('store', `at index ${index}, ${decodeUtf8(bytes)} is refused`);
    const shouldTakeEffect = this.#execute(index, parseCommand(decodeUtf8(bytes)), nowMs);
    // Each type of command reports its effect in a different field. `taken` means that another client holds the lock.
    const tookEffect = result.swapped ?? result.applied ?? result.found ?? result.taken === undefined;
    if (shouldTakeEffect !== tookEffect)
      this.#fail('store', `at index ${index}, ${decodeUtf8(bytes)} gets the wrong response ${decodeUtf8(response)}`);
  }

  /** Records what the answer to a query promises: a renewed lease lasts for its TTL from `sentAtMs`. */
  recordAnswer(query: Uint8Array, response: Uint8Array, sentAtMs: number): void {
    const { op, leases } = JSON.parse(decodeUtf8(query));
    if (op !== 'renew') return;
    const { ended } = JSON.parse(decodeUtf8(response));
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
  #execute(index: number, command: KvCommand, nowMs: number): boolean {
    // A command with a TTL creates a lease, whose id is the command's log index.
    if ('ttlMs' in command && command.ttlMs !== undefined) {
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
        return this.#applyTransaction(index, command);
      case 'lock':
        if (this.#lockQueue.push(index) === 1) this.#fencingToken = index;
        return this.#fencingToken === index;
      case 'expire':
        this.#leaseExpiredAtMs.set(command.lease, nowMs);
        this.#checkNotExpiredEarly(command.lease);
        return this.#removeLease(index, command.lease);
      case 'release':
        return this.#removeLease(index, command.lease);
      case 'get':
      case 'list':
      case 'replace':
      case 'grant':
        throw new Error(`The model lacks ${command.op}, which no simulated client sends as a command.`);
      default:
        return assertNever(command, 'operation');
    }
  }

  #applyTransaction(index: number, { conditions = [], changes, ttlMs }: TxnCommand): boolean {
    if (!conditions.every((condition) => this.#isConditionMet(condition))) return false;
    // With a TTL, the keys belong to a new lease whose id is `index`.
    for (const change of changes)
      this.#setOrDelete(index, change.key, change.op === 'put' ? change.value : null, ttlMs && index);
    return true;
  }

  #isConditionMet(condition: Condition): boolean {
    if ('lock' in condition) return this.#lockQueue.length > 0 && condition.token === this.#fencingToken;
    return this.#items.get(condition.key)?.value === ('value' in condition ? condition.value : undefined);
  }

  /** Deletes a lease's keys and removes it from the lock queue. Returns whether it had either. */
  #removeLease(index: number, leaseId: number): boolean {
    const keys = [...this.#items].filter(([, { lease }]) => lease === leaseId).map(([key]) => key);
    for (const key of keys.sort()) this.#setOrDelete(index, key, null);
    const position = this.#lockQueue.indexOf(leaseId);
    this.#lockQueue = this.#lockQueue.filter((each) => each !== leaseId);
    // The lock passes to the next lease in the queue, with a new fencing token.
    if (position === 0) this.#fencingToken = index;
    return keys.length > 0 || position !== -1;
  }

  /** Sets a key, or deletes it if `value` is null. Returns false if there was nothing to delete. */
  #setOrDelete(index: number, key: string, value: string | null, lease?: number): boolean {
    if (value !== null) this.#items.set(key, { value, lease });
    else if (!this.#items.delete(key)) return false;
    this.changes.push({ index, key, value });
    return true;
  }
}

/** Parses a client's command, which is JSON or the text `put KEY VALUE`. `set` is the simulator's synonym of `put`. */
function parseCommand(text: string): KvCommand {
  const [, key, value] = /^put (\S+) (.*)$/s.exec(text) ?? [];
  if (key !== undefined && value !== undefined) return { op: 'put', key, value };
  return JSON.parse(text.replace('"op":"set"', '"op":"put"'));
}
