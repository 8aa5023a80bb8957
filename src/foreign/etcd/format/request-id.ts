// Infers when and through which member an etcd request was made. A request ID (pkg/idutil) consists of the low 16
// bits of the member ID, 40 bits of the process start time in milliseconds, and an 8-bit counter that overflows into
// the time.

import type { ForeignMember, LogEntry } from '../../../inspect/model/foreign-entry.ts';
import type { TimeHint } from '../../../inspect/model/foreign-replay.ts';
import { findKubernetesWriteTimeMs } from '../../kubernetes/describe-object.ts';
import { formatEtcdId } from './describe-entry.ts';
import { decodeEtcdRequest, decodeNonV3RequestId, type EtcdRequest } from './request.ts';

const COUNTER_BITS = 8;

/** The period of the 40-bit timestamp, about 34 years. It last wrapped around in November 2004. */
const TIMESTAMP_WRAP_MS = 2 ** 40;

/** A lower bound for the time that a member needs to restart and accept a request. */
const RESTART_GAP_MS_MIN = 500;

/** How many low bits of the receiving member's ID form the high bits of a request ID (pkg/idutil). */
const MEMBER_ID_BITS = 16;

/** Infers approximate times for etcd entries, which have no timestamps, from request IDs and Kubernetes objects. */
export class EtcdClock {
  readonly #lastIdTimeMsByMember = new Map<bigint, number>();

  /** Estimates when the entry was written. Returns undefined if the entry gives no clue. Pass entries in log order. */
  observe({ command }: Pick<LogEntry, 'command'>): TimeHint | undefined {
    return this.inferTime(decodeEtcdRequest(command), command);
  }

  /** Like `observe`, for an already decoded entry. `request` is undefined if the command is not a v3 request. */
  inferTime(request: EtcdRequest | undefined, command: Uint8Array): TimeHint | undefined {
    if (request === undefined) return this.#detectProcessStart(decodeNonV3RequestId(command));
    return findKubernetesTimeHint(request.operation) ?? this.#detectProcessStart(request.header.id);
  }

  /**
   * If `id` is the first request ID of an etcd process, returns the process start time in it, as a lower bound on the
   * request's time. Returns undefined for later requests, which may come long after the start.
   */
  #detectProcessStart(id: bigint): TimeHint | undefined {
    if (id === 0n) return undefined;
    const idTimeMs = TIMESTAMP_WRAP_MS + Number(BigInt.asUintN(48, id) >> BigInt(COUNTER_BITS));
    const memberIdSuffix = id >> 48n;
    // Counter overflow advances the time by one millisecond per 256 requests, so allow a small difference.
    const isSameProcess = idTimeMs - (this.#lastIdTimeMsByMember.get(memberIdSuffix) ?? 0) < RESTART_GAP_MS_MIN;
    this.#lastIdTimeMsByMember.set(memberIdSuffix, idTimeMs);
    return isSameProcess ? undefined : { timeMs: idTimeMs, precision: 'after' };
  }
}

function findKubernetesTimeHint(operation: EtcdRequest['operation']): TimeHint | undefined {
  const [firstOperation] = operation.type === 'transaction' ? operation.success : [operation];
  const timeMs = firstOperation?.type === 'put' ? findKubernetesWriteTimeMs(firstOperation.value) : undefined;
  return timeMs === undefined ? undefined : { timeMs, precision: 'about' };
}

/** Maps a request ID to the name of the member that received the request. */
export class RequestOrigins {
  readonly #namesByIdSuffix = new Map<bigint, string>();

  addMember({ id, name }: ForeignMember): void {
    if (name !== undefined) this.#namesByIdSuffix.set(BigInt.asUintN(MEMBER_ID_BITS, BigInt(`0x${id}`)), name);
  }

  findMemberName(id: bigint): string | undefined {
    const memberIdSuffix = id >> 48n;
    return id === 0n ? undefined : (this.#namesByIdSuffix.get(memberIdSuffix) ?? `…${formatEtcdId(memberIdSuffix)}`);
  }
}
