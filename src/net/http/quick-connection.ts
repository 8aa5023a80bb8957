import { STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import { EMPTY_BYTES } from '../../lib/bytes.ts';
import type { Caller } from '../tls/roles.ts';
import type { FrequentRoute, RouteResponse } from './route.ts';

/** A longer head is left to `node:http`. */
const HEAD_BYTES_MAX = 4 * 1024;

const HEAD_END = Buffer.from('\r\n\r\n');

/** Headers that change how a request is read or answered. Requests with them are left to `node:http`. */
const SPECIAL: ReadonlySet<string> = new Set([
  'connection',
  'expect',
  'origin',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
  'http2-settings',
]);

export interface QuickOptions {
  /** The route for a path; undefined if `node:http` must serve it. */
  find(path: string): FrequentRoute | undefined;
  /** See `Authorizer.authorize`. */
  authorize(
    socket: Socket,
    headers: Readonly<Record<string, string>>,
    route: FrequentRoute,
  ): Caller | undefined;
  /** The response to a request that the route has refused with this error. */
  refusal(route: FrequentRoute, error: unknown): RouteResponse;
  /** A request has arrived, and the connection is ready for the next one. */
  busy(socket: Socket): void;
  idle(socket: Socket): void;
  /** A response waits until the client has read some of it. `idle` follows, unless the client is too slow. */
  full(socket: Socket): void;
  /** Passes the connection to `node:http`, with bytes that were already read. */
  leave(socket: Socket, bytes: Uint8Array): void;
}

/** The first lines of a request, which are usually the same for all requests of a connection. */
interface Head {
  /** Including the empty line. */
  readonly bytes: Buffer;
  readonly route: FrequentRoute;
  readonly headers: Readonly<Record<string, string>>;
  readonly bodyBytes: number;
}

/**
 * Serves simple requests without `node:http`, which takes three times as long as everything else that a node does for a
 * command: POST to one of a few paths, with a short body, all of it in one piece. With the first request that is not
 * like this, the connection goes over to `node:http`.
 */
export class QuickConnection {
  readonly #socket: Socket;
  readonly #options: QuickOptions;
  #head: Head | undefined;
  #isBusy = false;
  /** Whether a request has arrived since this was last set to false. */
  wasUsed = false;
  /** Whether the connection ends with the request that is being served. */
  isLast = false;

  constructor(socket: Socket, options: QuickOptions) {
    this.#socket = socket;
    this.#options = options;
    socket.on('data', this.#receive);
    // Node calls this with each chunk that it has read. A whole request is taken here, which saves 1 µs. Everything else
    // goes through the stream to `#receive`, as all chunks would if Node no longer called this.
    socket.push = (chunk: unknown, encoding?: BufferEncoding): boolean =>
      (chunk instanceof Buffer && !this.#isBusy && socket.readableLength === 0 && this.#take(chunk)) ||
      Readable.prototype.push.call(socket, chunk, encoding);
    socket.on('error', ignore);
    socket.on('end', this.#end);
  }

  get isBusy(): boolean {
    return this.#isBusy;
  }

  readonly #receive = (chunk: Buffer): void => {
    // The connection is ending, and its client does not know yet. It may send this request again on another one.
    if (!this.#socket.writable) return;
    if (!this.#isBusy) {
      if (!this.#take(chunk)) this.#leave(chunk);
      return;
    }
    // Few clients send a request before they have the last response, so this need not be fast.
    this.#socket.pause();
    this.#socket.unshift(chunk);
  };

  /** Returns false if the chunk is not a whole simple request, or if the response could no longer be sent. */
  #take(chunk: Buffer): boolean {
    if (!this.#socket.writable) return false;
    const head = this.#headOf(chunk);
    if (head === undefined || chunk.length !== head.bytes.length + head.bodyBytes) return false;
    this.#head = head;
    this.#isBusy = true;
    this.wasUsed = true;
    this.#options.busy(this.#socket);
    const body = new Uint8Array(chunk.buffer, chunk.byteOffset + head.bytes.length, head.bodyBytes);
    this.#serve(head, body);
    return true;
  }

  #headOf(chunk: Buffer): Head | undefined {
    const last = this.#head;
    const isSame =
      last !== undefined &&
      chunk.length === last.bytes.length + last.bodyBytes &&
      last.bytes.compare(chunk, 0, last.bytes.length) === 0;
    if (isSame) return last;
    const end = chunk.indexOf(HEAD_END);
    if (end === -1 || end > HEAD_BYTES_MAX) return undefined;
    return parseHead(chunk.subarray(0, end + HEAD_END.length), (path) => this.#options.find(path));
  }

  #serve({ route, headers }: Head, body: Uint8Array): void {
    try {
      const caller = this.#options.authorize(this.#socket, headers, route);
      route
        .handle({ headers, caller, body, query: NO_QUERY, signal: NEVER, headersOnly: false })
        .then(this.#reply, this.#refuse);
    } catch (error) {
      this.#refuse(error);
    }
  }

  readonly #refuse = (error: unknown): void => {
    if (this.#head !== undefined) this.#reply(this.#options.refusal(this.#head.route, error));
  };

  readonly #reply = (answer: RouteResponse): void => {
    const isTaken = !this.#socket.writable || this.#socket.write(responseText(answer, this.isLast), 'latin1');
    if (isTaken) {
      this.#next();
      return;
    }
    // A client that reads nothing gets no further response, which would only fill the memory.
    this.#socket.once('drain', this.#next);
    this.#options.full(this.#socket);
  };

  readonly #next = (): void => {
    if (this.isLast) this.#socket.end();
    this.#isBusy = false;
    this.#options.idle(this.#socket);
    if (this.#socket.readableEnded) this.#end();
    else if (!this.#socket.writable) this.#socket.resume();
    else if (this.#socket.readableLength > 0) this.#leave(EMPTY_BYTES);
  };

  /** The client sends no more. If it waits for a response, it gets that first. */
  readonly #end = (): void => {
    if (!this.#isBusy) this.#socket.end();
  };

  #leave(bytes: Uint8Array): void {
    this.#socket.push = Readable.prototype.push;
    this.#socket.off('data', this.#receive);
    this.#socket.off('error', ignore);
    this.#socket.off('end', this.#end);
    this.#options.leave(this.#socket, bytes);
  }
}

function ignore(): void {}

/** These requests are not cancelled when their client leaves: a command may be in the log already. */
const NEVER = new AbortController().signal;
const NO_QUERY = new URLSearchParams();

/** Undefined if anything is unusual. */
function parseHead(bytes: Buffer, find: (path: string) => FrequentRoute | undefined): Head | undefined {
  const [requestLine = '', ...lines] = bytes
    .toString('latin1', 0, bytes.length - HEAD_END.length)
    .split('\r\n');
  const path = /^POST (\/[\w/]+) HTTP\/1\.1$/.exec(requestLine)?.[1];
  const route = path === undefined ? undefined : find(path);
  if (route === undefined) return undefined;
  const headers: Record<string, string> = {};
  for (const line of lines) {
    const [, name = '', value = ''] = /^([\w-]+):[ \t]*([ -~]*?)[ \t]*$/.exec(line) ?? [];
    const key = name.toLowerCase();
    const isKeepAlive = key === 'connection' && value.toLowerCase() === 'keep-alive';
    if (key === '' || key in headers || (SPECIAL.has(key) && !isKeepAlive)) return undefined;
    headers[key] = value;
  }
  const length = headers['content-length'] ?? '';
  if (headers.host === undefined || !/^\d{1,6}$/.test(length) || Number(length) > route.bodyBytesMax)
    return undefined;
  // A copy, because the memory of a request is large.
  return { bytes: Buffer.from(bytes), route, headers, bodyBytes: Number(length) };
}

/** The whole response as one string of bytes, so that it takes one call to the system. */
function responseText({ status, contentType, body, headers = {} }: RouteResponse, isLast: boolean): string {
  const text = typeof body === 'string' ? Buffer.from(body).toString('latin1') : latin1Of(body);
  let head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\ncontent-type: ${contentType}\r\ncontent-length: ${text.length}\r\n`;
  for (const name in headers) head += `${name}: ${headers[name]}\r\n`;
  if (isLast) head += 'connection: close\r\n';
  return `${head}date: ${dateText()}\r\n\r\n${text}`;
}

const scratch = Buffer.alloc(1024);

/** V8 must move a short array to get a `Buffer` of its memory, which takes many times as long as to copy it. */
function latin1Of(bytes: Uint8Array): string {
  if (bytes.length > scratch.length)
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
  scratch.set(bytes);
  return scratch.toString('latin1', 0, bytes.length);
}

let dateSecond = 0;
let date = '';

function dateText(): string {
  const second = Math.floor(Date.now() / 1000);
  if (second !== dateSecond) {
    dateSecond = second;
    date = new Date().toUTCString();
  }
  return date;
}
