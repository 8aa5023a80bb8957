import { RaftError, toRaftError } from '../../lib/errors.ts';
import { sleepOnClock } from '../../lib/time.ts';
import { isOutage, type KvConnection, OUTAGE_RETRY_MS } from './store.ts';
import type { Lease, RegisterOptions, Registration } from './types.ts';

/** The pause before retrying a write that was rejected for a reason that an operator must fix. */
const REJECTION_RETRY_MS = 5_000;

/** A key, and the lease with which it was written. */
export interface LeasedKey {
  readonly lease: Lease;
  readonly index: number;
}

/**
 * Calls `write`, and calls it again whenever the key may be gone. Rejects only if the first call fails: later ones
 * are retried.
 */
export async function keepKeyRegistered(
  store: KvConnection,
  key: string,
  write: () => Promise<LeasedKey>,
  { onChange }: RegisterOptions,
): Promise<Registration> {
  const first = await write();
  let { lease } = first;
  const released = new AbortController();
  const stopSignal = AbortSignal.any([store.closed, released.signal]);
  const writeAgain = async (loss: RaftError): Promise<void> => {
    let reportedCode: string | undefined;
    for (let reason = loss; !stopSignal.aborted; ) {
      if (reason.code !== reportedCode) onChange?.('lost', reason);
      reportedCode = reason.code;
      const next = await write().catch(toRaftError);
      if (!(next instanceof RaftError)) {
        // Release the old lease only after the new write, so that a key that still exists never disappears.
        await lease.release();
        lease = next.lease;
        return onChange?.('written');
      }
      reason = next;
      await sleepOnClock(store.clock, isOutage(next) ? OUTAGE_RETRY_MS : REJECTION_RETRY_MS, stopSignal);
    }
  };
  const keepAliveLoop = (async () => {
    while (!stopSignal.aborted) await writeAgain(await waitForKeyLoss(store, key, lease, stopSignal));
  })();
  return {
    index: first.index,
    async release() {
      released.abort();
      await keepAliveLoop;
      return await lease.release();
    },
  };
}

/**
 * Waits until the lease is lost or the key is deleted, and returns the reason. The key can vanish while the lease
 * lives, if another client overwrites it and that client's lease expires.
 */
async function waitForKeyLoss(
  store: KvConnection,
  key: string,
  lease: Lease,
  stopSignal: AbortSignal,
): Promise<RaftError> {
  const signal = AbortSignal.any([lease.signal, stopSignal]);
  for (;;) {
    await sleepOnClock(store.clock, lease.ttlMs / 2, signal);
    if (signal.aborted) return toRaftError(signal.reason);
    // Ignore errors: an outage is detected through the lease.
    const response = await store.send('get', { key }, { signal }).catch(() => undefined);
    if (response?.found === false) return new RaftError('answered-no', 'It was deleted.');
  }
}
