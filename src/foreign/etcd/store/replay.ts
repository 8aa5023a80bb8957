import type { BinaryKey } from '../../../inspect/model/binary-key.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import {
  AlarmRequest,
  CompactionRequest,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  RaftRequest,
} from '../format/messages.ts';
import type { EtcdRequest, Operation, OtherRequest, Put, RequestHeader, Transaction } from '../format/request.ts';
import { type Certainty, type KeyStore, type StoreChange, UNKNOWN_VALUE } from './key-store.ts';
import type { AuthStore } from './permissions.ts';

export interface EtcdApplyResult {
  readonly changes: readonly StoreChange[];
  /** Why the request did not make its intended change, as a clause such as `its lease had ended`. */
  readonly refusal?: string;
  /** The ID of the lease whose revocation or expiry deleted the keys. */
  readonly revokedLease?: bigint;
  /** Set if the outcome depends on the patch version of etcd, which the log does not record. */
  readonly caveat?: string;
}

/** The operations that a request executes, with nested transactions flattened. */
interface ChosenBranch {
  readonly operations: readonly Operation[];
  /** A boolean or, if a condition depends on entries that the log no longer has, `assumed` (likely) or `unknown`. */
  readonly conditionsHold: Certainty;
  /** The operations that ran instead if an assumed condition was in fact false. */
  readonly fallbackOperations?: readonly Operation[];
}

/** Something that must be true for an operation to succeed, such as that its lease exists. */
interface Precondition {
  readonly isMet: Certainty;
  /** Why the request is refused if the precondition is not met. */
  readonly refusal: string;
  /** The precondition as a clause, such as `the key existed`. It is reported if the log cannot confirm it. */
  readonly assumption: string;
}

/** In an AND of conditions, false overrides `unknown`, which overrides `assumed`, which overrides true. */
const CONJUNCTION_PRECEDENCE: readonly Certainty[] = [false, 'unknown', 'assumed'];

const CONDITION_ASSUMPTION = 'its condition held';

/** Older releases overlook a put in a nested transaction when they check the quota. */
const NESTED_PUT_CAVEAT = 'despite NOSPACE, if etcd was older than 3.5.33, 3.6.14 or 3.7.1';

const NO_CHANGES: EtcdApplyResult = { changes: [] };

/** Applies requests in the order of the log, as an etcd server does (server/etcdserver/apply). */
export class EtcdReplay {
  readonly keys: KeyStore;
  /** The users and roles; undefined if the entries that created them are missing. */
  readonly #permissions: AuthStore | undefined;
  /** The IDs of the members that have raised each type of alarm. */
  readonly #alarms = new Map<bigint, Set<bigint>>();

  constructor({ keys, permissions }: { readonly keys: KeyStore; readonly permissions?: AuthStore }) {
    this.keys = keys;
    this.#permissions = permissions;
  }

  apply({ header, operation }: EtcdRequest): EtcdApplyResult {
    if (
      this.#hasAlarm(CORRUPT_ALARM) &&
      // A CORRUPT alarm blocks key operations, compactions and lease changes, but no other request.
      !(operation.type === 'other' && !COMPACTION_AND_LEASE_FIELDS.has(operation.field))
    )
      return createRefusedResult('a member had raised a CORRUPT alarm');
    if (operation.type === 'other') return this.#applyNonKeyRequest(operation, header);
    const needsMissingSpace = this.#hasAlarm(NO_SPACE_ALARM) && hasPut(operation);
    if (needsMissingSpace && hasPut(operation, 1)) return createRefusedResult('no space (NOSPACE alarm)');
    const refusal = this.#permissions?.findRefusal(operation, header, this.keys);
    if (refusal !== undefined) return createRefusedResult(refusal);
    const result = this.#applyOperation(operation);
    return needsMissingSpace ? { ...result, caveat: NESTED_PUT_CAVEAT } : result;
  }

