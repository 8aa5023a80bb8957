import { RaftError, toRaftError } from '../../lib/errors.ts';
import { sleepOnClock } from '../../lib/time.ts';
import { isOutage, RETRY_MS, type Store } from './store.ts';
import type { Lease, RegisterOptions, Registration } from './types.ts';

/** The pause after a refusal that somebody has to correct, in milliseconds. */
const REFUSED_MS = 5_000;

/** A key, and the lease with which it was written. */
export interface LeasedKey {
  readonly lease: Lease;
  readonly index: number;
}

/** Calls `write`, and again whenever the key may be gone. Only the first call may fail. */
export async function keepWritten(
  store: Store,
  key: string,
  write: () => Promise<LeasedKey>,
  { onChange }: RegisterOptions,
): Promise<Registration> {
  const first = await write();
  let { lease } = first;
  const released = new AbortController();
  const ended = AbortSignal.any([store.closed, released.signal]);
  const writeAgain = async (loss: RaftError): Promise<void> => {
    let told: string | undefined;
    for (let reason = loss; !ended.aborted; ) {
      if (reason.code !== told) onChange?.('lost', reason);
      told = reason.code;
      const next = await write().catch(toRaftError);
      if (!(next instanceof RaftError)) {
        // Only now, so that the key has no gap if the cluster still had it.
        await lease.release();
        lease = next.lease;
        return onChange?.('written');
      }
      reason = next;
      await sleepOnClock(store.clock, isOutage(next) ? RETRY_MS : REFUSED_MS, ended);
    }
  };
  const keeping = (async () => {
    while (!ended.aborted) await writeAgain(await lossOf(store, key, lease, ended));
  })();
  return {
    index: first.index,
    async release() {
      released.abort();
      await keeping;
      return await lease.release();
    },
  };
}

/** Waits until the lease is lost or the key is gone. Another client may have written it, and taken it along. */
async function lossOf(store: Store, key: string, lease: Lease, ended: AbortSignal): Promise<RaftError> {
  const signal = AbortSignal.any([lease.signal, ended]);
  for (;;) {
    await sleepOnClock(store.clock, lease.ttlMs / 2, signal);
    if (signal.aborted) return toRaftError(signal.reason);
    // An outage shows in the lease.
    const answer = await store.send('get', { key }, { signal }).catch(() => undefined);
    if (answer?.found === false) return new RaftError('answered-no', 'It was deleted.');
  }
}
