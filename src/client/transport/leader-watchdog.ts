import { linkSignals } from '../../lib/abort.ts';
import type { ExchangeResult } from '../../net/http/exchange.ts';
import type { PostRequest } from './http-request.ts';

/** If a request is unanswered for this long, the watchdog checks whether the leader hangs. */
const WATCHDOG_INTERVAL_MS = 300;

/** A faster answer is no sign that the node is busy. */
const SLOW_ANSWER_MS = 100;

/** How often an overdue request checks whether any server has answered. */
const CONTACT_POLL_MS = 20;

/** An overdue request leaves its call this long for a survey, so that the error can say which nodes answered. */
const SURVEY_RESERVE_MS = 1_000;

interface PendingRequest {
  readonly server: string;
  readonly startedMs: number;
  /** Up to this time, the request stays if no server answers: a new connection could be just as slow. */
  readonly patientUntilMs: number;
  readonly abortController: AbortController;
  /** Up to this time, the node's other answers explain why this request has none. */
  busyUntilMs: number;
  timer: NodeJS.Timeout | undefined;
}

/**
 * Decides when an unanswered request is sent again. A paused node and a dead connection are both silent, but so is a
 * queue at a busy node, which a second copy would only lengthen.
 */
export class LeaderWatchdog {
  readonly #isReplaced: (server: string) => Promise<boolean>;
  readonly #onAnswer: ((server: string, waitedMs: number) => void) | undefined;
  readonly #isClusterSilent: ((sinceMs: number) => boolean) | undefined;
  /** Requests in flight, oldest first. */
  readonly #pending = new Set<PendingRequest>();
  /** Controllers are reused, because creating one is slow. */
  readonly #spareControllers: AbortController[] = [];
  #timer: NodeJS.Timeout | undefined;

  /** `isReplaced` checks whether another node has replaced `server` as the leader. It must not reject. */
  constructor(
    isReplaced: (server: string) => Promise<boolean>,
    onAnswer?: (server: string, waitedMs: number) => void,
    isClusterSilent?: (sinceMs: number) => boolean,
  ) {
    this.#isReplaced = isReplaced;
    this.#onAnswer = onAnswer;
    this.#isClusterSilent = isClusterSilent;
  }

  /**
   * Calls `send`, which must not reject. Aborts it with `callSignal`, if `server` hangs and is replaced as the leader,
   * or after `silenceMs` without a sign that `server` is only busy. While no server answers, it waits up to twice as long.
   */
  async guard(
    server: string,
    { timeoutMs, silenceMs = timeoutMs }: Pick<PostRequest, 'timeoutMs' | 'silenceMs'>,
    callSignal: AbortSignal | undefined,
    send: (signal: AbortSignal) => Promise<ExchangeResult>,
  ): Promise<ExchangeResult> {
    const abortController = this.#spareControllers.pop() ?? new AbortController();
    const unlink = linkSignals(abortController, callSignal);
    const startedMs = performance.now();
    const patientUntilMs = startedMs + Math.min(2 * silenceMs, timeoutMs - SURVEY_RESERVE_MS);
    const request: PendingRequest = {
      server,
      startedMs,
      patientUntilMs,
      abortController,
      busyUntilMs: startedMs,
      timer: undefined,
    };
    this.#pending.add(request);
    this.#timer ??= this.#scheduleCheck();
    if (silenceMs < timeoutMs) this.#abortAfterSilence(request, silenceMs, silenceMs);
    const exchange = await send(abortController.signal);
    unlink();
    clearTimeout(request.timer);
    this.#pending.delete(request);
    if (!abortController.signal.aborted) this.#spareControllers.push(abortController);
    if (exchange.status === 200) this.#recordAnswer(request);
    if (exchange.type === 'answered' || exchange.cause !== 'cancelled' || callSignal?.aborted === true) return exchange;
    const reason = `the request timed out after ${Math.round(performance.now() - startedMs)} ms`;
    return { ...exchange, cause: 'time', reason };
  }

  #abortAfterSilence(request: PendingRequest, silenceMs: number, delayMs: number): void {
    const check = () => {
      if (!this.#pending.has(request)) return;
      const remainingMs = request.busyUntilMs + silenceMs - performance.now();
      if (remainingMs > 0) this.#abortAfterSilence(request, silenceMs, remainingMs);
      else if (performance.now() < request.patientUntilMs && this.#isClusterSilent?.(request.startedMs))
        this.#abortAfterSilence(request, silenceMs, CONTACT_POLL_MS);
      else request.abortController.abort();
    };
    // If this process was busy, answers are waiting in its sockets. Read them first.
    request.timer = setTimeout(setImmediate, delayMs, check);
  }

  /** A slow answer explains a wait of up to twice its own. So a dead connection is also given up under load. */
  #recordAnswer({ server, startedMs }: PendingRequest): void {
    const nowMs = performance.now();
    const waitedMs = nowMs - startedMs;
    this.#onAnswer?.(server, waitedMs);
    if (waitedMs < SLOW_ANSWER_MS) return;
    for (const other of this.#pending)
      if (other.server === server)
        other.busyUntilMs = Math.max(other.busyUntilMs, Math.min(nowMs, other.startedMs + 2 * waitedMs));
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
