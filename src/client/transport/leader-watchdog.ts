import { linkSignals } from '../../lib/abort.ts';

/** If a request is unanswered for this long, the watchdog checks whether the leader hangs. */
const WATCHDOG_INTERVAL_MS = 300;

interface PendingRequest {
  readonly server: string;
  readonly startedMs: number;
  readonly abortController: AbortController;
}

/**
 * Cancels requests to a hung leader as soon as another node is elected. A paused or starved process keeps its
 * connections open, so these requests would otherwise wait for their full timeout.
 */
export class LeaderWatchdog {
  readonly #isReplaced: (server: string) => Promise<boolean>;
  /** Requests in flight, oldest first. */
  readonly #pending = new Set<PendingRequest>();
  /** Controllers are reused, because creating one is slow. */
  readonly #spareControllers: AbortController[] = [];
  #timer: NodeJS.Timeout | undefined;

  /** `isReplaced` checks whether another node has replaced `server` as the leader. It must not reject. */
  constructor(isReplaced: (server: string) => Promise<boolean>) {
    this.#isReplaced = isReplaced;
  }

  /** Calls `send` with a signal that is aborted with `callSignal`, or if `server` hangs and is replaced as the leader. */
  async guard<T>(
    server: string,
    callSignal: AbortSignal | undefined,
    send: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const abortController = this.#spareControllers.pop() ?? new AbortController();
    const unlink = linkSignals(abortController, callSignal);
    const request = { server, startedMs: performance.now(), abortController };
    this.#pending.add(request);
    this.#timer ??= this.#scheduleCheck();
    try {
      return await send(abortController.signal);
    } finally {
      unlink();
      this.#pending.delete(request);
      if (!abortController.signal.aborted) this.#spareControllers.push(abortController);
    }
  }

  #scheduleCheck(): NodeJS.Timeout {
    return setTimeout(() => void this.#checkOldestRequest(), WATCHDOG_INTERVAL_MS).unref();
  }

  async #checkOldestRequest(): Promise<void> {
    const [oldest] = this.#pending;
    if (oldest !== undefined && performance.now() - oldest.startedMs >= WATCHDOG_INTERVAL_MS) {
      const isReplaced = await this.#isReplaced(oldest.server);
      for (const { server, abortController } of this.#pending)
        if (isReplaced && server === oldest.server) abortController.abort();
    }
    this.#timer = this.#pending.size > 0 ? this.#scheduleCheck() : undefined;
  }
}
