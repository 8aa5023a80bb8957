// The HTTP fast path, which serves frequent, simple requests directly on the socket instead of through `node:http`
// (docs/internals/decisions/0021-quick-http.md). A "head" is the request line and headers of a request.

import type { Socket } from 'node:net';
import { EMPTY_BYTES, toBytes } from '../../lib/bytes.ts';
import { isSmall } from './large-responses.ts';
import { STATUS_CODES } from './node-http.ts';
import type { FastPathRequest, FastPathRoute, RouteResponse } from './route.ts';
import type { Sender } from './sender.ts';

/** Requests with a longer head fall back to `node:http`. */
const HEAD_BYTES_MAX = 4 * 1024;
/** So do those with more lines, because each cached line can keep an earlier head in memory. */
const HEADER_LINES_MAX = 32;

const HEAD_END = Buffer.from('\r\n\r\n');

/** Headers that change how a request is read or answered. Requests with one of them fall back to `node:http`. */
const SLOW_PATH_HEADERS: ReadonlySet<string> = new Set([
  'connection',
  'expect',
  'if-none-match',
  'origin',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
  'http2-settings',
]);

export interface FastPathCallbacks {
  /** Returns undefined if `node:http` must serve the request. */
  findRoute(method: string, path: string): FastPathRoute | undefined;
  /** Returns the header lines that identify the node. Responses to a POST omit them. */
  getIdentityLines(): string;
  authorize(socket: Socket, headers: Readonly<Record<string, string>>, route: FastPathRoute): Sender;
  buildRejection(route: FastPathRoute, error: unknown): RouteResponse;
  /** Resolves when the socket can take more, or has closed. */
  writeLargeBody(socket: Socket, body: Uint8Array): Promise<void>;
  /** Called when a request has arrived. Must call `serve`, at once or soon. */
  onRequest(socket: Socket, serve: () => void): void;
  /** Called when the connection is ready for the next request. */
  onIdle(socket: Socket): void;
  /** Called when a response fills the socket's buffer. `onIdle` follows, unless the client reads too slowly. */
  onBackpressure(socket: Socket): void;
  /** Hands the connection to `node:http`, along with the bytes that were already read. */
  fallBackToNodeHttp(socket: Socket, bytes: Uint8Array): void;
}

interface HeaderLine {
  readonly text: string;
  readonly name: string;
  readonly value: string;
}

/** The parsed header lines of a request. */
interface HeaderBlock {
  readonly text: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly lines: readonly HeaderLine[];
  readonly bodyBytes: number;
}

/** A parsed head. It is cached, because the next request on a connection usually has the same head or headers. */
interface RequestHead extends Required<Pick<FastPathRequest, 'query' | 'rest'>> {
  /** The raw head, including the empty line that ends it. */
  readonly text: string;
  readonly route: FastPathRoute;
  readonly block: HeaderBlock;
}

/**
 * Serves the simple requests of one connection itself, because `node:http` costs three times as much as the rest of a
 * command. A simple request is for a frequent route, has at most a short body, and arrives in one chunk. The first
 * request that is not simple hands the connection to `node:http` permanently.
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

  /** Serves a chunk and returns true if it is exactly one simple request. */
  #tryServe(chunk: Buffer): boolean {
    const head = this.#findHead(chunk);
    if (head === undefined || chunk.length !== head.text.length + head.block.bodyBytes) return false;
    this.#currentHead = head;
    this.#isBusy = true;
    this.hadRecentRequest = true;
    const { bodyBytes } = head.block;
    const body =
      bodyBytes === 0 ? EMPTY_BYTES : new Uint8Array(chunk.buffer, chunk.byteOffset + head.text.length, bodyBytes);
    this.#callbacks.onRequest(this.#socket, () => this.#serve(head, body));
    return true;
  }

  #findHead(chunk: Buffer): RequestHead | undefined {
    const previous = this.#currentHead;
    const isSameHead =
      previous !== undefined &&
      chunk.length === previous.text.length + previous.block.bodyBytes &&
      chunk.toString('latin1', 0, previous.text.length) === previous.text;
    if (isSameHead) return previous;
    const headEnd = chunk.indexOf(HEAD_END);
    if (headEnd === -1 || headEnd > HEAD_BYTES_MAX) return undefined;
    return parseHead(chunk.toString('latin1', 0, headEnd + HEAD_END.length), previous?.block, this.#callbacks);
  }

  #serve({ route, block: { headers }, query, rest }: RequestHead, body: Uint8Array): void {
    try {
      const sender = this.#callbacks.authorize(this.#socket, headers, route);
      route.handle({ sender, headers, body, query, rest }).then(this.#reply, this.#replyWithError);
    } catch (error) {
      this.#replyWithError(error);
    }
  }

  readonly #replyWithError = (error: unknown): void => {
    if (this.#currentHead !== undefined) this.#reply(this.#callbacks.buildRejection(this.#currentHead.route, error));
  };

  readonly #reply = (response: RouteResponse): void => {
    let extraHeaderLines = this.#currentHead?.route.method === 'POST' ? '' : this.#callbacks.getIdentityLines();
    if (this.closesAfterResponse) extraHeaderLines += 'connection: close\r\n';
    let largeBody: Uint8Array | undefined;
    try {
      if (this.#socket.writable) largeBody = writeResponse(this.#socket, response, extraHeaderLines);
    } catch {
      // A state machine has returned something other than bytes. That must not crash the process.
      this.#socket.destroy();
    }
    if (largeBody === undefined && !this.#socket.writableNeedDrain) {
      this.#finishRequest();
      return;
    }
    // Serve nothing more until the client reads: further responses would only fill up memory.
    if (largeBody === undefined) this.#socket.once('drain', this.#finishRequest);
    else
      this.#callbacks.writeLargeBody(this.#socket, largeBody).then(this.#finishRequest, () => this.#socket.destroy());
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
    this.#socket.off('data', this.#onData);
    this.#socket.off('error', ignore);
    this.#socket.off('end', this.#onClientEnd);
    this.#callbacks.fallBackToNodeHttp(this.#socket, bytes);
  }
}

