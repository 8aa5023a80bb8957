// Summarizes consecutive, committed entries of a log, and finds the revisions that some of them made.

import { ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import { crc32 } from '../../../../logfmt/crc.ts';
import {
  CompactionRequest,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  RaftRequest,
} from '../../../etcd/format/messages.ts';
import type { LogEntry } from '../../foreign-entry.ts';
import {
  type BinaryKey,
  changesAlarms,
  changesUsers,
  decodeEtcdRequest,
  isKeyInRange,
  type KeyRange,
  listSteps,
  type OtherRequest,
  type RequestHeader,
} from '../request.ts';
import { isSound, type RecordCopy } from './evidence.ts';
import { getRevision, type Position } from './positions.ts';

/** The state after the entry `index` is that at `revision`. */
export interface Pairing {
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

export class LogSurvey {
  readonly first: bigint;
  last: bigint;
  /** The changes of users, roles and alarms. */
  readonly settingChanges: SettingChange[] = [];
  readonly leaseEvents: LeaseEvent[] = [];
  firstPutIndex: bigint | undefined;
  /** For each key and value, the first and the last entry that puts it, in any branch. */
  readonly #puts = new Map<string, readonly [first: bigint, last: bigint]>();
  readonly #compactions: Pairing[] = [];
  readonly #comparedKeys = new Set<BinaryKey>();
  readonly #comparedRanges = new Map<string, KeyRange>();
  readonly #keysWithKeptValue = new Set<BinaryKey>();

  constructor(first: bigint) {
    this.first = first;
    this.last = first - 1n;
  }

  add({ index, command }: LogEntry): void {
    this.last = index;
    const request = decodeEtcdRequest(command);
    if (request === undefined) return;
    for (const step of listSteps(request.operation)) {
      if (step.type === 'other') this.#addOther(index, request.header, step);
      else if (step.type === 'put' && step.keepsValue) this.#keysWithKeptValue.add(step.key);
      else if (step.type === 'put') {
        const name = namePut({ key: step.key, valueCrc: crc32(step.value) | 0 });
        this.#puts.set(name, [this.#puts.get(name)?.[0] ?? index, index]);
        this.firstPutIndex ??= index;
      } else if (step.type === 'transaction')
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
  findCompaction(moment: Pairing): number {
    const earlier = this.#compactions.filter(
      ({ index, revision }) => index <= moment.index && revision <= moment.revision,
    );
    return earlier.reduce((last, { revision }) => Math.max(last, revision), 0);
  }

  /** Returns the first entry that puts the key and value of a record. */
  findPut(copy: RecordCopy): bigint | undefined {
    return this.#puts.get(namePut(copy))?.[0];
  }

  /** Whether no entry can have made a record. A put that keeps the value can make any. */
  lacksPut(copy: RecordCopy): boolean {
    return this.findPut(copy) === undefined && !this.#keysWithKeptValue.has(copy.key);
  }

  /** Pairs each record with the entry that made it, if no other entry or record has the same key and value. */
  pairWith(copies: readonly RecordCopy[]): readonly Pairing[] {
    const positions = new Map<string, Position | undefined>();
    for (const copy of copies) {
      const name = namePut(copy);
      if (copy.isDelete || !isSound(copy) || !this.#puts.has(name) || this.#keysWithKeptValue.has(copy.key)) continue;
      positions.set(name, !positions.has(name) || positions.get(name) === copy.position ? copy.position : undefined);
    }
    const pairings: Pairing[] = [];
    for (const [name, position] of positions) {
      const [index = 0n, lastIndex] = this.#puts.get(name) ?? [];
      if (position !== undefined && index === lastIndex) pairings.push({ index, revision: getRevision(position) });
    }
    // An entry may repeat a put whose original is not in the log. Such a pair does not fit between its neighbours.
    const distinct = pairings.filter((pairing, i) => pairing.index !== pairings[i - 1]?.index);
    return distinct.filter((pairing, i) => canFollow(distinct[i - 1], pairing) && canFollow(pairing, distinct[i + 1]));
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

function namePut({ key, valueCrc }: Pick<RecordCopy, 'key' | 'valueCrc'>): string {
  return `${valueCrc} ${key}`;
}

/** An entry makes at most one revision. */
function canFollow(earlier: Pairing | undefined, later: Pairing | undefined): boolean {
  if (earlier === undefined || later === undefined) return true;
  return earlier.revision < later.revision && later.revision - earlier.revision <= later.index - earlier.index;
}
