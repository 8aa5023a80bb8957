import { setImmediate } from 'node:timers/promises';
import { CLIENT_TIMEOUT_MS } from '../lib/limits.ts';
import { sleep } from '../lib/sys/sleep.ts';

/** The writes and plain reads that a node's client has begun. Stopping the node would leave their outcome unknown. */
export class ClientCalls {
  readonly #pending = new Set<Promise<unknown>>();

  readonly track = <Result>(call: Promise<Result>): Promise<Result> => {
    this.#pending.add(call);
    return call.finally(() => this.#pending.delete(call));
  };

  /** Waits a limited time. Later calls do not count, or a caller that never pauses would use up all of it. */
  async drain(signal: AbortSignal): Promise<void> {
    // A series that has just begun is still collecting its commands.
    await setImmediate();
    const settled = new AbortController();
    void Promise.allSettled(this.#pending).then(() => settled.abort());
    await sleep(CLIENT_TIMEOUT_MS, AbortSignal.any([settled.signal, signal]));
  }
}
