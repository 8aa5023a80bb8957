import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { answerClientError, requestTimeout } from './client-error.ts';
import type { Connections } from './connections.ts';
import { QuickConnection, type QuickOptions } from './quick-connection.ts';

export interface QuickConnectionsOptions extends Pick<QuickOptions, 'find' | 'authorize' | 'refusal'> {
  readonly connections: Connections;
  /** Whether simple requests are served without `node:http`. */
  readonly isOn: boolean;
  /** A client must send its first request within this time, in milliseconds. */
  readonly firstRequestMs: number;
  /** A connection without a request for this long is closed, or up to twice as long. In milliseconds. */
  readonly idleTimeoutMs: number;
  /** A client must not pause for longer while it reads a response, in milliseconds. */
  readonly readTimeoutMs: number;
  /** Disconnects a client that does. */
  cutOff(socket: Socket): void;
}

/**
 * Receives the connections of a `node:http` server first, and passes on those that a `QuickConnection` cannot serve.
 */
export class QuickConnections {
  readonly #options: QuickConnectionsOptions;
  readonly #serveWithNode: (socket: Socket) => void;
  readonly #quickOptions: QuickOptions;
  readonly #open = new Map<Socket, QuickConnection>();
  readonly #idleTimer: NodeJS.Timeout;

  constructor(server: Server, options: QuickConnectionsOptions) {
    this.#options = options;
    const { find, authorize, refusal, connections } = options;
    const [serveWithNode] = server.listeners('connection');
    server.removeAllListeners('connection');
    this.#serveWithNode = (socket) => serveWithNode?.call(server, socket);
    this.#idleTimer = setInterval(() => this.#closeUnused(), options.idleTimeoutMs).unref();
    this.#quickOptions = {
      find,
      authorize,
      refusal,
      busy: (socket) => connections.busy(socket),
      idle: (socket) => this.#idle(socket),
      full: (socket) => {
        connections.idle(socket);
        socket.setTimeout(options.readTimeoutMs);
      },
      leave: (socket, bytes) => {
        socket.setTimeout(0).removeAllListeners('timeout');
        this.#open.delete(socket);
        this.#serveWithNode(socket);
        if (bytes.length > 0) socket.unshift(bytes);
        socket.resume();
      },
    };
  }

  add(socket: Socket): void {
    if (!this.#options.isOn) {
      this.#serveWithNode(socket);
      return;
    }
    this.#open.set(socket, new QuickConnection(socket, this.#quickOptions));
    socket.once('close', () => this.#open.delete(socket));
    socket.setTimeout(this.#options.firstRequestMs);
    socket.on('timeout', () => this.#expire(socket));
  }

  /** Closes idle connections now, and the others after their response. */
  close(): void {
    clearInterval(this.#idleTimer);
    for (const [socket, connection] of this.#open) {
      if (connection.isBusy) connection.isLast = true;
      else socket.destroy();
    }
  }

  destroy(): void {
    for (const socket of this.#open.keys()) socket.destroy();
  }

  #idle(socket: Socket): void {
    this.#options.connections.idle(socket);
    // From now on, `#closeUnused` closes it. Node would restart a timer with each read and each write.
    if (socket.timeout !== 0) socket.setTimeout(0);
  }

  /** Closes the connections that had no request since the last call. A request that is on its way is not served. */
  #closeUnused(): void {
    for (const [socket, connection] of this.#open) {
      if (socket.timeout === 0 && !connection.isBusy && !connection.wasUsed) socket.destroy();
      connection.wasUsed = false;
    }
  }

  /** The client has not sent its first request in time, or does not read its response. */
  #expire(socket: Socket): void {
    if (socket.writableNeedDrain) this.#options.cutOff(socket);
    else if (this.#open.get(socket)?.isBusy === false) answerClientError(requestTimeout(), socket);
  }
}
