// Sends the concurrent calls of a client in one HTTP request. Each call gets the same result as if it were sent alone,
// so sessions, retries and errors do not depend on batching.

import { onAbort } from '../../lib/abort.ts';
import { RESPONSE_BYTES_MAX } from '../../lib/limits.ts';
import type { ExchangeResult, FailureCause } from '../../net/http/exchange.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import type { SessionPlace } from '../../raft/model/session-command.ts';
import type { Clock } from '../../raft/ports.ts';
import { BATCH_CALLS, BATCH_OUTCOMES, type BatchOutcome, SEND_ALONE_STATUS } from '../protocol/call-batch.ts';
import { buildSessionHeaders } from '../protocol/command-headers.ts';
import type { PostRequest } from './http-request.ts';

/** A command in a session, or a linearizable query. */
export interface Call extends Pick<PostRequest, 'silenceMs'> {
  readonly server: string;
  readonly body: Uint8Array;
  /** The command's session id and sequence number; undefined for a query. */
  readonly place: SessionPlace | undefined;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

export type PostToServer = (server: string, request: PostRequest, signal?: AbortSignal) => Promise<ExchangeResult>;

interface PendingCall {
  readonly call: Call;
  readonly resolve: (result: ExchangeResult | Promise<ExchangeResult>) => void;
}

/** Below a node's limit, so that the node can work on one batch while the client handles the response to another. */
const BATCH_CALLS_MAX = 32;

/** Well below one socket read: a node's HTTP fast path serves a request only if it arrives in a single read. */
const BATCH_BYTES_MAX = 32 * 1024;

/** The statuses with which a proxy that allows only some paths refuses the batch endpoint. */
const REFUSED_PATH_STATUSES: ReadonlySet<number> = new Set([403, 404, 405]);

/** After a server refuses a batch, its calls go alone for this long. Its proxy may allow batches by then. */
const REFUSAL_PAUSE_MS = 60_000;

export class CallBatcher {
  readonly #post: PostToServer;
  readonly #clock: Clock;
  readonly #callsMax: number;
  /** The calls of this event loop turn, grouped by server and session, because a batch cannot mix either. */
  #queues = new Map<string, PendingCall[]>();
  #requestsInFlight = 0;
  #refusal = { server: '', untilMs: Number.NEGATIVE_INFINITY };

  /** `post` must not reject. */
  constructor(post: PostToServer, clock: Clock, callsMax = BATCH_CALLS_MAX) {
    this.#post = post;
    this.#clock = clock;
    this.#callsMax = callsMax;
  }

  /**
   * Sends a call with the others that start at the same time. It never waits for a timer or for another response. Set
   * `goesAlone` for a retry after a failure that another call of the batch may have caused.
   */
  send(call: Call, goesAlone: boolean): Promise<ExchangeResult> {
    if (goesAlone || call.body.length > BATCH_BYTES_MAX / 2) return this.#sendAlone(call);
    if (this.#queues.size === 0) {
      // With requests in flight, flush after the pending I/O events, because their responses may trigger more calls.
      if (this.#requestsInFlight === 0) queueMicrotask(() => this.#flush());
      else this.#clock.soon(() => this.#flush());
    }
    const key = call.place === undefined ? call.server : `${call.server} ${call.place.session}`;
    const queue = this.#queues.get(key) ?? [];
    if (queue.length === 0) this.#queues.set(key, queue);
    return new Promise((resolve) => queue.push({ call, resolve }));
  }

  #sendAlone({ server, body, place, timeoutMs, silenceMs, signal }: Call): Promise<ExchangeResult> {
    const request =
      place === undefined
        ? { path: PATHS.query, body, timeoutMs, silenceMs }
        : { path: PATHS.sessionCommand, body, timeoutMs, silenceMs, headers: buildSessionHeaders(place) };
    return this.#postAndCount(server, request, signal);
  }

