import type { IncomingMessage, ServerResponse } from 'node:http';
import { assert } from '../../lib/assert.ts';
import { concatBytes, EMPTY_BYTES } from '../../lib/bytes.ts';
import type { RaftError } from '../../lib/errors.ts';
import { answerClientError, requestTimeout } from './client-error.ts';
import { overBudget, tooLarge } from './refused-requests.ts';
import type { Route } from './route.ts';

/** The `Expect` header: the client may wait for `100 Continue` before it sends the body. */
export type Expectation = 'none' | '100-continue' | 'unknown';

/** Reads the bodies of requests, within the limits of their routes and of the server. */
export class RequestBodies {
  readonly #bytesMax: number;
  readonly #timeoutMs: number;
  /** Each path has its own budget, so that uploads of clients take nothing from peers. */
  readonly #budgets = new Map<string, BodyBudget>();

  /** `bytesMax` is the limit for all requests to one path together; `timeoutMs` is that of one body. */
  constructor(bytesMax: number, timeoutMs: number) {
    this.#bytesMax = bytesMax;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * The body of a request, or undefined if the client disconnected or was too slow before it had sent all of it. Throws if
   * the body exceeds a limit, or if the budget has no room for it.
   */
  async read(
    request: IncomingMessage,
    response: ServerResponse,
    route: Route,
    expectation: Expectation,
  ): Promise<Uint8Array | undefined> {
    if (Number(request.headers['content-length'] ?? 0) > route.bodyBytesMax) throw tooLarge(route);
    if (expectation === '100-continue') response.writeContinue();
    if (!hasBody(request)) return EMPTY_BYTES;
    const budget = this.#budgetOf(route);
    // The route may use the body until the response is sent.
    response.once('close', () => budget.release(request));
    let timer: NodeJS.Timeout | undefined;
    try {
      return await new Promise((resolve, reject) => {
        timer = setTimeout(() => {
          answerClientError(requestTimeout(), request.socket);
          resolve(undefined);
        }, this.#timeoutMs);
        collect(request, route, budget, resolve, reject);
      });
    } finally {
      clearTimeout(timer);
    }
  }

  #budgetOf({ path }: Route): BodyBudget {
    const budget = this.#budgets.get(path) ?? new BodyBudget(this.#bytesMax);
    this.#budgets.set(path, budget);
    return budget;
  }
}

function hasBody(request: IncomingMessage): boolean {
  return (
    request.headers['transfer-encoding'] !== undefined || Number(request.headers['content-length'] ?? 0) > 0
  );
}

/** Resolves with the whole body, or with undefined if the client disconnects. */
function collect(
  request: IncomingMessage,
  route: Route,
  budget: BodyBudget,
  resolve: (body: Uint8Array | undefined) => void,
  reject: (error: RaftError) => void,
): void {
  const chunks: Uint8Array[] = [];
  let length = 0;
  let isRefused = false;
  const refuse = (error: RaftError): void => {
    isRefused = true;
    chunks.length = 0;
    budget.release(request);
    reject(error);
  };
  request.on('data', (chunk: Uint8Array) => {
    if (isRefused) return;
    length += chunk.length;
    if (length > route.bodyBytesMax) refuse(tooLarge(route));
    else if (!budget.take(request, chunk.length, () => refuse(overBudget()))) refuse(overBudget());
    else chunks.push(chunk);
  });
  request.once('end', () => {
    budget.arrived(request);
    // Most bodies arrive in one piece, which need not be copied.
    const [only] = chunks;
    resolve(chunks.length === 1 && only !== undefined ? only : concatBytes(chunks));
  });
  request.once('error', () => resolve(undefined));
  request.once('close', () => resolve(undefined));
}

/**
 * Limits the memory for the request bodies of one path. If there is no room, the uploads that have stalled longest are
 * cut off, so that they do not keep out others.
 */
class BodyBudget {
  readonly #bytesMax: number;
  readonly #held = new Map<object, number>();
  /** How to cut off each body that is still arriving. The longest stalled one comes first. */
  readonly #arriving = new Map<object, () => void>();
  #taken = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Reserves room for more of a request's body. Returns false if complete bodies leave too little. */
  take(request: object, bytes: number, cutOff: () => void): boolean {
    this.#arriving.delete(request);
    for (const [stalled, cut] of this.#arriving) {
      if (this.#taken + bytes <= this.#bytesMax) break;
      this.release(stalled);
      cut();
    }
    if (this.#taken + bytes > this.#bytesMax) return false;
    this.#taken += bytes;
    this.#held.set(request, (this.#held.get(request) ?? 0) + bytes);
    this.#arriving.set(request, cutOff);
    return true;
  }

  /** The body is complete. It keeps its room until `release`. */
  arrived(request: object): void {
    this.#arriving.delete(request);
  }

  release(request: object): void {
    this.#taken -= this.#held.get(request) ?? 0;
    assert(this.#taken >= 0, 'More was released than taken');
    this.#held.delete(request);
    this.#arriving.delete(request);
  }
}
