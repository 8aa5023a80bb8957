import { onAbort } from '../lib/abort.ts';

/** Tells a watch where the writes are that its client has started since the watch was created. */
export interface WatchStart {
  /** Waits for those writes, and resolves with the lowest of their indexes; undefined if none has succeeded. */
  findFirstIndex(signal: AbortSignal): Promise<number | undefined>;
  /** Stops looking at new writes, because the watch has its start index or has ended. */
  close(): void;
}

/**
 * Lets a watch begin before its own client's writes, although it connects only when it is read. The writes never wait
 * for a watch, and an unread watch holds no connection.
 */
export class OwnWrites {
  readonly #starts = new Set<{ lowestIndex: Promise<number> }>();

  open(): WatchStart {
    const start = { lowestIndex: Promise.resolve(Number.POSITIVE_INFINITY) };
    this.#starts.add(start);
    return {
      findFirstIndex: (signal) =>
        new Promise((resolve) => {
          const unsubscribe = onAbort(signal, () => resolve(undefined));
          void start.lowestIndex.then((index) => resolve(Number.isFinite(index) ? index : undefined)).then(unsubscribe);
        }),
      close: () => void this.#starts.delete(start),
    };
  }

  /** Takes each call as it starts, and returns it. */
  observe<Result>(call: Promise<Result>, getIndex: (result: Result) => number | undefined): Promise<Result> {
    for (const start of this.#starts) {
      const onResult = (result: Result) => {
        const index = getIndex(result);
        // A call that starts from now on gets a higher index.
        if (index !== undefined) this.#starts.delete(start);
        return index ?? Number.POSITIVE_INFINITY;
      };
      const indexes = Promise.all([start.lowestIndex, call.then(onResult, () => Number.POSITIVE_INFINITY)]);
      start.lowestIndex = indexes.then((both) => Math.min(...both));
    }
    return call;
  }
}
