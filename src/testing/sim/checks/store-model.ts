import { decodeUtf8 } from '../../../lib/bytes.ts';
import type { KvCommand, TxnCommand } from '../../../raft/kv/protocol.ts';
import type { Condition } from '../../../raft/model/transaction.ts';
import { levelOfCommand } from '../faults/releases.ts';
import type { Applied } from '../node.ts';
import type { Fail } from './term-check.ts';

export interface ModelChange {
  readonly index: number;
  readonly key: string;
  readonly value: string | null;
}

/**
 * The key-value store once more, as simply as possible. If all nodes have the same bug, they agree with each other, but not with
 * this.
 */
export class StoreModel {
  /** In log order: what watches must report. */
  readonly changes: ModelChange[] = [];
  readonly #fail: Fail;
  readonly #items = new Map<string, { readonly value: string; readonly lease: number | undefined }>();
  /** By id, the time before which a lease must not expire. */
  readonly #leases = new Map<number, number>();
  /** By id, when a lease has expired. */
  readonly #expiredMs = new Map<number, number>();
  /** The leases that claim the one lock of the workload. The first holds it. */
  #queue: number[] = [];
  #token = 0;

  constructor(fail: Fail) {
    this.#fail = fail;
  }

  /** Call it once for each index, in their order. */
  apply({ index, command: bytes, response, level }: Applied, nowMs: number): void {
    const answer = JSON.parse(decodeUtf8(response));
    if (level < levelOfCommand(bytes)) return;
    if (answer.error?.code === 'bad-command')
      return this.#fail('store', `at index ${index}, ${decodeUtf8(bytes)} is refused`);
    const expected = this.#execute(index, parseCommand(decodeUtf8(bytes)), nowMs);
    const found = answer.swapped ?? answer.applied ?? answer.found ?? answer.taken === undefined;
    if (expected !== found)
      this.#fail(
        'store',
        `at index ${index}, ${decodeUtf8(bytes)} gets the wrong response ${decodeUtf8(response)}`,
      );
  }

  /** A client has been told that a lease lasts until then. */
  renewed(lease: number, untilMs: number): void {
    this.#leases.set(lease, untilMs);
    this.#checkExpiry(lease);
  }

  #checkExpiry(lease: number): void {
    if ((this.#expiredMs.get(lease) ?? Number.POSITIVE_INFINITY) < (this.#leases.get(lease) ?? 0))
      this.#fail('locks', `lease ${lease} expires early`);
  }

  /** Returns whether the command had its effect. */
  #execute(index: number, command: KvCommand, nowMs: number): boolean {
    if ('ttlMs' in command && command.ttlMs !== undefined) this.#leases.set(index, nowMs + command.ttlMs);
    switch (command.op) {
      case 'put':
        return this.#set(index, command.key, command.value);
      case 'delete':
        return this.#set(index, command.key, null);
      case 'cas':
        return (
          (this.#items.get(command.key)?.value ?? null) === command.expect &&
          this.#set(index, command.key, command.value)
        );
      case 'txn':
        return this.#transact(index, command);
      case 'lock':
        if (this.#queue.push(index) === 1) this.#token = index;
        return this.#token === index;
      case 'expire':
        this.#expiredMs.set(command.lease, nowMs);
        this.#checkExpiry(command.lease);
        return this.#end(index, command.lease);
      default:
        return command.op === 'release' && this.#end(index, command.lease);
    }
  }

  #transact(index: number, { conditions = [], changes, ttlMs }: TxnCommand): boolean {
    if (!conditions.every((condition) => this.#holds(condition))) return false;
    for (const change of changes)
      this.#set(index, change.key, change.op === 'put' ? change.value : null, ttlMs && index);
    return true;
  }

  #holds(condition: Condition): boolean {
    if ('lock' in condition) return this.#queue.length > 0 && condition.token === this.#token;
    return this.#items.get(condition.key)?.value === ('value' in condition ? condition.value : undefined);
  }

  #end(index: number, id: number): boolean {
    const keys = [...this.#items].filter(([, { lease }]) => lease === id).map(([key]) => key);
    for (const key of keys.sort()) this.#set(index, key, null);
    const place = this.#queue.indexOf(id);
    this.#queue = this.#queue.filter((each) => each !== id);
    if (place === 0) this.#token = index;
    return keys.length > 0 || place !== -1;
  }

  #set(index: number, key: string, value: string | null, lease?: number): boolean {
    if (value !== null) this.#items.set(key, { value, lease });
    else if (!this.#items.delete(key)) return false;
    this.changes.push({ index, key, value });
    return true;
  }
}

/** Clients send JSON, or `put KEY VALUE` as text. */
function parseCommand(text: string): KvCommand {
  const [, key, value] = /^put (\S+) (.*)$/s.exec(text) ?? [];
  if (key !== undefined && value !== undefined) return { op: 'put', key, value };
  return JSON.parse(text.replace('"op":"set"', '"op":"put"'));
}
