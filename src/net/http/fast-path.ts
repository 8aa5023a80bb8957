// The HTTP fast path serves frequent, simple requests directly on the socket, instead of through `node:http`.

import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { respondToRequestTimeout } from './client-error.ts';
import type { ConnectionLimiter } from './connection-limiter.ts';
import { type FastPathCallbacks, FastPathConnection } from './fast-path-connection.ts';

export interface FastPathServerOptions
  extends Pick<
    FastPathCallbacks,
    'findRoute' | 'getIdentityLines' | 'authorize' | 'buildRejection' | 'writeLargeBody'
  > {
  readonly connections: ConnectionLimiter;
  /** If false, every connection goes straight to `node:http`. */
  readonly isEnabled: boolean;
  readonly firstRequestTimeoutMs: number;
  /** The interval of the check for idle connections. A connection is closed once it was idle for a whole interval. */
  readonly idleTimeoutMs: number;
  onResponseSent(socket: Socket): void;
}

/** Intercepts the connections of a `node:http` server, and passes on those that a `FastPathConnection` cannot serve. */
export class FastPath {
  readonly #options: FastPathServerOptions;
  readonly #serveWithNodeHttp: (socket: Socket) => void;
  readonly #connectionCallbacks: FastPathCallbacks;
  readonly #openConnections = new Map<Socket, FastPathConnection>();
  readonly #idleTimer: NodeJS.Timeout;

  constructor(server: Server, options: FastPathServerOptions) {
    this.#options = options;
    const { findRoute, getIdentityLines, authorize, buildRejection, writeLargeBody, connections } = options;
    const [nodeHttpListener] = server.listeners('connection');
    server.removeAllListeners('connection');
    const acceptBurst = new AcceptBurst();
    server.on('connection', () => acceptBurst.onAccepted());
    this.#serveWithNodeHttp = (socket) => nodeHttpListener?.call(server, socket);
    this.#idleTimer = setInterval(() => this.#closeIdleConnections(), options.idleTimeoutMs).unref();
    this.#connectionCallbacks = {
      findRoute,
      getIdentityLines,
      authorize,
      buildRejection,
      writeLargeBody,
      onRequest: (socket, serve) => {
        connections.markBusy(socket);
        acceptBurst.runAfterBurst(serve);
      },
      onIdle: (socket) => this.#markIdle(socket),
      // Let the connection limiter close this socket, so that slow readers cannot occupy all connections.
      onBackpressure: (socket) => connections.markIdle(socket),
      fallBackToNodeHttp: (socket, bytes) => {
        socket.setTimeout(0).removeAllListeners('timeout');
        this.#openConnections.delete(socket);
        this.#serveWithNodeHttp(socket);
        if (bytes.length > 0) socket.unshift(bytes);
        socket.resume();
      },
    };
  }

  add(socket: Socket): void {
    // Bun's server answers every request by itself. With the fast path, each would be executed and answered twice.
    if (!this.#options.isEnabled || process.versions.bun !== undefined) {
      this.#serveWithNodeHttp(socket);
      return;
    }
    this.#openConnections.set(socket, new FastPathConnection(socket, this.#connectionCallbacks));
    socket.once('close', () => this.#openConnections.delete(socket));
    socket.setTimeout(this.#options.firstRequestTimeoutMs);
    socket.on('timeout', () => this.#handleTimeout(socket));
  }

  /** Closes idle connections now, and the others after their response. */
  close(): void {
    clearInterval(this.#idleTimer);
    for (const [socket, connection] of this.#openConnections) {
      if (connection.isBusy) connection.closesAfterResponse = true;
      else socket.destroy();
    }
  }

  destroy(): void {
    for (const socket of this.#openConnections.keys()) socket.destroy();
  }

  #markIdle(socket: Socket): void {
    this.#options.onResponseSent(socket);
    this.#options.connections.markIdle(socket);
    // Turn off the socket timeout, which each read and write would restart. `#closeIdleConnections` is cheaper.
    if (socket.timeout !== 0) socket.setTimeout(0);
  }

  /** Closes connections without a request since the last call, unless they have their own socket timeout. */
  #closeIdleConnections(): void {
    for (const [socket, connection] of this.#openConnections) {
      if (socket.timeout === 0 && !connection.isBusy && !connection.hadRecentRequest) socket.destroy();
      connection.hadRecentRequest = false;
    }
  }

  /** Handles a client that has not sent its first request in time. */
  #handleTimeout(socket: Socket): void {
    if (this.#openConnections.get(socket)?.isBusy === false) respondToRequestTimeout(socket);
  }
}

/** How long a burst of new connections may delay requests. */
const BURST_MS_MAX = 25;

/**
 * Holds requests back while new connections keep arriving. libuv accepts only one connection in each turn of the event
 * loop. If each turn also served the open connections, the last of 256 new ones would wait for more than a second.
 */
class AcceptBurst {
  #heldRequests: (() => void)[] | undefined;
  #hasAcceptedThisTurn = false;

  onAccepted(): void {
    this.#hasAcceptedThisTurn = true;
    if (this.#heldRequests !== undefined) return;
    this.#heldRequests = [];
    this.#checkAfterTurn(performance.now() + BURST_MS_MAX);
  }

  runAfterBurst(serve: () => void): void {
    if (this.#heldRequests === undefined) serve();
    else this.#heldRequests.push(serve);
  }

  #checkAfterTurn(deadlineMs: number): void {
    setImmediate(() => {
      const isBurstOngoing = this.#hasAcceptedThisTurn && performance.now() < deadlineMs;
      this.#hasAcceptedThisTurn = false;
      if (isBurstOngoing) return this.#checkAfterTurn(deadlineMs);
      const heldRequests = this.#heldRequests ?? [];
      this.#heldRequests = undefined;
      for (const serve of heldRequests) serve();
    });
  }
}