  #applyOperation(operation: Operation): EtcdApplyResult {
    this.keys.beginRequest();
    const {
      operations,
      conditionsHold,
      fallbackOperations = [],
    }: ChosenBranch = operation.type === 'transaction'
      ? this.#chooseBranch(operation)
      : { operations: [operation], conditionsHold: true };
    // Either branch may have run, so every key that one of them writes becomes unknown.
    if (conditionsHold === 'unknown')
      return { changes: [...operations, ...fallbackOperations].flatMap((step) => this.#markUnknown(step)) };
    const preconditions = operations.flatMap((step) => this.#listPreconditions(step));
    const unmetPrecondition = preconditions.find((precondition) => precondition.isMet === false);
    // The chosen branch fails. If it was only assumed, the other branch may have run instead.
    if (unmetPrecondition !== undefined) {
      const uncertainChanges = fallbackOperations.flatMap((step) => this.#markUnknown(step));
      return uncertainChanges.length === 0
        ? createRefusedResult(unmetPrecondition.refusal)
        : { changes: uncertainChanges };
    }
    const assumption =
      conditionsHold === 'assumed'
        ? CONDITION_ASSUMPTION
        : preconditions.find(({ isMet }) => isMet !== true)?.assumption;
    const revision = this.keys.revision + 1;
    const changes = operations.flatMap((step) => this.#execute(step, revision));
    if (changes.length > 0) this.keys.revision = revision;
    if (assumption !== undefined) {
      const uncertainChanges = fallbackOperations.flatMap((step) => this.#markUnknown(step, changes));
      return { changes: [...uncertainChanges, ...changes.map((change) => this.keys.markAssumed(change, assumption))] };
    }
    return conditionsHold === false ? { changes, refusal: 'its condition was false' } : { changes };
  }

  /** Selects the branch of a transaction and of its nested ones. Selects both branches if the outcome is unknown. */
  #chooseBranch({ compare, success, failure }: Transaction): ChosenBranch {
    const conditionResults = compare.map((condition) => this.keys.evaluateCondition(condition));
    const conditionsHold = CONJUNCTION_PRECEDENCE.find((certainty) => conditionResults.includes(certainty)) ?? true;
    const branch =
      conditionsHold === 'unknown' ? [...success, ...failure] : conditionsHold === false ? failure : success;
    const nestedBranches = branch.map(
      (step): ChosenBranch =>
        step.type === 'transaction' ? this.#chooseBranch(step) : { operations: [step], conditionsHold: true },
    );
    const uncertainty = (['unknown', 'assumed'] as const).find(
      (certainty) =>
        conditionsHold === certainty || nestedBranches.some((nested) => nested.conditionsHold === certainty),
    );
    return {
      operations: nestedBranches.flatMap(({ operations }) => operations),
      conditionsHold: uncertainty ?? conditionsHold,
      fallbackOperations:
        conditionsHold === 'assumed'
          ? failure
          : nestedBranches.flatMap(({ fallbackOperations = [] }) => fallbackOperations),
    };
  }

  #listPreconditions(operation: Operation): readonly Precondition[] {
    if (operation.type === 'range') {
      const refusal = `it reads revision ${operation.revision}, which was compacted or did not exist yet`;
      const isReadable = this.keys.canReadAtRevision(operation.revision);
      return [{ isMet: isReadable, refusal, assumption: `revision ${operation.revision} could be read` }];
    }
    if (operation.type !== 'put') return [];
    const { key, lease, keepsValue, keepsLease } = operation;
    const preconditions: Precondition[] = [];
    if (lease !== 0n)
      preconditions.push({
        isMet: this.keys.hasLease(lease),
        refusal: 'its lease had expired or been revoked',
        assumption: 'its lease was still active',
      });
    if (keepsValue || keepsLease)
      preconditions.push({
        isMet: this.keys.has(key),
        refusal: 'the key did not exist',
        assumption: 'the key existed',
      });
    return preconditions;
  }

  #execute(operation: Operation, revision: number): readonly StoreChange[] {
    if (operation.type === 'put') return [this.#put(operation, revision)];
    return operation.type === 'delete' ? this.keys.deleteRange(operation) : [];
  }

  /** Marks the keys of an operation that may or may not have run as unknown. Skips the keys in `knownChanges`. */
  #markUnknown(operation: Operation, knownChanges: readonly StoreChange[] = []): readonly StoreChange[] {
    if (operation.type === 'transaction')
      return [...operation.success, ...operation.failure].flatMap((step) => this.#markUnknown(step, knownChanges));
    if (operation.type === 'range') return [];
    const isNotInKnownChanges = (key: BinaryKey) => !knownChanges.some((change) => change.key === key);
    if (operation.type === 'delete') return this.keys.markRangeUnknown(operation, isNotInKnownChanges);
    return isNotInKnownChanges(operation.key) ? [this.keys.markUnknown(operation.key)] : [];
  }

  #put({ key, value, lease, keepsValue, keepsLease }: Put, revision: number): StoreChange {
    const existing = this.keys.get(key);
    return this.keys.put(
      key,
      keepsValue ? (existing?.value ?? UNKNOWN_VALUE) : value,
      keepsLease && existing !== undefined ? existing.lease : lease,
      revision,
    );
  }

  #applyNonKeyRequest({ field, data }: OtherRequest, header: RequestHeader): EtcdApplyResult {
    const request = ProtoMessage.decode(data);
    if (request === undefined) return NO_CHANGES;
    if (field === RaftRequest.compaction)
      this.keys.compact(Number(BigInt.asIntN(64, request.getUint64(CompactionRequest.revision))));
    else if (field === RaftRequest.leaseGrant) {
      if (this.#hasAlarm(NO_SPACE_ALARM)) return createRefusedResult('no space (NOSPACE alarm)');
      if (BigInt.asIntN(64, request.getUint64(LeaseGrantRequest.ttl)) <= LEASE_TTL_SECONDS_MAX)
        this.keys.grantLease(request.getUint64(LeaseGrantRequest.id));
    } else if (field === RaftRequest.leaseRevoke)
      return this.#revokeLease(request.getUint64(LeaseRevokeRequest.id), header);
    else if (field === RaftRequest.alarm)
      this.setAlarm(
        request.getUint64(AlarmRequest.action),
        request.getUint64(AlarmRequest.memberId),
        request.getUint64(AlarmRequest.alarm),
      );
    else this.#permissions?.applyAuthRequest(field, data, header);
    return NO_CHANGES;
  }

  #revokeLease(id: bigint, header: RequestHeader): EtcdApplyResult {
    const refusal = this.#permissions?.findRevokeRefusal(this.keys.listLeaseKeys(id), header);
    if (refusal !== undefined) return createRefusedResult(refusal);
    const changes = this.keys.revokeLease(id).map((key) => this.keys.delete(key));
    if (changes.length > 0) this.keys.revision++;
    return { changes, revokedLease: id };
  }

  /** Raises or clears an alarm. The parameters are the fields of etcdserverpb.AlarmRequest. */
  setAlarm(action: bigint, memberId: bigint, alarmType: bigint): void {
    const members = this.#alarms.getOrInsertComputed(alarmType, () => new Set());
    if (action === ALARM_ACTIVATE) members.add(memberId);
    if (action === ALARM_DEACTIVATE) members.delete(memberId);
  }

  #hasAlarm(alarmType: bigint): boolean {
    return (this.#alarms.get(alarmType)?.size ?? 0) > 0;
  }
}

const COMPACTION_AND_LEASE_FIELDS: ReadonlySet<number> = new Set([
  RaftRequest.compaction,
  RaftRequest.leaseGrant,
  RaftRequest.leaseRevoke,
]);

/** The longest TTL that etcd grants (lease.MaxLeaseTTL). */
const LEASE_TTL_SECONDS_MAX = 9_000_000_000n;

const NO_SPACE_ALARM = 1n;
const CORRUPT_ALARM = 2n;
export const ALARM_ACTIVATE = 1n;
const ALARM_DEACTIVATE = 2n;

function createRefusedResult(refusal: string): EtcdApplyResult {
  return { changes: [], refusal };
}

/** `depth` is the number of nested transactions to look into. */
function hasPut(operation: Operation, depth = Number.POSITIVE_INFINITY): boolean {
  if (operation.type !== 'transaction') return operation.type === 'put';
  return depth > 0 && [...operation.success, ...operation.failure].some((step) => hasPut(step, depth - 1));
}
