import { linkSignals } from '../lib/abort.ts';
import { createUsageError, RaftError } from '../lib/errors.ts';
import { LEASE_TTL_MS_MAX } from '../lib/limits.ts';
import { readNumber } from '../lib/number-option.ts';
import { checkCall } from '../lib/sys/known-options.ts';
import type { RaftClient, Store } from './client-types.ts';
import type { Lock, LockOptions } from './coordination/types.ts';
import { claimRun } from './last-run.ts';
import { ADVICE, OPTION_NAMES } from './option-names.ts';

export interface WithLockOptions extends LockOptions {
  /**
   * Skips `work`, and resolves with undefined, if it last started less than this long ago on any host. A call may be
   * early by a tenth of this time, up to a minute, so a job that is called once in each period runs in each.
   */
  readonly atMostEveryMs?: number | undefined;
}

/**
 * Runs `work` under one lock or several, releases them once it has settled, and resolves with its result. The locks
 * are acquired and passed in the order of their names, so that two calls cannot deadlock. `waitMs` covers all of them.
 * The signal of `work` aborts if a lock is lost, or if `options.signal` aborts.
 *
 * Errors: that of `work`; otherwise `lease-lost` if a lock was lost, `stopping` if it was released early or the client
 * was closed, and those of `lock`.
 */
export function withLock<Result>(
  client: RaftClient | Store,
  names: string | readonly string[],
  work: (signal: AbortSignal, locks: readonly [Lock, ...Lock[]]) => Result,
  options?: LockOptions & { readonly atMostEveryMs?: undefined },
): Promise<Awaited<Result>>;
export function withLock<Result>(
  client: RaftClient | Store,
  name: string,
  work: (signal: AbortSignal, locks: readonly [Lock, ...Lock[]]) => Result,
  options: WithLockOptions,
): Promise<Awaited<Result> | undefined>;
export async function withLock(
  client: RaftClient | Store,
  names: string | readonly string[],
  work: (signal: AbortSignal, locks: readonly [Lock, ...Lock[]]) => unknown,
  options?: WithLockOptions,
): Promise<unknown> {
  if (typeof work !== 'function') throw createUsageError(`withLock got no function to run. ${ADVICE.withLock}`);
  checkCall('withLock', arguments, 3, [...OPTION_NAMES.lock, 'atMostEveryMs'], ADVICE.withLock);
  const sortedNames = typeof names === 'object' ? [...new Set(names)].sort() : [names];
  if (sortedNames.length === 0) throw createUsageError('withLock needs the name of at least one lock.');
  const { atMostEveryMs, ...lockOptions } = options ?? {};
  const intervalMs = readNumber('atMostEveryMs', atMostEveryMs, LEASE_TTL_MS_MAX, 1);
  if (intervalMs !== undefined && (sortedNames.length > 1 || Number(lockOptions.slots ?? 1) > 1))
    throw createUsageError('atMostEveryMs needs one lock with one slot.');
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
        .lock(name, { ...lockOptions, waitMs: remainingMs, signal: stop.signal })
        .catch((error: unknown) => Promise.reject(findLoss(locks) ?? error));
      locks.push(lock);
      unlinks.push(linkSignals(stop, lock.signal));
    }
    const held = [...locks] as [Lock, ...Lock[]];
    const lastRunMs = intervalMs && (await claimRun(client, held[0], intervalMs, performance.now() - startMs));
    if (lastRunMs !== undefined) return undefined;
    throwIfLost(locks);
    const result = await work(stop.signal, held);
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