  #flush(): void {
    const queues = this.#queues;
    this.#queues = new Map();
    for (const queue of queues.values()) {
      while (queue.length > 0) {
        const batch = queue.splice(0, Math.max(1, this.#countBatchableCalls(queue)));
        const last = batch.at(-1);
        if (last !== undefined && batch.length > 1) void this.#sendBatch(batch, last.call);
        else last?.resolve(this.#sendAlone(last.call));
      }
    }
  }

  /** Counts the leading calls that may share a request. A cancelled call goes alone, so that it fails as not sent. */
  #countBatchableCalls(queue: readonly PendingCall[]): number {
    const refusingServer = this.#clock.nowMs() < this.#refusal.untilMs ? this.#refusal.server : undefined;
    let bytes = 0;
    const firstExcluded = queue.findIndex(({ call: { server, body, signal } }, position) => {
      bytes += BATCH_CALLS.headerBytes + body.length;
      const isFull = position === this.#callsMax || bytes > BATCH_BYTES_MAX;
      return isFull || server === refusingServer || signal?.aborted === true;
    });
    return firstExcluded === -1 ? queue.length : firstExcluded;
  }

  /** Takes the batch's last call for the session headers, because that call acknowledges the most responses. */
  async #sendBatch(batch: readonly PendingCall[], { server, place }: Call): Promise<void> {
    const startedAtMs = this.#clock.nowMs();
    const timeoutMs = Math.max(...batch.map(({ call }) => call.timeoutMs));
    const abandoned = new Set<PendingCall>();
    // Once every call is cancelled, the request must not keep the process alive.
    const cancellation = batch.some(({ call }) => call.signal !== undefined) ? new AbortController() : undefined;
    const cleanups = batch.flatMap((pending) =>
      this.#watchLimits(pending.call, timeoutMs, (cause, reason) => {
        pending.resolve({ type: 'failed', sent: true, cause, reason });
        if (abandoned.add(pending).size === batch.length) cancellation?.abort();
      }),
    );
    const request = {
      path: place === undefined ? PATHS.queryBatch : PATHS.commandBatch,
      headers: place === undefined ? {} : buildSessionHeaders(place),
      body: BATCH_CALLS.encode(batch.map(({ call }) => ({ sequence: call.place?.sequence ?? 0, body: call.body }))),
      timeoutMs,
      silenceMs: Math.max(...batch.map(({ call }) => call.silenceMs ?? call.timeoutMs)),
      responseBytesMax: batch.length * RESPONSE_BYTES_MAX,
    };
    const exchange = await this.#postAndCount(server, request, cancellation?.signal);
    for (const cleanUp of cleanups) cleanUp();
    const isRefused = REFUSED_PATH_STATUSES.has(exchange.status ?? 0);
    if (isRefused) this.#refusal = { server, untilMs: this.#clock.nowMs() + REFUSAL_PAUSE_MS };
    const results = isRefused ? [] : splitBatchResult(exchange, batch.length);
    const elapsedMs = this.#clock.nowMs() - startedAtMs;
    for (const [position, pending] of batch.entries()) {
      if (abandoned.has(pending)) continue;
      const { call, resolve } = pending;
      resolve(
        results[position] ??
          this.#resendAlone({ ...call, timeoutMs: Math.max(1, call.timeoutMs - elapsedMs) }, exchange),
      );
    }
  }

  /** Unlike a node's refusal of a batch, a proxy's does not prove that no call has run. Only a success removes the doubt. */
  async #resendAlone(call: Call, batchResult: ExchangeResult): Promise<ExchangeResult> {
    const result = await this.#sendAlone(call);
    const claimsNoEffect = result.type === 'failed' ? !result.sent : result.status !== 200;
    if (batchResult.type !== 'failed' || !claimsNoEffect) return result;
    // Without the proxy's status, which the caller would take for a refusal of this call too.
    return { type: 'failed', sent: true, cause: 'connection', reason: batchResult.reason };
  }

  /** Calls `abandon` at a call's own timeout or abort signal. Returns cleanup functions. */
  #watchLimits(
    { timeoutMs, signal }: Call,
    batchTimeoutMs: number,
    abandon: (cause: FailureCause, reason: string) => void,
  ): (() => void)[] {
    const cleanups: (() => void)[] = [];
    if (timeoutMs < batchTimeoutMs)
      cleanups.push(
        this.#clock.after(timeoutMs, () => abandon('time', `the request timed out after ${Math.round(timeoutMs)} ms`)),
      );
    if (signal === undefined) return cleanups;
    return [...cleanups, onAbort(signal, () => abandon('cancelled', 'the request was cancelled'))];
  }

  async #postAndCount(server: string, request: PostRequest, signal?: AbortSignal): Promise<ExchangeResult> {
    this.#requestsInFlight++;
    const exchange = await this.#post(server, request, signal);
    this.#requestsInFlight--;
    return exchange;
  }
}

/** Returns the result of each call, or undefined for one that must be sent again alone. */
function splitBatchResult(exchange: ExchangeResult, count: number): readonly (ExchangeResult | undefined)[] {
  if (exchange.type === 'failed' || exchange.status !== 200) return new Array(count).fill(exchange);
  const outcomes = BATCH_OUTCOMES.decode(exchange.body);
  if (outcomes?.length === count) return outcomes.map(toExchangeResult);
  const reason = 'the response is not from a Raft node';
  return new Array(count).fill({ type: 'failed', sent: true, cause: 'connection', reason } satisfies ExchangeResult);
}

function toExchangeResult({ status, index, term, body }: BatchOutcome): ExchangeResult | undefined {
  if (status === SEND_ALONE_STATUS) return undefined;
  const headers = index === 0 ? {} : { [HEADERS.index]: String(index), [HEADERS.term]: String(term) };
  // Copy `body`, which is a view of the whole batch response: callers may keep it, or read its `buffer`.
  return { type: 'answered', status, headers, body: new Uint8Array(body) };
}
