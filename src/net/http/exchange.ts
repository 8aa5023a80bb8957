// Sends one HTTP request with undici. An "exchange" is a request together with its response or failure.

import type { IncomingHttpHeaders } from 'node:http';
import type { Dispatcher } from 'undici';
import { onAbort } from '../../lib/abort.ts';
import { concatBytes, EMPTY_BYTES } from '../../lib/bytes.ts';
import { describeConnectionError } from './tls-problem.ts';

export interface ExchangeRequest {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The timeout for the request and the complete response. */
  readonly timeoutMs: number;
  readonly responseBytesMax: number;
  /** Whether a response longer than `responseBytesMax` is truncated. By default it fails with `too-long`. */
  readonly truncatesResponse?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** The result of an exchange. Network failures are expected, so they are results and not exceptions. */
export type ExchangeResult =
  | {
      readonly type: 'answered';
      readonly status: number;
      readonly headers: IncomingHttpHeaders;
      readonly body: Uint8Array;
    }
  | {
      readonly type: 'failed';
      /** Whether the server may have executed the request. False only if it certainly has not. */
      readonly sent: boolean;
      readonly cause: FailureCause;
      readonly reason: string;
      /** The OS or Node.js error code, such as `ECONNREFUSED`. */
      readonly code?: string | undefined;
      /** The HTTP status, for the cause `stranger`. */
      readonly status?: number;
      /** What the request was waiting for at its timeout, if known: DNS (`address`), a connection, or the response. */
      readonly waitingFor?: 'address' | 'connection' | 'answer' | undefined;
    };

/**
 * Why an exchange failed:
 * - `certificate`: the TLS handshake failed, as when one side rejects the other's certificate.
 * - `cluster`: a node of another cluster responded, without executing the request.
 * - `stranger`: a program other than a node responded, such as a proxy.
 * - `connection`: the connection could not be established, or it broke.
 * - `time`: the request timed out.
 * - `cancelled`: the caller cancelled the request.
 * - `too-long`: the response exceeded its size limit.
 */
export type FailureCause = 'certificate' | 'cluster' | 'stranger' | 'connection' | 'time' | 'cancelled' | 'too-long';

export function sendExchange(dispatcher: Dispatcher, request: ExchangeRequest): Promise<ExchangeResult> {
  return new Promise((resolve) => {
    const handler = new ExchangeHandler(request, resolve);
    const { method, path, headers, body } = request;
    dispatcher.dispatch({ method, path, headers, body: body ?? null }, handler);
  });
}

/**
 * Collects the response to one request. It has its own timer, because undici's timers are only accurate to half a
 * second. undici cannot abort a request that has no connection yet. If the request times out or is cancelled that
 * early, `onRequestStart` aborts it later.
 */
class ExchangeHandler implements Dispatcher.DispatchHandler {
  readonly #request: ExchangeRequest;
  readonly #resolve: (result: ExchangeResult) => void;
  readonly #timer: NodeJS.Timeout;
  readonly #unsubscribe: () => void;
  readonly #chunks: Uint8Array[] = [];
  #receivedBytes = 0;
  #status = 0;
  #headers: IncomingHttpHeaders = {};
  /** Set once undici starts to send the request. */
  #controller: Dispatcher.DispatchController | undefined;
  #failure: Error | undefined;

  constructor(request: ExchangeRequest, resolve: (result: ExchangeResult) => void) {
    this.#request = request;
    this.#resolve = resolve;
    this.#timer = setTimeout(
      () => this.#fail('time', `the request timed out after ${Math.round(request.timeoutMs)} ms`),
      request.timeoutMs,
    );
    const cancel = (): void => this.#fail('cancelled', 'the request was cancelled');
    this.#unsubscribe = onAbort(request.signal, cancel);
    if (request.signal?.aborted === true) cancel();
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
    this.#receivedBytes += chunk.length;
    if (this.#receivedBytes <= this.#request.responseBytesMax) this.#chunks.push(chunk);
    else if (this.#request.truncatesResponse === true) {
      this.onResponseEnd();
      controller.abort(new Error('the rest is not needed'));
    } else this.#fail('too-long', `the response is longer than ${this.#request.responseBytesMax} bytes`);
  }

  onResponseEnd(): void {
    if (this.#failure !== undefined) return;
    this.#cleanUp();
    const firstChunk = this.#chunks[0];
    const body = this.#chunks.length === 1 ? (firstChunk ?? EMPTY_BYTES) : concatBytes(this.#chunks);
    this.#resolve({ type: 'answered', status: this.#status, headers: this.#headers, body });
  }

  onResponseError(_: Dispatcher.DispatchController, error: Error): void {
    const { cause, reason, code } = describeConnectionError(error, this.#controller !== undefined);
    // The server died in the middle of a response. undici 8 gives the errors of its HTTP parser no code.
    this.#fail(cause, reason.includes('Invalid EOF state') ? 'the connection was lost' : reason, code);
  }

  #fail(cause: FailureCause, reason: string, code?: string): void {
    if (this.#failure !== undefined) return;
    this.#cleanUp();
    this.#failure = new Error(reason);
    this.#resolve({ type: 'failed', sent: this.#controller !== undefined, cause, reason, code });
    this.#controller?.abort(this.#failure);
  }

  #cleanUp(): void {
    clearTimeout(this.#timer);
    this.#unsubscribe();
  }
}
