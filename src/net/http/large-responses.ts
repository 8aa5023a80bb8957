import type { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import { assert } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { SMALL_RESPONSE_BYTES_MAX } from '../../lib/limits.ts';
import { TurnQueue } from '../../lib/turn-queue.ts';
import type { ConnectionLimiter } from './connection-limiter.ts';
import type { Claim, ResponseBudget } from './response-budget.ts';
import type { AnyRoute, Route, RouteRequest, RouteResponse, StreamedRouteResponse } from './route.ts';

/** A write shows no progress until it is complete, and TLS keeps an encrypted copy of all of it. */
const SLICE_BYTES = 256 * 1024;
/** Once this many writes are waiting, the slices are smaller. */
const FULL_SLICES_MAX = 32;

type AnyResponse = RouteResponse | StreamedRouteResponse;

/** Builds and sends large responses within a `ResponseBudget`. */
export class LargeResponses {
  readonly #budget: ResponseBudget;
  readonly #connections: ConnectionLimiter;
  readonly #writeQueue = new TurnQueue({
    nowMs: () => performance.now(),
    soon: setImmediate,
    after(delayMs, callback) {
      const timer = setTimeout(callback, delayMs);
      return () => clearTimeout(timer);
    },
  });
  #waitingCount = 0;

  constructor(budget: ResponseBudget, connections: ConnectionLimiter) {
    this.#budget = budget;
    this.#connections = connections;
  }

  /** Puts a route under the budget if it is a read. Its handler may then run twice for a request. */
  limitRoute(route: AnyRoute): AnyRoute {
    if (route.cost.kind !== 'read' || !('handle' in route)) return route;
    const { reservedBytes = 0 } = route.cost;
    return { ...route, handle: (request: RouteRequest) => this.#handle(route, request, reservedBytes) };
  }

  /** Writes a body and releases its claim. Resolves when `output` can take more, or has closed. */
  async writeBody(socket: Socket, output: Writable, body: Uint8Array): Promise<void> {
    for (let offset = 0; offset < body.length && !output.destroyed; offset += SLICE_BYTES) {
      if (!output.write(body.subarray(offset, offset + SLICE_BYTES))) await waitForDrain(output);
    }
    this.#budget.release(socket);
  }

  /** Writes a part of a stream. Resolves when `output` can take more, or has closed. */
  async writeChunk(output: Writable, bytes: Uint8Array): Promise<void> {
    for (let offset = 0; offset < bytes.length && !output.destroyed;) {
      const sliceBytes = this.#waitingCount < FULL_SLICES_MAX ? SLICE_BYTES : SMALL_RESPONSE_BYTES_MAX;
      const slice = bytes.subarray(offset, offset + sliceBytes);
      offset += sliceBytes;
      if (output.write(slice)) continue;
      this.#waitingCount++;
      await waitForDrain(output);
      // Thousands of watchers can become writable in one turn of the event loop.
      await this.#writeQueue.run(
        () => slice,
        {},
        ({ length }) => Math.max(length, SMALL_RESPONSE_BYTES_MAX),
      );
      this.#waitingCount--;
    }
  }

  /** Not `async`, because a suspended function would keep the discarded response in memory. */
  #handle(route: Route, request: RouteRequest, reservedBytes: number): ReturnType<Route['handle']> {
    const { socket } = request.sender;
    if (socket === undefined) return route.handle(request);
    if (reservedBytes > 0)
      return this.#handleWithClaim(route, request, socket, { group: findGroup(route, request), bytes: reservedBytes });
    return Promise.resolve(route.handle(request)).then((response) => {
      if ('chunks' in response) return { ...response, chunks: this.#claimChunks(socket, route.path, response) };
      if (isSmall(response.body)) return response;
      const group = findGroup(route, request);
      if (this.#budget.hasRoom(group)) return this.#claimBody(socket, group, response);
      // Only running a read reveals its size. Discard the answer, and run it again when there is room.
      return this.#handleWithClaim(route, request, socket, { group, bytes: response.body.length });
    });
  }

  async #handleWithClaim(route: Route, request: RouteRequest, socket: Socket, claim: Claim): Promise<AnyResponse> {
    if (this.#budget.hasRoom(claim.group)) {
      this.#budget.claim(socket, claim);
    } else {
      // Postponed requests must not lock out new connections.
      this.#connections.markIdle(socket);
      await this.#budget.waitToClaim(socket, claim);
      this.#connections.markBusy(socket);
    }
    try {
      if (socket.destroyed) throw new RaftError('stopping', 'The connection closed before the read ran.');
      const response = await route.handle(request);
      return 'chunks' in response ? response : this.#claimBody(socket, claim.group, response);
    } catch (error) {
      this.#budget.release(socket);
      throw error;
    }
  }

  #claimBody(socket: Socket, group: string, response: RouteResponse): RouteResponse {
    const body = typeof response.body === 'string' ? Buffer.from(response.body) : response.body;
    if (isSmall(body)) this.#budget.release(socket);
    else this.#budget.claim(socket, { group, bytes: body.length });
    return { ...response, body };
  }

  /** A watch is counted, but never postponed: its changes are already in memory, and the history would move on. */
  async *#claimChunks(socket: Socket, group: string, { chunks }: StreamedRouteResponse) {
    for await (const chunk of chunks) {
      // Watchers share a long line, so the cap keeps one change from using up the headroom of other clients.
      const bytesMax = this.#budget.hasRoom(group) ? 2 * SLICE_BYTES : SMALL_RESPONSE_BYTES_MAX;
      if (!isSmall(chunk)) this.#budget.claim(socket, { group, bytes: Math.min(chunk.length, bytesMax) });
      yield chunk;
      this.#budget.release(socket);
    }
  }
}

export function isSmall(body: Uint8Array | string): boolean {
  // A state machine in plain JavaScript can return anything, and NaN would corrupt the budget for good.
  assert(body.length >= 0, 'A response is neither bytes nor text');
  return body.length <= SMALL_RESPONSE_BYTES_MAX;
}

function findGroup({ path }: Route, { sender }: RouteRequest): string {
  return `${path} ${sender.program}`;
}

/** Also resolves if `output` closes. */
function waitForDrain(output: Writable): Promise<void> {
  return new Promise((resolve) => {
    const resume = () => {
      output.off('drain', resume).off('close', resume);
      resolve();
    };
    output.on('drain', resume).on('close', resume);
  });
}
