import { type RaftError, type RaftErrorCode, toRaftError } from '../../../lib/errors.ts';
import { sleep } from '../../../lib/sys/sleep.ts';
import { TimeSlice } from '../../log/index/time-slice.ts';

const PROGRESS_INTERVAL_MS = 100;

const PERMANENT_ERROR_CODES: ReadonlySet<RaftErrorCode> = new Set(['damaged', 'unsupported', 'too-large']);

/** Whether the log's contents caused an error, so that a retry cannot help. */
export function isPermanentLogError({ code }: RaftError): boolean {
  return PERMANENT_ERROR_CODES.has(code);
}

/** The work that background runs wait for. It is global, because all runs share one event loop. */
const foregroundWork = new Set<Promise<unknown>>();

/**
 * Pauses all background runs until `work` settles. Otherwise each of its file operations would wait for a time slice.
 * `work` must not wait for a background run.
 */
export function prioritize<T>(work: Promise<T>): Promise<T> {
  foregroundWork.add(work);
  return work.finally(() => foregroundWork.delete(work));
}

/** The pause after each time slice of a throttled run. It leaves the run about a fifth of the time. */
const THROTTLED_PAUSE_MS = 40;

const throttlingWork = new Set<Promise<unknown>>();

/** Like `prioritize`, but for work so long that background runs must still make progress, such as indexing. */
export function throttleBackgroundRuns<T>(work: Promise<T>): Promise<T> {
  throttlingWork.add(work);
  return work.finally(() => throttlingWork.delete(work));
}

/** The callbacks of `BackgroundRun.resume`. None is called after `close`. */
export interface RunHandlers<Step> {
  /** Called before each step. The run pauses when this returns false. */
  needsMoreSteps(): boolean;
  onStep(step: IteratorResult<Step, void>): void;
  onProgress(): void;
  /** Called when no more steps are needed, or when a step or `onStep` throws. */
  onPause(error: RaftError | undefined): void;
}

/** One pass over a log that advances only on demand, and in time slices so that the screen stays responsive. */
export class BackgroundRun<Step> {
  readonly #abortController = new AbortController();
  readonly #steps: AsyncGenerator<Step, void>;
  #isRunning = false;

  constructor(createSteps: (signal: AbortSignal) => AsyncGenerator<Step, void>) {
    this.#steps = createSteps(this.#abortController.signal);
  }

  /** Takes steps for as long as they are needed. Does nothing if the run is already under way. */
  async resume(handlers: RunHandlers<Step>): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    const error = await this.#takeSteps(handlers).then(() => undefined, toRaftError);
    this.#isRunning = false;
    if (!this.#abortController.signal.aborted) handlers.onPause(error);
  }

  /** Stops the run permanently and closes its open file. */
  close(): void {
    this.#abortController.abort();
    this.#steps.return().catch(() => {});
  }

  async #takeSteps(handlers: RunHandlers<Step>): Promise<void> {
    const { signal } = this.#abortController;
    const slice = new TimeSlice();
    let lastProgressAtMs = performance.now();
    while (!signal.aborted && handlers.needsMoreSteps()) {
      if (slice.isExpired && throttlingWork.size > 0) await sleep(THROTTLED_PAUSE_MS, signal);
      if (slice.isExpired) await slice.yieldToEventLoop();
      if (foregroundWork.size > 0) await Promise.allSettled(foregroundWork).then(() => slice.yieldToEventLoop());
      const step = await this.#steps.next();
      if (signal.aborted) return;
      handlers.onStep(step);
      if (signal.aborted || performance.now() - lastProgressAtMs < PROGRESS_INTERVAL_MS) continue;
      lastProgressAtMs = performance.now();
      handlers.onProgress();
    }
  }
}
