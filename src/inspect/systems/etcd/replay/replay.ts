import { ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import type {
  BinaryKey,
  Operation,
  OtherRequest,
  Put,
  RaftRequest,
  RequestHeader,
  Transaction,
} from '../request.ts';
import { type KeyStore, type StoreChange, type Truth, UNKNOWN_VALUE } from './key-store.ts';
import type { Permissions } from './permissions.ts';

/** What an entry did. */
export interface Applied {
  /** In order; empty if it changed no key. */
  readonly changes: readonly StoreChange[];
  /** Why it did not change what it was meant to change, as a clause. */
  readonly refusal?: string;
  /** The lease whose end deleted the keys. */
  readonly endedLease?: bigint;
}

interface Chosen {
  readonly taken: readonly Operation[];
  /** Whether the condition held. */
  readonly holds: Truth;
  /** What it has done if an assumption is wrong. */
  readonly otherwise?: readonly Operation[];
}

interface Need {
  readonly isThere: Truth;
  /** Why the request is refused without it. */
  readonly refusal: string;
  /** Its opposite, if the log does not show which is true. */
  readonly assumption: string;
}

/** All conditions of a transaction together are as the first of these that one of them is. */
const LEAST_SURE: readonly Truth[] = [false, 'unknown', 'assumed'];

const CONDITION_HELD = 'its condition held';

const NOTHING: Applied = { changes: [] };

/** Applies requests in the order of the log, as an etcd server does (server/etcdserver/apply). */
export class EtcdReplay {
  readonly keys: KeyStore;
  /** Undefined if the entries that made them are gone. */
  readonly #permissions: Permissions | undefined;
  /** Alarms by their type, each with the members that raised it. */
  readonly #alarms = new Map<bigint, Set<bigint>>();

  constructor({ keys, permissions }: { readonly keys: KeyStore; readonly permissions?: Permissions }) {
    this.keys = keys;
    this.#permissions = permissions;
  }

  apply({ header, operation }: RaftRequest): Applied {
    if (this.#hasAlarm(CORRUPT) && !(operation.type === 'other' && !KEY_FIELDS.has(operation.field)))
      return refused('a member had raised a CORRUPT alarm');
    if (operation.type === 'other') return this.#applyOther(operation, header);
    if (this.#hasAlarm(NO_SPACE) && hasPut(operation)) return refused('no space (NOSPACE alarm)');
    const forbidden = this.#permissions?.refusal(operation, header, this.keys);
    return forbidden === undefined ? this.#applyOperation(operation) : refused(forbidden);
  }

  #applyOperation(operation: Operation): Applied {
    this.keys.beginRequest();
    const {
      taken,
      holds,
      otherwise = [],
    }: Chosen = operation.type === 'transaction'
      ? this.#chosen(operation)
      : { taken: [operation], holds: true };
    if (holds === 'unknown')
      return { changes: [...taken, ...otherwise].flatMap((step) => this.#forget(step)) };
    const needs = taken.flatMap((step) => this.#needs(step));
    const missing = needs.find((need) => need.isThere === false);
    if (missing !== undefined) {
      const others = otherwise.flatMap((step) => this.#forget(step));
      return others.length === 0 ? refused(missing.refusal) : { changes: others };
    }
    const assumes =
      holds === 'assumed' ? CONDITION_HELD : needs.find(({ isThere }) => isThere !== true)?.assumption;
    const revision = this.keys.revision + 1;
    const changes = taken.flatMap((step) => this.#change(step, revision));
    if (changes.length > 0) this.keys.revision = revision;
    if (assumes !== undefined) {
      const others = otherwise.flatMap((step) => this.#forget(step, changes));
      return { changes: [...others, ...changes.map((change) => this.keys.assume(change, assumes))] };
    }
    return holds === false ? { changes, refusal: 'its condition was false' } : { changes };
  }

  /**
   * The operations of a transaction whose conditions hold, with those of transactions in it. If that is unknown, all that it
   * can have done.
   */
  #chosen({ compare, success, failure }: Transaction): Chosen {
    const found = compare.map((condition) => this.keys.holds(condition));
    const holds = LEAST_SURE.find((truth) => found.includes(truth)) ?? true;
    const branch = holds === 'unknown' ? [...success, ...failure] : holds === false ? failure : success;
    const parts = branch.map(
      (step): Chosen => (step.type === 'transaction' ? this.#chosen(step) : { taken: [step], holds: true }),
    );
    const doubt = (['unknown', 'assumed'] as const).find(
      (truth) => holds === truth || parts.some((part) => part.holds === truth),
    );
    return {
      taken: parts.flatMap(({ taken }) => taken),
      holds: doubt ?? holds,
      otherwise: holds === 'assumed' ? failure : parts.flatMap(({ otherwise = [] }) => otherwise),
    };
  }

  /** What an operation cannot do without. */
  #needs(operation: Operation): readonly Need[] {
    if (operation.type === 'range') {
      const refusal = `it reads revision ${operation.revision}, which was compacted or did not exist yet`;
      const isThere = this.keys.canRead(operation.revision);
      return [{ isThere, refusal, assumption: `revision ${operation.revision} could be read` }];
    }
    if (operation.type !== 'put') return [];
    const { key, lease, keepsValue, keepsLease } = operation;
    const needs: Need[] = [];
    if (lease !== 0n)
      needs.push({
        isThere: this.keys.hasLease(lease),
        refusal: 'its lease had ended',
        assumption: 'its lease had not ended',
      });
    if (keepsValue || keepsLease)
      needs.push({
        isThere: this.keys.has(key),
        refusal: 'the key did not exist',
        assumption: 'the key existed',
      });
    return needs;
  }

  #change(operation: Operation, revision: number): readonly StoreChange[] {
    if (operation.type === 'put') return [this.#put(operation, revision)];
    return operation.type === 'delete' ? this.keys.deleteIn(operation) : [];
  }

  /** Whether an operation was carried out is not known. Keys that have changed anyway are left out. */
  #forget(operation: Operation, changed: readonly StoreChange[] = []): readonly StoreChange[] {
    if (operation.type === 'transaction')
      return [...operation.success, ...operation.failure].flatMap((step) => this.#forget(step, changed));
    if (operation.type === 'range') return [];
    const isOther = (key: BinaryKey) => !changed.some((change) => change.key === key);
    if (operation.type === 'delete') return this.keys.forgetIn(operation, isOther);
    return isOther(operation.key) ? [this.keys.forget(operation.key)] : [];
  }

  #put({ key, value, lease, keepsValue, keepsLease }: Put, revision: number): StoreChange {
    const before = this.keys.get(key);
    return this.keys.put(
      key,
      keepsValue ? (before?.value ?? UNKNOWN_VALUE) : value,
      keepsLease && before !== undefined ? before.lease : lease,
      revision,
    );
  }

  #applyOther({ field, data }: OtherRequest, header: RequestHeader): Applied {
    const request = ProtoMessage.decode(data);
    if (request === undefined) return NOTHING;
    if (field === 7) this.keys.compact(Number(BigInt.asIntN(64, request.getUint64(1))));
    else if (field === 8) {
      if (this.#hasAlarm(NO_SPACE)) return refused('no space (NOSPACE alarm)');
      if (BigInt.asIntN(64, request.getUint64(1)) <= LEASE_SECONDS_MAX)
        this.keys.grantLease(request.getUint64(2));
    } else if (field === 9) return this.#endLease(request.getUint64(1), header);
    else if (field === 10) this.setAlarm(request.getUint64(1), request.getUint64(2), request.getUint64(3));
    else this.#permissions?.change(field, data, header);
    return NOTHING;
  }

  #endLease(id: bigint, header: RequestHeader): Applied {
    const forbidden = this.#permissions?.refusalToEnd(this.keys.keysOn(id), header);
    if (forbidden !== undefined) return refused(forbidden);
    const changes = this.keys.revokeLease(id).map((key) => this.keys.delete(key));
    if (changes.length > 0) this.keys.revision++;
    return { changes, endedLease: id };
  }

  /** The fields of etcdserverpb.AlarmRequest. */
  setAlarm(action: bigint, member: bigint, alarm: bigint): void {
    const members = this.#alarms.get(alarm) ?? new Set();
    this.#alarms.set(alarm, members);
    if (action === RAISE) members.add(member);
    if (action === CLEAR) members.delete(member);
  }

  #hasAlarm(alarm: bigint): boolean {
    return (this.#alarms.get(alarm)?.size ?? 0) > 0;
  }
}

/** Requests about revisions and leases. */
const KEY_FIELDS: ReadonlySet<number> = new Set([7, 8, 9]);

/** etcd grants no longer leases (lease.MaxLeaseTTL). */
const LEASE_SECONDS_MAX = 9_000_000_000n;

const NO_SPACE = 1n;
const CORRUPT = 2n;
export const RAISE = 1n;
const CLEAR = 2n;

function refused(refusal: string): Applied {
  return { changes: [], refusal };
}

function hasPut(operation: Operation): boolean {
  if (operation.type !== 'transaction') return operation.type === 'put';
  return [...operation.success, ...operation.failure].some(hasPut);
}
