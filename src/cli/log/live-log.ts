import { isTransientClusterError } from '../../client/coordination/kv-connection.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import { TAIL_POLL_INTERVAL_MS } from '../../inspect/log/tail-log.ts';
import { toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import type { LogMirror, MirrorOptions } from '../../operate/staging/log-mirror.ts';

const RETRY_MS = 500;

/** Keeps the copy of a node's log current for `raft log inspect`. */
export class LiveLog {
  /** Why the copy is not being updated. */
  problem: string | undefined;
  readonly #mirror: LogMirror;
  readonly #abortController = new AbortController();
  #firstFetch: Promise<string | undefined> | undefined;
  /** The progress or the failure of the snapshot's download; undefined if a new one may start. */
  #snapshotStatus: string | undefined;
  #onChange: (message?: string) => void = () => {};

  constructor(mirror: LogMirror) {
    this.#mirror = mirror;
  }

  /** Resolves with the first page, and continues in the background. `fetchLog` may return a warning. */
  startFetching(fetchLog: (options: MirrorOptions) => Promise<string | undefined>): Promise<void> {
    return new Promise((resolve, reject) => {
      const onProgress = (done: number, total: number) => {
        resolve();
        this.#onChange(formatProgress('log', done, total));
      };
      // If a later page fails, the next poll resumes or reports it.
      this.#firstFetch = fetchLog({ signal: this.#abortController.signal, onProgress }).catch(
        (error) => void reject(error),
      );
    });
  }

  /** Fetches what is new. Returns a message if contact was lost or restored. Throws if waiting would not help. */
  async poll(): Promise<string | undefined> {
    const { signal } = this.#abortController;
    const wasLost = this.problem !== undefined;
    if (wasLost) await sleep(RETRY_MS, signal);
    try {
      await this.#mirror.update({ signal, timeoutMs: CLIENT_TIMEOUT_MS });
      this.problem = undefined;
      return wasLost ? 'Reconnected.' : undefined;
    } catch (error) {
      if (!isOutage(error)) throw error;
      this.problem = `Lost contact, retrying. ${toRaftError(error).message}`;
      return wasLost ? undefined : this.problem;
    }
  }

  /** Polls until disposal or a lasting failure. Calls `onChange` when the screen has something new to show. */
  async keepCurrent(onChange: (message?: string) => void): Promise<void> {
    const { signal } = this.#abortController;
    this.#onChange = (message) => signal.aborted || onChange(message);
    this.#onChange(await this.#firstFetch);
    try {
      for (; !signal.aborted; await sleep(TAIL_POLL_INTERVAL_MS, signal)) if (await this.poll()) this.#onChange();
    } catch (error) {
      this.problem = `No longer updated. ${toRaftError(error).message}`;
      this.#onChange();
    }
  }

  /** Returns undefined if the log can be replayed. Otherwise fetches the snapshot, and returns what to show meanwhile. */
  requestSnapshot({ segments: [{ firstIndex = 1n }], snapshotIndex = 0n }: LogLocation): string | undefined {
    if (firstIndex <= snapshotIndex + 1n) return undefined;
    if (this.#snapshotStatus === undefined) void this.#fetchSnapshot();
    return this.#snapshotStatus;
  }

  [Symbol.dispose](): void {
    this.#abortController.abort();
  }

  async #fetchSnapshot(): Promise<void> {
    const { signal } = this.#abortController;
    const setStatus = (status: string | undefined) => {
      this.#snapshotStatus = status;
      this.#onChange();
    };
    this.#snapshotStatus = formatProgress('snapshot', 0, 1);
    try {
      await this.#mirror.fetchSnapshot({
        signal,
        onProgress: (done, total) => setStatus(formatProgress('snapshot', done, total)),
      });
    } catch (error) {
      setStatus(toRaftError(error).message);
      if (!isOutage(error)) return;
    }
    await sleep(RETRY_MS, signal);
    setStatus(undefined);
  }
}

/** While a node is down, a proxy in front of it answers like another program: `unsupported`. */
function isOutage(error: unknown): boolean {
  return isTransientClusterError(error) || toRaftError(error).code === 'unsupported';
}

function formatProgress(what: string, done: number, total: number): string {
  return `Fetching the ${what}: ${done < total ? Math.floor((100 * done) / total) : 100}%`;
}
