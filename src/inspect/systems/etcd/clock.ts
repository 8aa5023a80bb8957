import type { LogEntry } from '../foreign-entry.ts';
import type { TimeHint } from '../foreign-replay.ts';
import { writeTime } from './kubernetes/kubernetes.ts';
import { decodeRequest, otherId, type RaftRequest } from './request.ts';

/**
 * The ID of a request says where it comes from (pkg/idutil): the lower 16 bits of the member's own ID, 40 bits of the
 * milliseconds at which that process started, and 8 bits that count on into these.
 */
const COUNT_BITS = 8;

/** 40 bits of milliseconds begin anew after 34 years: last in November 2004. */
const ERA_MS = 2 ** 40;

/** No member restarts faster and takes a request. */
const NEW_START_MS = 500;

/** The entries of etcd have no times. Some say when they were written all the same. */
export class EtcdClock {
  readonly #startsMs = new Map<bigint, number>();

  /** Entries must come in order. */
  see({ command }: Pick<LogEntry, 'command'>): TimeHint | undefined {
    return this.timeOf(decodeRequest(command), command);
  }

  /** `request` is undefined if the command is none. */
  timeOf(request: RaftRequest | undefined, command: Uint8Array): TimeHint | undefined {
    if (request === undefined) return this.#start(otherId(command));
    return writtenAt(request.operation) ?? this.#start(request.header.id);
  }

  /** Only the first request of a process is close to the time in its ID. */
  #start(id: bigint): TimeHint | undefined {
    if (id === 0n) return undefined;
    const startMs = ERA_MS + Number(BigInt.asUintN(48, id) >> BigInt(COUNT_BITS));
    const member = id >> 48n;
    // The count moves this time on by a millisecond for 256 requests.
    const isSame = startMs - (this.#startsMs.get(member) ?? 0) < NEW_START_MS;
    this.#startsMs.set(member, startMs);
    return isSame ? undefined : { timeMs: startMs, is: 'after' };
  }
}

/** Some objects of Kubernetes say when they were written. */
function writtenAt(operation: RaftRequest['operation']): TimeHint | undefined {
  const [step] = operation.type === 'transaction' ? operation.success : [operation];
  const timeMs = step?.type === 'put' ? writeTime(step.value) : undefined;
  return timeMs === undefined ? undefined : { timeMs, is: 'about' };
}
