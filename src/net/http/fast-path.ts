// The server side of the HTTP fast path, which serves frequent, simple requests directly on the socket instead of
// through `node:http`.

import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { createRequestTimeoutError, respondToClientError } from './client-error.ts';
import type { ConnectionLimiter } from './connection-limiter.ts';
import { FastPathConnection, type FastPathOptions } from './fast-path-connection.ts';

export interface FastPathServerOptions
  extends Pick<FastPathOptions, 'findRoute' | 'authorize' | 'buildRejection'> {
  readonly connections: ConnectionLimiter;
  /** If false, every connection goes straight to `node:http`. */
  readonly isEnabled: boolean;
  /** Time for a client to send its first request, in milliseconds. */
  readonly firstRequestTimeoutMs: number;
  /** An idle connection is closed after one to two times this duration, in milliseconds. */
  readonly idleTimeoutMs: number;
  /** The longest that a client may pause while reading a response, in milliseconds. */
  readonly readTimeoutMs: number;
  /** Disconnects a client that has exceeded `readTimeoutMs`. */
  disconnectSlowClient(socket: Socket): void;
}

/** Intercepts the connections of a `node:http` server, and passes on those that a `FastPathConnection` cannot serve. */
export class FastPath {
  readonly #options: FastPathServerOptions;
  readonly #serveWithNode: (socket: Socket) => void;
  readonly #connectionOptions: FastPathOptions;
  readonly #open = new Map<Socket, FastPathConnection>();
  readonly #idleTimer: NodeJS.Timeout;

  constructor(server: Server, options: FastPathServerOptions) {
    this.#options = options;
    const { findRoute, authorize, buildRejection, connections } = options;
    const [serveWithNode] = server.listeners('connection');
    server.removeAllListeners('connection');
    this.#serveWithNode = (socket) => serveWithNode?.call(server, socket);
    this.#idleTimer = setInterval(() => this.#closeUnused(), options.idleTimeoutMs).unref();
    this.#connectionOptions = {
      findRoute,
      authorize,
      buildRejection,
      onBusy: (socket) => connections.markBusy(socket),
      onIdle: (socket) => this.#markIdle(socket),
      onBackpressure: (socket) => {
        connections.markIdle(socket);
        socket.setTimeout(options.readTimeoutMs);
      },
      fallBackToNode: (socket, bytes) => {
        socket.setTimeout(0).removeAllListeners('timeout');
        this.#open.delete(socket);
        this.#serveWithNode(socket);
        if (bytes.length > 0) socket.unshift(bytes);
        socket.resume();
      },
    };
  }

  add(socket: Socket): void {
    if (!this.#options.isEnabled) {
      this.#serveWithNode(socket);
      return;
    }
    this.#open.set(socket, new FastPathConnection(socket, this.#connectionOptions));
    socket.once('close', () => this.#open.delete(socket));
    socket.setTimeout(this.#options.firstRequestTimeoutMs);
    socket.on('timeout', () => this.#handleTimeout(socket));
  }

  /** Closes idle connections now, and the others after their response. */
  close(): void {
    clearInterval(this.#idleTimer);
    for (const [socket, connection] of this.#open) {
      if (connection.isBusy) connection.closesAfterResponse = true;
      else socket.destroy();
    }
  }

  destroy(): void {
    for (const socket of this.#open.keys()) socket.destroy();
  }

  #markIdle(socket: Socket): void {
    this.#options.connections.markIdle(socket);
    // From now on, `#closeUnused` detects idleness. The socket timeout costs more: Node.js restarts its timer on
    // every read and write.
    if (socket.timeout !== 0) socket.setTimeout(0);
  }

  /**
   * Closes the connections that have had no request since the last call. Skips those that still have a socket
   * timeout, because they await their first request or a slow reader. A request still in transit is not served.
   */
  #closeUnused(): void {
    for (const [socket, connection] of this.#open) {
      if (socket.timeout === 0 && !connection.isBusy && !connection.wasUsed) socket.destroy();
      connection.wasUsed = false;
    }
  }

  /** Handles a client that has not sent its first request in time, or does not read its response. */
  #handleTimeout(socket: Socket): void {
    if (socket.writableNeedDrain) this.#options.disconnectSlowClient(socket);
    else if (this.#open.get(socket)?.isBusy === false)
      respondToClientError(createRequestTimeoutError(), socket);
  }
}
