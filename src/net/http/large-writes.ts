import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ConnectionLimiter } from './connection-limiter.ts';

/** The leader gets this much from every node. With 8 MiB, three nodes on a busy host still lose their leader. */
const ACTIVE_BYTES_MAX = 2 * 1024 * 1024;
/** How long a write counts while its body arrives, so that slow uploads do not block others. */
const UPLOAD_MS_MAX = 250;
/** How long it counts after that, so that writes do not queue up behind those that an outage holds. */
const HANDLING_MS_MAX = 2_000;

/** Bounds the bytes of large writes that a node works on. All at once, they would delay Raft's heartbeats. */
export class LargeWrites {
  readonly #connections: ConnectionLimiter;
  /** The start callbacks of each client's waiting writes. The first client is next. */
  readonly #waiting = new Map<string, (() => void)[]>();
  readonly #active = new Map<IncomingMessage, NodeJS.Timeout>();
  #activeBytes = 0;

  constructor(connections: ConnectionLimiter) {
    this.#connections = connections;
  }

  /** Calls `start` when it is this write's turn, unless its connection was reset. A half-close does not count. */
  add(request: IncomingMessage, response: ServerResponse, client: string, bytes: number, start: () => void): void {
    const writes = this.#waiting.get(client) ?? [];
    this.#connections.markBusy(request.socket);
    writes.push(() => {
      if (request.destroyed) return;
      this.#connections.markIdle(request.socket);
      this.#reserve(request, bytes, UPLOAD_MS_MAX);
      request.once('end', () => this.#reserve(request, bytes, HANDLING_MS_MAX));
      response.once('close', () => this.#release(request, bytes));
      start();
    });
    this.#waiting.set(client, writes);
    this.#startWaiting();
  }

  #reserve(request: IncomingMessage, bytes: number, durationMs: number): void {
    if (!this.#active.has(request)) this.#activeBytes += bytes;
    clearTimeout(this.#active.get(request));
    this.#active.set(request, setTimeout(() => this.#release(request, bytes), durationMs).unref());
  }

  #release(request: IncomingMessage, bytes: number): void {
    clearTimeout(this.#active.get(request));
    if (this.#active.delete(request)) this.#activeBytes -= bytes;
    this.#startWaiting();
  }

  #startWaiting(): void {
    for (const [client, writes] of this.#waiting) {
      if (this.#activeBytes >= ACTIVE_BYTES_MAX) return;
      this.#waiting.delete(client);
      writes.shift()?.();
      if (writes.length > 0) this.#waiting.set(client, writes);
    }
  }
}
