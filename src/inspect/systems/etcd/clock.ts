// Infers when and through which member an etcd request was made. A request ID (pkg/idutil) consists of the low 16
// bits of the member ID, 40 bits of the process start time in milliseconds, and an 8-bit counter that overflows into
// the time.

import type { LogEntry } from '../foreign-entry.ts';
import type { TimeHint } from '../foreign-replay.ts';
import { findKubernetesWriteTime } from './kubernetes/kubernetes.ts';
import { decodeEtcdRequest, decodeLegacyRequestId, type EtcdRequest } from './request.ts';

const COUNTER_BITS = 8;

/** The period of the 40-bit timestamp, about 34 years. It last wrapped around in November 2004. */
const TIMESTAMP_WRAP_MS = 2 ** 40;

/** The shortest time in which a member can restart and accept a request. */
const RESTART_GAP_MS_MIN = 500;

/** Infers approximate times for etcd entries, which have no timestamps, from request IDs and Kubernetes objects. */
export class EtcdClock {
  readonly #startMsByMember = new Map<bigint, number>();

  /** Returns a time hint for the entry, if there is one. Call it in log order. */
  observe({ command }: Pick<LogEntry, 'command'>): TimeHint | undefined {
    return this.inferTime(decodeEtcdRequest(command), command);
  }

  /** Returns a time hint for an already decoded entry. `request` is undefined if the command is not a v3 request. */
  inferTime(request: EtcdRequest | undefined, command: Uint8Array): TimeHint | undefined {
    if (request === undefined) return this.#detectProcessStart(decodeLegacyRequestId(command));
    return findObjectTimeHint(request.operation) ?? this.#detectProcessStart(request.header.id);
  }

  /**
   * Returns the start time in a request ID if this is the first request of a process. Only that request is close to
   * the time in its ID.
   */
  #detectProcessStart(id: bigint): TimeHint | undefined {
    if (id === 0n) return undefined;
    const startMs = TIMESTAMP_WRAP_MS + Number(BigInt.asUintN(48, id) >> BigInt(COUNTER_BITS));
    const member = id >> 48n;
    // Counter overflow advances the time by one millisecond per 256 requests, so allow a small difference.
    const isSameProcess = startMs - (this.#startMsByMember.get(member) ?? 0) < RESTART_GAP_MS_MIN;
    this.#startMsByMember.set(member, startMs);
    return isSameProcess ? undefined : { timeMs: startMs, is: 'after' };
  }
}

/** Returns the write time recorded in the Kubernetes object that an operation puts, if there is one. */
function findObjectTimeHint(operation: EtcdRequest['operation']): TimeHint | undefined {
  const [step] = operation.type === 'transaction' ? operation.success : [operation];
  const timeMs = step?.type === 'put' ? findKubernetesWriteTime(step.value) : undefined;
  return timeMs === undefined ? undefined : { timeMs, is: 'about' };
}