function ignore(): void {}

const NO_QUERY = new URLSearchParams();

const REQUEST_LINE_PATTERN = /^([A-Z]+) (\/[\w/%.:~@+,=-]*)(?:\?([\w/%.:~@+,=&-]*))? HTTP\/1\.1\r\n/;
const HEADER_LINE_PATTERN = /^[\w-]+:[ -~]*$/;

/** Parses the head of a simple request. Returns undefined for anything unusual, which `node:http` must handle. */
function parseHead(
  text: string,
  previousBlock: HeaderBlock | undefined,
  { findRoute }: FastPathCallbacks,
): RequestHead | undefined {
  const [requestLine = '', method = '', path = '', query] = REQUEST_LINE_PATTERN.exec(text) ?? [];
  const route = findRoute(method, path);
  if (route === undefined) return undefined;
  const blockText = text.slice(requestLine.length);
  const block = blockText === previousBlock?.text ? previousBlock : parseHeaderBlock(blockText, previousBlock);
  if (block === undefined || block.bodyBytes > route.bodyBytesMax) return undefined;
  const rest = path.slice(route.path.length);
  return { text, route, block, rest, query: query === undefined ? NO_QUERY : new URLSearchParams(query) };
}

/** Parses only the lines that differ from the previous request's, such as the sequence number of a session. */
function parseHeaderBlock(text: string, previousBlock: HeaderBlock | undefined): HeaderBlock | undefined {
  const headers: Record<string, string> = {};
  const lines: HeaderLine[] = [];
  const lineTexts = text.slice(0, -HEAD_END.length).split('\r\n');
  if (lineTexts.length > HEADER_LINES_MAX) return undefined;
  for (const lineText of lineTexts) {
    const previous = previousBlock?.lines[lines.length];
    const line = previous?.text === lineText ? previous : parseHeaderLine(lineText);
    if (line === undefined || line.name in headers) return undefined;
    headers[line.name] = line.value;
    lines.push(line);
  }
  const contentLength = headers['content-length'] ?? '0';
  if (headers.host === undefined || !/^\d{1,6}$/.test(contentLength)) return undefined;
  return { text, headers, lines, bodyBytes: Number(contentLength) };
}

function parseHeaderLine(text: string): HeaderLine | undefined {
  if (!HEADER_LINE_PATTERN.test(text)) return undefined;
  const colon = text.indexOf(':');
  const name = text.slice(0, colon).toLowerCase();
  const value = text.slice(colon + 1).trim();
  const isKeepAlive = name === 'connection' && value.toLowerCase() === 'keep-alive';
  return SLOW_PATH_HEADERS.has(name) && !isKeepAlive ? undefined : { text, name, value };
}

/** Writes a small response with one system call. Of a large one, it writes only the head, and returns the body. */
function writeResponse(socket: Socket, response: RouteResponse, extraHeaderLines: string): Uint8Array | undefined {
  const { status, contentType, headers = {} } = response;
  const isAscii = typeof response.body === 'string' && Buffer.byteLength(response.body) === response.body.length;
  const body = isAscii ? response.body : toBytes(response.body);
  let head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\ncontent-type: ${contentType}\r\ncontent-length: ${body.length}\r\n`;
  for (const name in headers) head += `${name}: ${headers[name]}\r\n`;
  head += `${extraHeaderLines}date: ${formatDateHeader()}\r\n\r\n`;
  if (isSmall(body)) head += typeof body === 'string' ? body : toLatin1(body);
  socket.write(head, 'latin1');
  return isSmall(body) ? undefined : toBytes(body);
}

const scratch = Buffer.alloc(1024);

/** Copies a short array to `scratch`, because reading its `.buffer` would make V8 move the bytes off the heap. */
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
