import { RaftError } from '../../lib/errors.ts';
import { LOCK_WAITS_MAX } from '../../lib/limits.ts';
import type { MachineHost } from '../../raft/machine-service.ts';
import { findLease, type LeaseStore } from './lease-table.ts';

export interface LockWaitersDeps extends Pick<MachineHost, 'clock' | 'getLastApplied'> {
  readonly machine: LeaseStore;
}

/** Serves long polls for locks. Any node can do so without the leader, since it applies the lock grants itself. */
export class LockWaiters {
  readonly #deps: LockWaitersDeps;
  readonly #waits = new Set<{ isQueued(): boolean; end(): void }>();

  constructor(deps: LockWaitersDeps) {
    this.#deps = deps;
  }

  /** Resolves when the lease has left the queue of its lock, or after `waitMs`. Throws `too-many`. */
  async waitWhileQueued(leaseId: number, waitMs: number, scopedCaller?: string): Promise<void> {
    const isQueued = () => this.#isQueued(leaseId, scopedCaller);
    if (waitMs === 0 || !isQueued()) return;
    if (this.#waits.size >= LOCK_WAITS_MAX)
      throw new RaftError('too-many', 'Too many requests are waiting for locks on this node. This one was refused.', {
        suggestions: ['Ask again later: the lease keeps its place in the queue.'],
      });
    await new Promise<void>((resolve) => {
      const end = (): void => {
        cancelTimer();
        this.#waits.delete(wait);
        resolve();
      };
      const cancelTimer = this.#deps.clock.after(waitMs, end);
      const wait = { isQueued, end };
      this.#waits.add(wait);
    });
  }

  /** Resolves the waits whose lease has left its queue. Call it after entries are applied. */
  wakeDequeued(): void {
    for (const { isQueued, end } of this.#waits) if (!isQueued()) end();
  }

  stop(): void {
    for (const { end } of this.#waits) end();
  }

  #isQueued(leaseId: number, scopedCaller: string | undefined): boolean {
    const { getLastApplied, machine } = this.#deps;
    // A lease's id is the index of its entry. Until this node has applied that entry, the lease counts as queued.
    if (getLastApplied() < leaseId) return true;
    return machine.leaseTable.isWaiting(leaseId) && findLease(machine.leaseTable, leaseId, scopedCaller) !== undefined;
  }
}
