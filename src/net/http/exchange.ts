import type { IncomingHttpHeaders } from 'node:http';
import type { Dispatcher } from 'undici';
import { concatBytes, EMPTY_BYTES } from '../../lib/bytes.ts';

/** An HTTP request to a node. */
export interface ExchangeRequest {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** Time limit of the whole exchange, in milliseconds. */
  readonly timeoutMs: number;
  readonly responseBytesMax: number;
  /** Keep that much of a longer response, instead of failing. */
  readonly isCut?: boolean;
  readonly signal?: AbortSignal;
}

/** The result of an exchange. Network failures are expected, so they are results and not exceptions. */
export type Exchange =
  | {
      readonly type: 'answered';
      readonly status: number;
      readonly headers: IncomingHttpHeaders;
      readonly body: Uint8Array;
    }
  | {
      readonly type: 'failed';
      /** False only if certainly no byte of the request was sent. */
      readonly sent: boolean;
      readonly cause: FailureCause;
      readonly reason: string;
      /** The code of the system or of Node for it, such as `ECONNREFUSED`. */
      readonly code?: string | undefined;
      /** What had not come when the time limit was reached; undefined if that is not known. */
      readonly missing?: 'address' | 'connection' | 'answer' | undefined;
    };

/**
 * `certificate`: one side does not accept the other. `cluster`: a node of another cluster answered, which does nothing that
 * the request asks for. `connection`: it could not be made, or it broke. `time`: the time limit was reached. `cancelled`: the
 * caller cancelled it. `too-long`: the response exceeded its limit.
 */
export type FailureCause = 'certificate' | 'cluster' | 'connection' | 'time' | 'cancelled' | 'too-long';

/** Sends one request through a connection pool, and resolves when it is answered or has failed. */
export function exchange(dispatcher: Dispatcher, request: ExchangeRequest): Promise<Exchange> {
  return new Promise((resolve) => {
    const attempt = new Attempt(request, resolve);
    const { method, path, headers, body } = request;
    dispatcher.dispatch({ method, path, headers, body: body ?? null }, attempt);
  });
}

/**
 * One exchange. It has its own timer, because those of undici are only accurate to half a second. Until undici has a
 * connection, there is nothing to abort. An attempt that ends before that is aborted when undici is about to send it.
 */
class Attempt implements Dispatcher.DispatchHandler {
  readonly #request: ExchangeRequest;
  readonly #resolve: (outcome: Exchange) => void;
  readonly #timer: NodeJS.Timeout;
  readonly #onAbort = (): void => this.#end('cancelled', 'the request was cancelled');
  readonly #chunks: Uint8Array[] = [];
  #length = 0;
  #status = 0;
  #headers: IncomingHttpHeaders = {};
  #controller: Dispatcher.DispatchController | undefined;
  #failure: Error | undefined;

  constructor(request: ExchangeRequest, resolve: (outcome: Exchange) => void) {
    this.#request = request;
    this.#resolve = resolve;
    this.#timer = setTimeout(
      () => this.#end('time', `there was no answer within ${request.timeoutMs} ms`),
      request.timeoutMs,
    );
    if (request.signal?.aborted === true) this.#onAbort();
    else request.signal?.addEventListener('abort', this.#onAbort, { once: true });
  }

  onRequestStart(controller: Dispatcher.DispatchController): void {
    if (this.#failure === undefined) this.#controller = controller;
    else controller.abort(this.#failure);
  }

  onResponseStart(_: Dispatcher.DispatchController, status: number, headers: IncomingHttpHeaders): void {
    this.#status = status;
    this.#headers = headers;
  }

  onResponseData(controller: Dispatcher.DispatchController, chunk: Uint8Array): void {
    this.#length += chunk.length;
    if (this.#length <= this.#request.responseBytesMax) this.#chunks.push(chunk);
    else if (this.#request.isCut === true) {
      this.onResponseEnd();
      controller.abort(new Error('the rest is not needed'));
    } else this.#end('too-long', `the response is longer than ${this.#request.responseBytesMax} bytes`);
  }

  onResponseEnd(): void {
    if (this.#failure !== undefined) return;
    this.#release();
    const only = this.#chunks[0];
    const body = this.#chunks.length === 1 ? (only ?? EMPTY_BYTES) : concatBytes(this.#chunks);
    this.#resolve({ type: 'answered', status: this.#status, headers: this.#headers, body });
  }

  onResponseError(_: Dispatcher.DispatchController, error: Error): void {
    // The words of the HTTP parser for a server that dies while it answers.
    const isBroken = error.message.includes('Invalid EOF state');
    this.#end('connection', isBroken ? 'the connection broke' : error.message);
  }

  #end(cause: FailureCause, reason: string): void {
    if (this.#failure !== undefined) return;
    this.#release();
    this.#failure = new Error(reason);
    this.#resolve({ type: 'failed', sent: this.#controller !== undefined, cause, reason });
    this.#controller?.abort(this.#failure);
  }

  #release(): void {
    clearTimeout(this.#timer);
    this.#request.signal?.removeEventListener('abort', this.#onAbort);
  }
}
