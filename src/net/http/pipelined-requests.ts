import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { closeWithLinger } from './lingering-close.ts';

/** A request whose response is not complete yet, or the final action that closes the connection. */
interface QueuedRequest {
  /** Called when this item reaches the front of the queue. */
  readonly start: () => void;
  readonly request?: IncomingMessage;
  readonly response?: ServerResponse;
}

/**
 * Serves the requests of each connection one at a time. A client may pipeline requests, and `node:http` would serve
 * them in parallel: a read could miss the write before it (RFC 9112, section 9.3.2).
 */
export class PipelinedRequests {
  /** Each connection's requests, in order of arrival. */
  readonly #queues = new WeakMap<Socket, QueuedRequest[]>();
  /** Connections on which no further requests are served. */
  readonly #endingSockets = new WeakSet<Socket>();

  /** Calls `serve` once the responses to all earlier requests are sent, or never if the connection closes first. */
  add(request: IncomingMessage, response: ServerResponse, serve: () => void): void {
    const { socket } = request;
    if (this.#endingSockets.has(socket) || !socket.writable) return;
    const pending = this.#queues.get(socket) ?? this.#createQueue(socket);
    pending.push({ start: serve, request, response });
    response.once('close', () => advanceQueue(socket, pending));
    if (pending.length === 1) serve();
    // A request now has to wait, so pause the socket: at most one chunk is then buffered. `node:http` resumes the
    // socket after each request that it reads, so pause it again on every `resume`.
    else if (pending.length === 2) socket.on('resume', pause).pause();
  }

  #createQueue(socket: Socket): QueuedRequest[] {
    const pending: QueuedRequest[] = [];
    this.#queues.set(socket, pending);
    // `node:http` calls this after the last response. Its own version would not wait for data that the client is
    // still sending.
    socket.destroySoon = () => closeWithLinger(socket);
    return pending;
  }

  /**
   * Stops serving a connection whose client sent something other than a complete request. Calls `finish` once the
   * responses to all complete requests are sent, or never if the connection closes first.
   */
  end(socket: Socket, finish: () => void): void {
    if (this.#endingSockets.has(socket)) return;
    this.#endingSockets.add(socket);
    // If the client half-closes, `node:http` would close the connection with the last response, before `finish` runs.
    socket.removeAllListeners('end');
    const pending = this.#queues.get(socket) ?? [];
    const last = pending.at(-1);
    const isIncomplete = last?.request?.complete === false;
    if (isIncomplete) pending.pop();
    if (pending.length > 0) pending.push({ start: finish });
    // Write nothing after a partly sent response: the client would read it as part of that response.
    else if (isIncomplete && last.response?.headersSent === true) closeWithLinger(socket);
    else finish();
  }
}

function advanceQueue(socket: Socket, pending: QueuedRequest[]): void {
  if (pending.length > 1) {
    // If the finished response has closed the connection, drop the queued requests. Resuming then discards further
    // input.
    if (!socket.writable) pending.length = 1;
    if (pending.length <= 2) socket.off('resume', pause).resume();
  }
  pending.shift();
  pending[0]?.start();
}

function pause(this: Socket): void {
  this.pause();
}
