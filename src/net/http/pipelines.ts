import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { endConnection } from './end-connection.ts';

/** A request without a complete response, or the end of the connection after the last one. */
interface Pending {
  /** Called when it is the first one. */
  readonly begin: () => void;
  readonly request?: IncomingMessage;
  readonly response?: ServerResponse;
}

/**
 * Serves the requests of each connection one at a time. Clients may send the next ones before they have its response,
 * and `node:http` would serve all of them in parallel: a read could miss the write before it (RFC 9112, section
 * 9.3.2).
 */
export class Pipelines {
  /** In order of arrival. */
  readonly #pending = new WeakMap<Socket, Pending[]>();
  /** Connections of which nothing more is served. */
  readonly #ending = new WeakSet<Socket>();

  /** Calls `serve` when the responses to all earlier requests are sent, or never if the connection ends before. */
  add(request: IncomingMessage, response: ServerResponse, serve: () => void): void {
    const { socket } = request;
    if (this.#ending.has(socket) || !socket.writable) return;
    const pending = this.#pending.get(socket) ?? this.#begin(socket);
    pending.push({ begin: serve, request, response });
    response.once('close', () => next(socket, pending));
    if (pending.length === 1) serve();
    // `node:http` resumes the connection after each request that it has read. No more than a chunk may wait in memory.
    else if (pending.length === 2) socket.on('resume', pause).pause();
  }

  #begin(socket: Socket): Pending[] {
    const pending: Pending[] = [];
    this.#pending.set(socket, pending);
    // `node:http` calls it after the last response, and would not wait for what the client still sends.
    socket.destroySoon = () => endConnection(socket);
    return pending;
  }

  /**
   * The client has sent something that is not a request, or only a part of one. Calls `finish` when the responses to
   * all complete requests are sent, or never if the connection ends before.
   */
  end(socket: Socket, finish: () => void): void {
    if (this.#ending.has(socket)) return;
    this.#ending.add(socket);
    // If the client ends its side, `node:http` would close the connection with the last response.
    socket.removeAllListeners('end');
    const pending = this.#pending.get(socket) ?? [];
    const last = pending.at(-1);
    const isCut = last?.request?.complete === false;
    if (isCut) pending.pop();
    if (pending.length > 0) pending.push({ begin: finish });
    // Nothing may follow a response that has begun: the client would take it for a part of that.
    else if (isCut && last.response?.headersSent === true) endConnection(socket);
    else finish();
  }
}

function next(socket: Socket, pending: Pending[]): void {
  if (pending.length > 1) {
    // Behind the last response, what the client still sends is read and discarded.
    if (!socket.writable) pending.length = 1;
    if (pending.length <= 2) socket.off('resume', pause).resume();
  }
  pending.shift();
  pending[0]?.begin();
}

function pause(this: Socket): void {
  this.pause();
}
