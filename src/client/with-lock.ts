import { linkSignals } from '../lib/abort.ts';
import { createUsageError, RaftError } from '../lib/errors.ts';
import { readNumber } from '../lib/number-option.ts';
import { checkCall } from '../lib/sys/known-options.ts';
import type { RaftClient } from './client-types.ts';
import type { Lock, LockOptions } from './coordination/types.ts';
import { ADVICE, OPTION_NAMES } from './option-names.ts';

/**
 * Runs `work` under one lock or several, releases them once it has settled, and resolves with its result. The locks
 * are acquired and passed in the order of their names, so that two calls cannot deadlock. `waitMs` covers all of them.
 * The signal of `work` aborts if a lock is lost, or if `options.signal` aborts.
 *
 * Errors: that of `work`; otherwise `lease-lost` if a lock was lost, `stopping` if it was released early or the client
 * was closed, and those of `lock`.
 */
export async function withLock<Result>(
  client: RaftClient,
  names: string | readonly string[],
  work: (signal: AbortSignal, locks: readonly [Lock, ...Lock[]]) => Result,
  options?: LockOptions,
): Promise<Awaited<Result>> {
  if (typeof work !== 'function') throw createUsageError(`withLock got no function to run. ${ADVICE.withLock}`);
  checkCall('withLock', arguments, 3, OPTION_NAMES.lock, ADVICE.withLock);
  const sortedNames = typeof names === 'object' ? [...new Set(names)].sort() : [names];
  if (sortedNames.length === 0) throw createUsageError('withLock needs the name of at least one lock.');
  const waitMs = readNumber('waitMs', options?.waitMs);
  const startMs = performance.now();
  const stop = new AbortController();
  const unlinks = [linkSignals(stop, options?.signal)];
  const locks: Lock[] = [];
  try {
    for (const name of sortedNames) {
      const remainingMs = waitMs && Math.max(0, Math.ceil(waitMs - (performance.now() - startMs)));
      // The loss of an earlier lock cancels this wait, and is then the error to report.
      const lock = await client
        .lock(name, { ...options, waitMs: remainingMs, signal: stop.signal })
        .catch((error: unknown) => Promise.reject(findLoss(locks) ?? error));
      locks.push(lock);
      unlinks.push(linkSignals(stop, lock.signal));
    }
    throwIfLost(locks);
    const result = await work(stop.signal, [...locks] as [Lock, ...Lock[]]);
    throwIfLost(locks);
    return result;
  } finally {
    await Promise.all(locks.map((lock) => lock.release()));
    for (const unlink of unlinks) unlink();
  }
}

function throwIfLost(locks: readonly Lock[]): void {
  const loss = findLoss(locks);
  if (loss !== undefined) throw loss;
}

/** A signal depends on a timer, so only `remainingMs` shows a loss right after the event loop was blocked. */
function findLoss(locks: readonly Lock[]): unknown {
  const lost = locks.find((lock) => lock.remainingMs() <= 0 || lock.signal.aborted);
  return lost && (lost.signal.reason ?? new RaftError('lease-lost', `The lock ${JSON.stringify(lost.name)} expired.`));
}
