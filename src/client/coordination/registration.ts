import { once } from 'node:events';
import { beforeRetry, type Store } from './store.ts';
import type { Lease, RegisterOptions, Registration } from './types.ts';

/** A key, and the lease with which it was written. */
export interface LeasedKey {
  readonly lease: Lease;
  readonly index: number;
}

/** Calls `write`, and again whenever its lease is lost. Only the first call may fail. */
export async function keepWritten(
  { clock, closed }: Store,
  write: () => Promise<LeasedKey>,
  { onChange }: RegisterOptions,
): Promise<Registration> {
  let current = await write();
  let isReleased = false;
  const keep = async (): Promise<void> => {
    for (let isWritten = true; ; ) {
      const { signal } = current.lease;
      if (!signal.aborted) await once(signal, 'abort');
      if (isReleased || closed.aborted) return;
      if (isWritten) onChange?.('lost');
      // The old lease is left to expire, so that the key has no gap if the cluster still has it.
      const next = await write().catch(() => beforeRetry(clock));
      isWritten = next !== undefined;
      current = next ?? current;
      if (isReleased) return;
      if (isWritten) onChange?.('written');
    }
  };
  const keeping = keep();
  return {
    index: current.index,
    async release() {
      isReleased = true;
      // A write may be under way.
      if (current.lease.signal.aborted) await keeping;
      return await current.lease.release();
    },
  };
}
