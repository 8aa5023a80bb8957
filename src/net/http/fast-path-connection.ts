// The HTTP fast path, which serves frequent, simple requests directly on the socket instead of through `node:http`
// (docs/decisions/0021-quick-http.md). A "head" is the request line and headers of a request.

import { STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import { EMPTY_BYTES } from '../../lib/bytes.ts';
import type { Caller } from '../tls/roles.ts';
import type { FastPathRoute, RouteResponse } from './route.ts';

/** Requests with a longer head fall back to `node:http`. */
const HEAD_BYTES_MAX = 4 * 1024;

const HEAD_END = Buffer.from('\r\n\r\n');

/** Headers that change how a request is read or answered. Requests with one of them fall back to `node:http`. */
const SLOW_PATH_HEADERS: ReadonlySet<string> = new Set([
  'connection',
  'expect',
  'origin',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
  'http2-settings',
]);

export interface FastPathCallbacks {
  /** Returns the route for a path, or undefined if `node:http` must serve it. */
  findRoute(path: string): FastPathRoute | undefined;
  authorize(socket: Socket, headers: Readonly<Record<string, string>>, route: FastPathRoute): Caller | undefined;
  buildRejection(route: FastPathRoute, error: unknown): RouteResponse;
  /** Called when a request has arrived. */
  onBusy(socket: Socket): void;
  /** Called when the connection is ready for the next request. */
  onIdle(socket: Socket): void;
  /** Called when a response fills the socket's buffer. `onIdle` follows, unless the client reads too slowly. */
  onBackpressure(socket: Socket): void;
  /** Hands the connection to `node:http`, along with the bytes that were already read. */
  fallBackToNodeHttp(socket: Socket, bytes: Uint8Array): void;
}

/** A parsed request line and headers. It is cached, because it is usually identical for all requests of a connection. */
interface RequestHead {
  /** The raw head, including the empty line that ends it. */
  readonly bytes: Buffer;
  readonly route: FastPathRoute;
  readonly headers: Readonly<Record<string, string>>;
  readonly bodyBytes: number;
}

/**
 * Serves simple requests on one connection, because `node:http` would take three times as long as all other work for
 * a command. A simple request is a POST to one of a few paths, with a short body, that arrives in one chunk. The
 * first request that is not simple hands the connection to `node:http` permanently.
 */
export class FastPathConnection {
  readonly #socket: Socket;
  readonly #callbacks: FastPathCallbacks;
  #currentHead: RequestHead | undefined;
  #isBusy = false;
  /** Whether a request has arrived since `FastPath` last checked for idle connections. That check resets it. */
  hadRecentRequest = false;
  /** Whether to close the connection after the current request. */
  closesAfterResponse = false;

  constructor(socket: Socket, callbacks: FastPathCallbacks) {
    this.#socket = socket;
    this.#callbacks = callbacks;
    socket.on('data', this.#onData);
    // Node.js calls `push` with each chunk that it reads. Overriding it to serve a complete request at once skips the
    // stream machinery and saves 1 µs. Any other chunk reaches `#onData`, so this stays correct even if Node.js stops
    // calling `push`.
    socket.push = (chunk: unknown, encoding?: BufferEncoding): boolean =>
      (chunk instanceof Buffer && !this.#isBusy && socket.readableLength === 0 && this.#tryServe(chunk)) ||
      Readable.prototype.push.call(socket, chunk, encoding);
    socket.on('error', ignore);
    socket.on('end', this.#onClientEnd);
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  readonly #onData = (chunk: Buffer): void => {
    // The connection is closing. Drop the request: the client may retry it on a new connection.
    if (!this.#socket.writable) return;
    if (!this.#isBusy) {
      if (!this.#tryServe(chunk)) this.#fallBackToNodeHttp(chunk);
      return;
    }
    // A pipelined request, which is rare. Put it back; `node:http` takes over after the current response.
    this.#socket.pause();
    this.#socket.unshift(chunk);
  };

  /** Serves a chunk if it is exactly one simple request. Returns false if it is not, or if the socket is no longer writable. */
  #tryServe(chunk: Buffer): boolean {
    if (!this.#socket.writable) return false;
    const head = this.#findHead(chunk);
    if (head === undefined || chunk.length !== head.bytes.length + head.bodyBytes) return false;
    this.#currentHead = head;
    this.#isBusy = true;
    this.hadRecentRequest = true;
    this.#callbacks.onBusy(this.#socket);
    const body = new Uint8Array(chunk.buffer, chunk.byteOffset + head.bytes.length, head.bodyBytes);
    this.#serve(head, body);
    return true;
  }

  #findHead(chunk: Buffer): RequestHead | undefined {
    const previousHead = this.#currentHead;
    const isSameHead =
      previousHead !== undefined &&
      chunk.length === previousHead.bytes.length + previousHead.bodyBytes &&
      previousHead.bytes.compare(chunk, 0, previousHead.bytes.length) === 0;
    if (isSameHead) return previousHead;
    const headEnd = chunk.indexOf(HEAD_END);
    if (headEnd === -1 || headEnd > HEAD_BYTES_MAX) return undefined;
    return parseHead(chunk.subarray(0, headEnd + HEAD_END.length), (path) => this.#callbacks.findRoute(path));
  }

  #serve({ route, headers }: RequestHead, body: Uint8Array): void {
    try {
      const caller = this.#callbacks.authorize(this.#socket, headers, route);
      route
        .handle({ headers, caller, body, query: NO_QUERY, signal: NEVER_ABORTED, isHeadRequest: false })
        .then(this.#reply, this.#replyWithError);
    } catch (error) {
      this.#replyWithError(error);
    }
  }

  readonly #replyWithError = (error: unknown): void => {
    if (this.#currentHead !== undefined) this.#reply(this.#callbacks.buildRejection(this.#currentHead.route, error));
  };

  readonly #reply = (response: RouteResponse): void => {
    const isFlushed =
      !this.#socket.writable || this.#socket.write(formatResponse(response, this.closesAfterResponse), 'latin1');
    if (isFlushed) {
      this.#finishRequest();
      return;
    }
    // Serve nothing more until the client reads: further responses would only fill up memory.
    this.#socket.once('drain', this.#finishRequest);
    this.#callbacks.onBackpressure(this.#socket);
  };

  readonly #finishRequest = (): void => {
    if (this.closesAfterResponse) this.#socket.end();
    this.#isBusy = false;
    this.#callbacks.onIdle(this.#socket);
    if (this.#socket.readableEnded) this.#onClientEnd();
    // The connection is closing: keep reading, and dropping, until the client closes too.
    else if (!this.#socket.writable) this.#socket.resume();
    // A pipelined request is waiting.
    else if (this.#socket.readableLength > 0) this.#fallBackToNodeHttp(EMPTY_BYTES);
  };

  /** Handles the client's half-close. A request in progress still gets its response first. */
  readonly #onClientEnd = (): void => {
    if (!this.#isBusy) this.#socket.end();
  };

  #fallBackToNodeHttp(bytes: Uint8Array): void {
    this.#socket.push = Readable.prototype.push;
    this.#socket.off('data', this.#onData);
    this.#socket.off('error', ignore);
    this.#socket.off('end', this.#onClientEnd);
    this.#callbacks.fallBackToNodeHttp(this.#socket, bytes);
  }
}

function ignore(): void {}

/** Fast-path requests are not cancelled when their client disconnects: a command may already be in the log. */
const NEVER_ABORTED = new AbortController().signal;
const NO_QUERY = new URLSearchParams();

/** Parses the head of a simple request. Returns undefined for anything unusual, which `node:http` must handle. */
function parseHead(bytes: Buffer, findRoute: (path: string) => FastPathRoute | undefined): RequestHead | undefined {
  const [requestLine = '', ...headerLines] = bytes.toString('latin1', 0, bytes.length - HEAD_END.length).split('\r\n');
  const path = /^POST (\/[\w/]+) HTTP\/1\.1$/.exec(requestLine)?.[1];
  const route = path === undefined ? undefined : findRoute(path);
  if (route === undefined) return undefined;
  const headers: Record<string, string> = {};
  for (const line of headerLines) {
    const [, name = '', value = ''] = /^([\w-]+):[ \t]*([ -~]*?)[ \t]*$/.exec(line) ?? [];
    const key = name.toLowerCase();
    const isKeepAlive = key === 'connection' && value.toLowerCase() === 'keep-alive';
    if (key === '' || key in headers || (SLOW_PATH_HEADERS.has(key) && !isKeepAlive)) return undefined;
    headers[key] = value;
  }
  const contentLength = headers['content-length'] ?? '';
  if (headers.host === undefined || !/^\d{1,6}$/.test(contentLength) || Number(contentLength) > route.bodyBytesMax)
    return undefined;
  // Copy the head, so that caching it does not retain the request's large buffer.
  return { bytes: Buffer.from(bytes), route, headers, bodyBytes: Number(contentLength) };
}

/** Formats a complete response as one Latin-1 string, so that sending it takes one system call. */
function formatResponse(
  { status, contentType, body, headers = {} }: RouteResponse,
  closesAfterResponse: boolean,
): string {
  const bodyText = typeof body === 'string' ? Buffer.from(body).toString('latin1') : toLatin1(body);
  let head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\ncontent-type: ${contentType}\r\ncontent-length: ${bodyText.length}\r\n`;
  for (const name in headers) head += `${name}: ${headers[name]}\r\n`;
  if (closesAfterResponse) head += 'connection: close\r\n';
  return `${head}date: ${formatDateHeader()}\r\n\r\n${bodyText}`;
}

const scratch = Buffer.alloc(1024);

/** Short arrays go through `scratch`: to wrap one in a `Buffer`, V8 must move it, which is slower than copying. */
function toLatin1(bytes: Uint8Array): string {
  if (bytes.length > scratch.length)
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
  scratch.set(bytes);
  return scratch.toString('latin1', 0, bytes.length);
}

let cachedDateSecond = 0;
let cachedDateHeader = '';

function formatDateHeader(): string {
  const second = Math.floor(Date.now() / 1000);
  if (second !== cachedDateSecond) {
    cachedDateSecond = second;
    cachedDateHeader = new Date().toUTCString();
  }
  return cachedDateHeader;
}
