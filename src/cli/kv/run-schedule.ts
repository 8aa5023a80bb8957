const FIRST_PAUSE_MS = 1_000;
const PAUSE_MAX_MS = 30_000;
const LONG_WAIT_MS = 30_000;

/** Runs a task on request, one run at a time. Requests during a run cause one more, and a failed run is repeated. */
export class RunSchedule {
  #isDue = false;
  #wake = (): void => {};
  #waitTimer: NodeJS.Timeout | undefined;
  readonly #onLongWait: (waitedMs: number) => void;

  /** Calls `onLongWait` once for each run that keeps a request waiting for long. */
  constructor(onLongWait: (waitedMs: number) => void) {
    this.#onLongWait = onLongWait;
  }

  readonly request = (): void => {
    if (!this.#isDue) this.#waitTimer = setTimeout(this.#onLongWait, LONG_WAIT_MS, LONG_WAIT_MS).unref();
    this.#isDue = true;
    this.#wake();
  };

  /** `tryRun` gets the pause that would follow its failure. Resolves once `stop` is aborted and no run is active. */
  async serve(tryRun: (pauseMs: number) => Promise<boolean>, stop: AbortSignal): Promise<void> {
    stop.addEventListener('abort', () => this.#wake());
    let pauseMs = FIRST_PAUSE_MS;
    let retryTimer: NodeJS.Timeout | undefined;
    for (;;) {
      if (!this.#isDue && !stop.aborted) await new Promise<void>((resolve) => (this.#wake = resolve));
      clearTimeout(retryTimer);
      clearTimeout(this.#waitTimer);
      if (stop.aborted) return;
      this.#isDue = false;
      const hasSucceeded = await tryRun(pauseMs);
      if (!hasSucceeded) retryTimer = setTimeout(this.request, pauseMs);
      pauseMs = hasSucceeded ? FIRST_PAUSE_MS : Math.min(2 * pauseMs, PAUSE_MAX_MS);
    }
  }
}
