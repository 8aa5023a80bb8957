// Summarizes consecutive entries of a log: what may have changed a key, or made etcd refuse that.

import type { BinaryKey } from '../../../inspect/model/binary-key.ts';
import type { LogEntry } from '../../../inspect/model/foreign-entry.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { CompactionRequest, LeaseGrantRequest, LeaseRevokeRequest, RaftRequest } from '../format/messages.ts';
import {
  changesAlarms,
  changesUsers,
  decodeEtcdRequest,
  isKeyInRange,
  type KeyRange,
  listSteps,
  type Operation,
  type OtherRequest,
  type RequestHeader,
} from '../format/request.ts';
import { hashPut, type RevisionTrace } from './survey.ts';

/** What an entry writes if it takes effect, in any branch. */
export interface PossibleWrites {
  readonly index: bigint;
  readonly putHashes: readonly number[];
  readonly deletedRanges: readonly KeyRange[];
  readonly revokesLease: boolean;
  /** A put without any condition, which fails only during an alarm or without permission. */
  readonly isPlainPut: boolean;
}

/** The state after the entry `index` is that at `revision`. */
export interface Anchor {
  readonly index: bigint;
  readonly revision: number;
}

export interface SettingChange {
  readonly index: bigint;
  readonly header: RequestHeader;
  readonly operation: OtherRequest;
}

interface LeaseEvent {
  readonly index: bigint;
  readonly id: bigint;
  /** Undefined for the end of the lease. */
  readonly ttlSeconds: bigint | undefined;
}

/** Splits a log at its gaps. */
export function addToRuns(runs: LogRun[], entry: LogEntry): void {
  if (runs.at(-1)?.last !== entry.index - 1n) runs.push(new LogRun(entry.index));
  runs.at(-1)?.add(entry);
}

export class LogRun {
  readonly first: bigint;
  last: bigint;
  /** The changes of users, roles and alarms. */
  readonly settingChanges: SettingChange[] = [];
  readonly leaseEvents: LeaseEvent[] = [];
  firstPutIndex: bigint | undefined;
  readonly writes: PossibleWrites[] = [];
  readonly #writesByHash = new Map<number, PossibleWrites[]>();
  readonly #termStarts: Pick<LogEntry, 'index' | 'term'>[] = [];
  readonly #compactions: Anchor[] = [];
  readonly #comparedKeys = new Set<BinaryKey>();
  readonly #comparedRanges = new Map<string, KeyRange>();

  constructor(first: bigint) {
    this.first = first;
    this.last = first - 1n;
  }

  add({ index, term, command }: LogEntry): void {
    this.last = index;
    if (this.#termStarts.at(-1)?.term !== term) this.#termStarts.push({ index, term });
    const request = decodeEtcdRequest(command);
    if (request === undefined) return;
    const writes = listPossibleWrites(index, request.operation);
    if (writes !== undefined) this.#addWrites(writes);
    for (const step of listSteps(request.operation)) {
      if (step.type === 'other') this.#addOther(index, request.header, step);
      else if (step.type === 'transaction')
        for (const { target, key, end } of step.compare) {
          if (target === 'value' && end === '') this.#comparedKeys.add(key);
          else if (target === 'value') this.#comparedRanges.set(JSON.stringify([key, end]), { key, end });
        }
    }
  }

  /** Whether a replay from the state after `index` would find the next entry here. */
  continuesFrom(index: bigint): boolean {
    return this.first - 1n <= index && index <= this.last;
  }

  comparesValue(key: BinaryKey): boolean {
    return this.#comparedKeys.has(key) || [...this.#comparedRanges.values()].some((range) => isKeyInRange(key, range));
  }

  /** Returns the revision of the last compaction before a moment, or 0. */
  findCompaction(moment: Anchor): number {
    const earlier = this.#compactions.filter(
      ({ index, revision }) => index <= moment.index && revision <= moment.revision,
    );
    return earlier.reduce((last, { revision }) => Math.max(last, revision), 0);
  }

  /** Lists the entries that have a put with this hash, in any branch. */
  listPuts(hash: number): readonly PossibleWrites[] {
    return this.#writesByHash.get(hash) ?? [];
  }

  findTerm(index: bigint): bigint {
    return this.#termStarts.findLast((start) => start.index <= index)?.term ?? 0n;
  }

  #addWrites(writes: PossibleWrites): void {
    this.writes.push(writes);
    for (const hash of new Set(writes.putHashes)) {
      this.#writesByHash.getOrInsert(hash, []).push(writes);
      this.firstPutIndex ??= writes.index;
    }
  }

  #addOther(index: bigint, header: RequestHeader, { field, data }: OtherRequest): void {
    // The data is a view of a large buffer.
    const operation = { type: 'other', field, data: new Uint8Array(data) } as const;
    if (changesUsers(operation) || changesAlarms(operation)) this.settingChanges.push({ index, header, operation });
    const request = ProtoMessage.decode(data);
    if (request === undefined) return;
    if (field === RaftRequest.compaction)
      this.#compactions.push({ index, revision: Number(request.getUint64(CompactionRequest.revision)) });
    if (field === RaftRequest.leaseGrant)
      this.leaseEvents.push({
        index,
        id: request.getUint64(LeaseGrantRequest.id),
        ttlSeconds: request.getUint64(LeaseGrantRequest.ttl),
      });
    if (field === RaftRequest.leaseRevoke)
      this.leaseEvents.push({ index, id: request.getUint64(LeaseRevokeRequest.id), ttlSeconds: undefined });
  }
}

/** Returns undefined if the request cannot change a key. */
function listPossibleWrites(index: bigint, request: Operation | OtherRequest): PossibleWrites | undefined {
  const steps = listSteps(request);
  const putHashes = steps.flatMap((step) =>
    step.type === 'put' ? hashPut(step.key, step.keepsValue ? undefined : step.value) : [],
  );
  const deletedRanges = steps.filter((step) => step.type === 'delete');
  const revokesLease = request.type === 'other' && request.field === RaftRequest.leaseRevoke;
  const isPlainPut = request.type === 'put' && request.lease === 0n && !request.keepsValue && !request.keepsLease;
  const canWrite = putHashes.length > 0 || deletedRanges.length > 0 || revokesLease;
  return canWrite ? { index, putHashes, deletedRanges, revokesLease, isPlainPut } : undefined;
}

export function canCause({ putHashes, deletedRanges, revokesLease }: PossibleWrites, trace: RevisionTrace): boolean {
  if (trace.type === 'put') return putHashes.includes(trace.hash) || putHashes.includes(trace.keyHash);
  return (revokesLease && trace.hadLease) || deletedRanges.some((range) => isKeyInRange(trace.key, range));
}
