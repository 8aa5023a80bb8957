import { isTransientClusterError } from '../../client/coordination/kv-connection.ts';
import { type Backlog, computeBacklog, lacksEntries } from '../../inspect/log/index/coverage.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import { TAIL_POLL_INTERVAL_MS } from '../../inspect/log/tail-log.ts';
import { toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import type { LogMirror, MirrorOptions } from '../../operate/staging/log-mirror.ts';

const RETRY_MS = 500;

/** Keeps the copy of a node's log current for `raft log inspect`. */
export class LiveLog {
  #problem: { readonly text: string; readonly view: LogMirror['view'] } | undefined;
  readonly #mirror: LogMirror;
  readonly #abortController = new AbortController();
  #firstFetch: Promise<string | undefined> | undefined;
  /** The progress or the failure of the snapshot's download; undefined if a new one may start. */
  #snapshotStatus: string | undefined;
  #onChange: (message?: string) => void = () => {};

  constructor(mirror: LogMirror) {
    this.#mirror = mirror;
  }

  /** Why the copy is not being updated. The next page ends that, long before a large download does. */
  get problem(): string | undefined {
    return this.#problem?.view === this.#mirror.view ? this.#problem?.text : undefined;
  }

  get backlog(): Backlog {
    const { coverage } = this.#mirror;
    return computeBacklog(coverage ? [coverage] : [], this.problem !== undefined);
  }

  /** Resolves with the first page, and continues in the background. `fetchLog` may return a warning. */
  startFetching(fetchLog: (options: MirrorOptions) => Promise<string | undefined>): Promise<void> {
    return new Promise((resolve, reject) => {
      const options = {
        signal: this.#abortController.signal,
        timeoutMs: CLIENT_TIMEOUT_MS,
        onProgress: () => resolve(),
      };
      // If a later page fails, the next poll resumes or reports it.
      this.#firstFetch = fetchLog(options).catch((error) => void reject(error));
    });
  }

  /** Fetches what is new. Returns a message if contact was lost or restored. Throws if waiting would not help. */
  async poll(): Promise<string | undefined> {
    const { signal } = this.#abortController;
    const wasLost = this.problem !== undefined;
    if (wasLost) await sleep(RETRY_MS, signal);
    try {
      const options = { signal, timeoutMs: CLIENT_TIMEOUT_MS };
      await this.#mirror.update(options);
      await this.#mirror.fetchEarlier(options);
      return wasLost ? 'Reconnected.' : undefined;
    } catch (error) {
      if (!isOutage(error)) throw error;
      this.#problem = { text: `Lost contact, retrying. ${toRaftError(error).message}`, view: this.#mirror.view };
      return wasLost ? undefined : this.problem;
    }
  }

  /** Polls until disposal or a lasting failure. Calls `onChange` when the screen has something new to show. */
  async keepCurrent(onChange: (message?: string) => void): Promise<void> {
    const { signal } = this.#abortController;
    this.#onChange = (message) => signal.aborted || onChange(message);
    void this.#firstFetch?.then(this.#onChange);
    try {
      while (!signal.aborted) {
        if (await this.poll()) this.#onChange();
        if (!lacksEntries(this.#mirror.coverage)) await sleep(TAIL_POLL_INTERVAL_MS, signal);
      }
    } catch (error) {
      this.#problem = { text: `No longer updated. ${toRaftError(error).message}`, view: this.#mirror.view };
      this.#onChange();
    }
  }

  /** Returns undefined if the log can be replayed. Otherwise fetches the snapshot, and returns what to show meanwhile. */
  requestSnapshot({ segments: [{ firstIndex = 1n }], snapshotIndex = 0n }: LogLocation): string | undefined {
    if (firstIndex <= snapshotIndex + 1n) return undefined;
    if (this.backlog.earlierCount > 0) return 'Waiting for the earlier entries.';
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
    this.#snapshotStatus = formatProgress(0, 1);
    try {
      await this.#mirror.fetchSnapshot({
        signal,
        onProgress: (done, total) => setStatus(formatProgress(done, total)),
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
export function isOutage(error: unknown): boolean {
  return isTransientClusterError(error) || toRaftError(error).code === 'unsupported';
}

function formatProgress(done: number, total: number): string {
  return `Fetching the snapshot: ${done < total ? Math.floor((100 * done) / total) : 100}%`;
}
