import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import type { Caller } from '../tls/roles.ts';
import type { RouteRequest, StreamRequest } from './route.ts';

/** Adapts a `node:http` request for routes. Expensive fields that few routes need are created on demand. */
export class NodeHttpRequest implements RouteRequest, StreamRequest {
  readonly headers: IncomingHttpHeaders;
  readonly caller: Caller | undefined;
  readonly headersOnly: boolean;
  readonly body: Uint8Array;
  readonly rest: string;
  readonly #request: IncomingMessage;
  readonly #query: string;
  readonly #response: ServerResponse;
  readonly #inProgress: Set<AbortController>;
  #signal: AbortSignal | undefined;

  /** `inProgress` collects the controllers that the server must abort when it closes. */
  constructor(
    request: IncomingMessage,
    response: ServerResponse,
    content: Pick<NodeHttpRequest, 'caller' | 'body' | 'rest'> & { readonly query: string },
    inProgress: Set<AbortController>,
  ) {
    this.#request = request;
    this.headers = request.headers;
    this.headersOnly = request.method === 'HEAD';
    this.caller = content.caller;
    this.body = content.body;
    this.rest = content.rest;
    this.#query = content.query;
    this.#response = response;
    this.#inProgress = inProgress;
  }

  get query(): URLSearchParams {
    return new URLSearchParams(this.#query);
  }

  /** Ending the iteration does not destroy the request, so the route can still respond. */
  get chunks(): AsyncIterable<Uint8Array> {
    return this.#request.iterator({ destroyOnReturn: false });
  }

  get signal(): AbortSignal {
    this.#signal ??= this.#createSignal();
    return this.#signal;
  }

  #createSignal(): AbortSignal {
    const controller = new AbortController();
    if (this.#response.destroyed) controller.abort();
    this.#inProgress.add(controller);
    this.#response.once('close', () => {
      this.#inProgress.delete(controller);
      // Aborting is expensive, because it creates an error with a stack trace. Skip it after a complete response.
      if (!this.#response.writableFinished) controller.abort();
    });
    return controller.signal;
  }
}
