import { RaftError } from '../../lib/errors.ts';
import { LOCK_WAITS_MAX } from '../../lib/limits.ts';
import type { MachineHost } from '../built-in-machine.ts';
import type { LeaseStore } from './lease-table.ts';

export interface LockWaitsDeps extends Pick<MachineHost, 'clock' | 'getLastApplied'> {
  readonly machine: LeaseStore;
}

/**
 * Holds the requests of clients that wait on this node for a lock. Any node can notify them, so waiting needs no
 * connection to the leader.
 */
export class LockWaits {
  readonly #deps: LockWaitsDeps;
  readonly #waits = new Set<{ readonly lease: number; end(): void }>();

  constructor(deps: LockWaitsDeps) {
    this.#deps = deps;
  }

  /** Resolves when the lease has left the queue of its lock, or after `waitMs`. Errors: `too-many`. */
  async waitWhileQueued(lease: number, waitMs: number): Promise<void> {
    if (waitMs === 0 || !this.#isQueued(lease)) return;
    if (this.#waits.size >= LOCK_WAITS_MAX)
      throw new RaftError(
        'too-many',
        'Too many requests wait for locks on this node. This one was refused.',
        {
          suggestions: ['Ask again later: the lease keeps its place in the queue.'],
        },
      );
    await new Promise<void>((resolve) => {
      const end = (): void => {
        cancelTimer();
        this.#waits.delete(wait);
        resolve();
      };
      const cancelTimer = this.#deps.clock.after(waitMs, end);
      const wait = { lease, end };
      this.#waits.add(wait);
    });
  }

  /** Resolves the waits whose lease has left its queue. Call it after entries are applied. */
  wake(): void {
    for (const { lease, end } of this.#waits) if (!this.#isQueued(lease)) end();
  }

  stop(): void {
    for (const { end } of this.#waits) end();
  }

  #isQueued(lease: number): boolean {
    const { getLastApplied, machine } = this.#deps;
    // A lease's id is the index of its entry. Until this node has applied that entry, the lease counts as queued.
    return getLastApplied() < lease || machine.leaseTable.isWaiting(lease);
  }
}
