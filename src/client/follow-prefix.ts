import { linkSignals } from '../lib/abort.ts';
import { createUsageError, RaftError } from '../lib/errors.ts';
import { checkCall } from '../lib/sys/known-options.ts';
import { sleep } from '../lib/sys/sleep.ts';
import type { RaftClient, Store } from './client-types.ts';
import { isCausedByAbort, isTransientClusterError, OUTAGE_RETRY_MS } from './coordination/kv-connection.ts';
import type { IndexedValues, KvClient } from './kv-client.ts';
import { ADVICE } from './option-names.ts';
import type { WatchEvent } from './protocol/schema.ts';
import type { WatchNotice } from './watch.ts';

/**
 * Keeps one `Map` of the keys with a prefix current. Calls `onUpdate` with it after the first listing, and after changes.
 * The map is always a state that the store had, and does not change until the call has settled; the changes that
 * arrive meanwhile get one call. Waits for a cluster that is
 * down, and lists again after `compacted` or a rollback. Resolves when `signal` aborts or the client is closed.
 * `onNotice` gets `watching` once `onUpdate` has had a current map, and `waiting` when the map may be out of date.
 * It lists after the first notice of `watchBatches`, so a fake client must call `onNotice`.
 *
 * Errors: that of `onUpdate`, `not-permitted`, `configuration` if another cluster answers, and `compacted` if the keys
 * change too fast for the first listing.
 */
export async function followPrefix(
  client: RaftClient | Store,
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
  client: Store,
  prefix: string,
  signal: AbortSignal | undefined,
  notify?: (notice: WatchNotice) => void,
) {
  const values = new Map<string, string>();
  let hasValues = false;
  let reportedType: WatchNotice['type'] | undefined;
  const report = (notice: WatchNotice): void => {
    if (notice.type !== reportedType) notify?.(notice);
    reportedType = notice.type;
  };
  for (;;) {
    const stop = new AbortController();
    const unlink = linkSignals(stop, signal);
    try {
      let [lastNotice, isListed]: [WatchNotice | undefined, boolean] = [undefined, false];
      const changes = new WaitingChanges();
      const onNotice = (notice: WatchNotice): void => {
        lastNotice = notice;
        changes.wake();
        if (isListed) report(notice);
      };
      // A watch that ends without an error is the only sign that the client was closed.
      void changes.collect(client.watchBatches({ prefix, signal: stop.signal, onNotice }), () => stop.abort());
      // The watch starts before the listing, so that no write falls between them.
      await changes.waitUntil(() => lastNotice !== undefined);
      stop.signal.throwIfAborted();
      const listing = await listAtIndex(client, prefix, stop.signal);
      values.clear();
      for (const [key, value] of listing.values) values.set(key, value);
      yield values;
      [isListed, hasValues] = [true, true];
      if (lastNotice !== undefined) report(lastNotice);
      for (let taken = await changes.take(); !stop.signal.aborted; taken = await changes.take()) {
        const newChanges = taken.filter(({ index }) => index > listing.index);
        for (const change of newChanges) {
          if (change.type === 'put') values.set(change.key, change.value);
          else values.delete(change.key);
        }
        if (newChanges.length > 0) yield values;
      }
      return;
    } catch (error) {
      if (stop.signal.aborted) return;
      // A program that has a map can outlast the writers. One that waits for its first might never start.
      if (!canWatchAgain(error) || (error.code === 'compacted' && !hasValues)) throw error;
      report({ type: 'waiting', reason: error });
    } finally {
      stop.abort();
      unlink();
    }
    await sleep(OUTAGE_RETRY_MS, signal);
  }
}

/** A user's fake of the client has only `list`. With the index 0, no change of the watch is skipped. */
async function listAtIndex(client: Store, prefix: string, signal: AbortSignal): Promise<IndexedValues> {
  const listing = await (client as Partial<KvClient>).listAtIndex?.(prefix, { signal });
  return listing ?? { values: await client.list(prefix, { signal }), index: 0 };
}

/** Reads a watch while its consumer is busy, and keeps the last change of each key. Entries are never split. */
class WaitingChanges {
  readonly #changes = new Map<string, WatchEvent>();
  #end: { readonly error?: unknown } | undefined;
  wake = (): void => {};

  async collect(batches: AsyncIterable<readonly WatchEvent[]>, onEnd: () => void): Promise<void> {
    try {
      for await (const batch of batches) {
        for (const change of batch) this.#changes.set(change.key, change);
        this.wake();
      }
      this.#end = {};
      onEnd();
    } catch (error) {
      this.#end = { error };
    }
    this.wake();
  }

  /** Also returns when the watch ends, and throws its error. */
  async waitUntil(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      if (this.#end !== undefined && 'error' in this.#end) throw this.#end.error;
      if (this.#end !== undefined) return;
      await new Promise<void>((resolve) => (this.wake = resolve));
    }
  }

  async take(): Promise<readonly WatchEvent[]> {
    await this.waitUntil(() => this.#changes.size > 0);
    const changes = [...this.#changes.values()];
    this.#changes.clear();
    return changes;
  }
}
