import { getErrorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { sleep } from '../lib/sys/sleep.ts';

/** The delay before a failed task is retried. The leader must retry, because no other node runs the task. */
const RETRY_DELAY_MS = 1_000;

/** How long a stopping node waits for its tasks to return after it has aborted them. */
const STOP_WAIT_MS = 5_000;

/** Runs while a node leads. Each new leader has a higher `term`, so other systems can use it as a fencing token. */
export type LeaderTask = (signal: AbortSignal, leadership: { readonly term: number }) => unknown;

interface LeadershipPeriod {
  readonly term: number;
  readonly controller: AbortController;
}

/** Runs tasks once for each term in which this node leads. */
export class Leadership {
  readonly #logger: Logger;
  /** The latest run of each task. A new run waits for it, so that two runs of a task never overlap in one process. */
  readonly #runs = new Map<{ readonly task: LeaderTask }, Promise<void>>();
  #period: LeadershipPeriod | undefined;
  #isClosed = false;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  get isLeader(): boolean {
    return this.#period !== undefined;
  }

  add(task: LeaderTask): void {
    const registration = { task };
    this.#runs.set(registration, this.#period ? this.#run(task, this.#period, undefined) : Promise.resolve());
  }

  /** Aborts the running tasks, and starts them again for `term`. Undefined means that this node does not lead. */
  setTerm(term: number | undefined): void {
    const previous = this.#period;
    const period = term === undefined || this.#isClosed ? undefined : { term, controller: new AbortController() };
    this.#period = period;
    // Defer the abort: this is called in the middle of a Raft step, when the user's abort listeners must not run.
    queueMicrotask(() => previous?.controller.abort());
    if (period === undefined) return;
    for (const [registration, run] of this.#runs)
      this.#runs.set(registration, this.#run(registration.task, period, run));
  }

  /** Aborts the tasks, and gives them time to finish their last commands. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.setTerm(undefined);
    const finished = new AbortController();
    void Promise.all(this.#runs.values()).then(() => finished.abort());
    await sleep(STOP_WAIT_MS, finished.signal);
    if (!finished.signal.aborted) this.#logger.warn('A whileLeader task ignored its signal. Stopping anyway.');
  }

  async #run(
    task: LeaderTask,
    { term, controller }: LeadershipPeriod,
    previousRun: Promise<void> | undefined,
  ): Promise<void> {
    const { signal } = controller;
    await previousRun;
    while (this.#period?.controller === controller) {
      try {
        await task(signal, { term });
        return;
      } catch (error) {
        if (signal.aborted) return;
        this.#logger.warn(`A whileLeader task failed, and will run again: ${getErrorMessage(error)}`);
        await sleep(RETRY_DELAY_MS, signal);
      }
    }
  }
}
