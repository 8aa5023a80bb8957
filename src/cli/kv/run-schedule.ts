const FIRST_PAUSE_MS = 1_000;
const PAUSE_MAX_MS = 30_000;

/** Runs a task on request, one run at a time. Requests during a run cause one more, and a failed run is repeated. */
export class RunSchedule {
  #isDue = false;
  #wake = (): void => {};

  readonly request = (): void => {
    this.#isDue = true;
    this.#wake();
  };

  /** `tryRun` gets the pause that would follow its failure. Resolves once `stop` is aborted and no run is active. */
  async serve(tryRun: (pauseMs: number) => Promise<boolean>, stop: AbortSignal): Promise<void> {
    stop.addEventListener('abort', this.request);
    let pauseMs = FIRST_PAUSE_MS;
    let retryTimer: NodeJS.Timeout | undefined;
    for (;;) {
      if (!this.#isDue && !stop.aborted) await new Promise<void>((resolve) => (this.#wake = resolve));
      clearTimeout(retryTimer);
      if (stop.aborted) return;
      this.#isDue = false;
      const hasSucceeded = await tryRun(pauseMs);
      if (!hasSucceeded) retryTimer = setTimeout(this.request, pauseMs);
      pauseMs = hasSucceeded ? FIRST_PAUSE_MS : Math.min(2 * pauseMs, PAUSE_MAX_MS);
    }
  }
}
