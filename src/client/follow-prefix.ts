import { linkSignals } from '../lib/abort.ts';
import { createUsageError, RaftError } from '../lib/errors.ts';
import { checkCall } from '../lib/sys/known-options.ts';
import { sleep } from '../lib/sys/sleep.ts';
import type { RaftClient } from './client-types.ts';
import { isCausedByAbort, isTransientClusterError, OUTAGE_RETRY_MS } from './coordination/kv-connection.ts';
import { ADVICE } from './option-names.ts';
import type { WatchEvent } from './protocol/schema.ts';
import type { WatchNotice } from './watch.ts';

/**
 * Keeps one `Map` of the keys with a prefix current. Calls `onUpdate` with it after the first listing, and after each
 * log entry that changes those keys. The map does not change until that call has settled. Waits for a cluster that is
 * down, and lists again after `compacted` or a rollback. Resolves when `signal` aborts or the client is closed.
 * `onNotice` gets `watching` once `onUpdate` has had a current map, and `waiting` when the map may be out of date.
 * It lists after the first notice of `watchBatches`, so a fake client must call `onNotice`.
 *
 * Errors: that of `onUpdate`, `not-permitted`, and `configuration` if another cluster answers.
 */
export async function followPrefix(
  client: RaftClient,
  prefix: string,
  onUpdate: (values: Map<string, string>) => unknown,
  options?: { readonly signal?: AbortSignal; onNotice?(notice: WatchNotice): void },
): Promise<void> {
  if (typeof prefix !== 'string' || typeof onUpdate !== 'function')
    throw createUsageError(`followPrefix needs a string and a function. ${ADVICE.followPrefix}`);
  checkCall('followPrefix', arguments, 3, ['signal', 'onNotice'], ADVICE.followPrefix);
  const signal = options?.signal;
  try {
    for await (const values of trackPrefix(client, prefix, signal, options?.onNotice)) await onUpdate(values);
  } catch (error) {
    if (signal === undefined || !isCausedByAbort(error, signal)) throw error;
  }
}

/** Whether a new watch can succeed after this error. It does not continue the old one, so read the keys again. */
export function canWatchAgain(error: unknown): error is RaftError {
  if (!(error instanceof RaftError)) return false;
  return 'isRollback' in error || error.code === 'compacted' || isTransientClusterError(error);
}

/** Yields the same map after each update. The consumer's errors do not reach a generator, so they are never retried. */
async function* trackPrefix(
  client: RaftClient,
  prefix: string,
  signal: AbortSignal | undefined,
  notify?: (notice: WatchNotice) => void,
) {
  const values = new Map<string, string>();
  let reportedType: WatchNotice['type'] | undefined;
  const report = (notice: WatchNotice): void => {
    if (notice.type !== reportedType) notify?.(notice);
    reportedType = notice.type;
  };
  for (;;) {
    const stop = new AbortController();
    const unlink = linkSignals(stop, signal);
    let batches: AsyncIterator<readonly WatchEvent[]> | undefined;
    try {
      let [lastNotice, isListed, onStart]: [WatchNotice | undefined, boolean, () => void] = [
        undefined,
        false,
        () => {},
      ];
      const started = new Promise<void>((resolve) => (onStart = resolve));
      const onNotice = (notice: WatchNotice): void => {
        lastNotice = notice;
        onStart();
        if (isListed) report(notice);
      };
      batches = client.watchBatches({ prefix, signal: stop.signal, onNotice })[Symbol.asyncIterator]();
      // A watch that ends without an error is the only sign that the client was closed.
      const firstBatch = batches.next().then((next) => {
        if (next.done) stop.abort();
        return next;
      });
      // The watch starts before the listing, so that no write falls between them.
      await Promise.race([started, firstBatch]);
      stop.signal.throwIfAborted();
      const listing = await client.list(prefix, { signal: stop.signal });
      values.clear();
      for (const [key, value] of listing) values.set(key, value);
      yield values;
      isListed = true;
      if (lastNotice !== undefined) report(lastNotice);
      for (let next = await firstBatch; !next.done && !stop.signal.aborted; next = await batches.next()) {
        for (const change of next.value) {
          if (change.type === 'put') values.set(change.key, change.value);
          else values.delete(change.key);
        }
        yield values;
      }
      return;
    } catch (error) {
      if (stop.signal.aborted) return;
      if (!canWatchAgain(error)) throw error;
      report({ type: 'waiting', reason: error });
    } finally {
      stop.abort();
      unlink();
      void batches?.return?.();
    }
    await sleep(OUTAGE_RETRY_MS, signal);
  }
}
