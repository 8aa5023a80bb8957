import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { closeWithLinger } from './lingering-close.ts';

/** A request whose response is not complete yet, or the final action that closes the connection. */
interface QueueItem {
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
  readonly #queues = new WeakMap<Socket, QueueItem[]>();
  /** Connections on which no further requests are served. */
  readonly #stoppedSockets = new WeakSet<Socket>();

  /** Calls `serve` once the responses to all earlier requests are sent, or never if the connection closes first. */
  add(request: IncomingMessage, response: ServerResponse, serve: () => void): void {
    const { socket } = request;
    if (this.#stoppedSockets.has(socket) || !socket.writable) return;
    const queue = this.#queues.get(socket) ?? this.#createQueue(socket);
    queue.push({ start: serve, request, response });
    response.once('close', () => advanceQueue(socket, queue));
    if (queue.length === 1) serve();
    // A request now has to wait, so pause the socket: at most one chunk is then buffered. `node:http` resumes the
    // socket after each request that it reads, so pause it again on every `resume`.
    else if (queue.length === 2) socket.on('resume', pauseSocket).pause();
  }

  #createQueue(socket: Socket): QueueItem[] {
    const queue: QueueItem[] = [];
    this.#queues.set(socket, queue);
    // `node:http` calls `destroySoon` after the last response. The default implementation would not wait for data
    // that the client is still sending.
    socket.destroySoon = () => closeWithLinger(socket);
    return queue;
  }

  /**
   * Stops serving a connection whose client sent something other than a complete request. Calls `finish` once the
   * responses to all complete requests are sent, or never if the connection closes first.
   */
  stopServing(socket: Socket, finish: () => void): void {
    if (this.#stoppedSockets.has(socket)) return;
    this.#stoppedSockets.add(socket);
    // If the client half-closes, the `end` listener of `node:http` would close the connection after the last
    // response, before `finish` runs.
    socket.removeAllListeners('end');
    const queue = this.#queues.get(socket) ?? [];
    const last = queue.at(-1);
    const isLastIncomplete = last?.request?.complete === false;
    if (isLastIncomplete) queue.pop();
    if (queue.length > 0) queue.push({ start: finish });
    // Write nothing after a partly sent response: the client would read it as part of that response.
    else if (isLastIncomplete && last.response?.headersSent === true) closeWithLinger(socket);
    else finish();
  }
}

/** Removes the finished request from the front of the queue and starts the next item. */
function advanceQueue(socket: Socket, queue: QueueItem[]): void {
  if (queue.length > 1) {
    // If the connection is closed for writing, drop the queued requests. `resume` below discards further input.
    if (!socket.writable) queue.length = 1;
    // No request will be left waiting, so read from the socket again.
    if (queue.length <= 2) socket.off('resume', pauseSocket).resume();
  }
  queue.shift();
  queue[0]?.start();
}

function pauseSocket(this: Socket): void {
  this.pause();
}
