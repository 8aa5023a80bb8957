import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { EMPTY_BYTES } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import {
  BODIES_BYTES_MAX,
  BODY_TIMEOUT_MS,
  HEADERS_TIMEOUT_MS,
  IDLE_CONNECTION_TIMEOUT_MS,
} from '../../lib/limits.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Caller } from '../tls/roles.ts';
import { type AccessTarget, Authorizer, TokenMissingError } from './authorizer.ts';
import { answerClientError, refuseConnection, refuseTunnel } from './client-error.ts';
import { Connections, connectionsMax } from './connections.ts';
import { discardRest } from './end-connection.ts';
import { listenError } from './listen-error.ts';
import { STREAM_TARGET } from './paths.ts';
import { Pipelines } from './pipelines.ts';
import { QuickConnections } from './quick-connections.ts';
import { RateLimitedLog } from './rate-limited-log.ts';
import { checkHead, unknownExpectation } from './refused-requests.ts';
import { type Expectation, RequestBodies } from './request-bodies.ts';
import {
  type AnyRoute,
  errorResponse,
  type FrequentRoute,
  type RouteResponse,
  type RouteStream,
} from './route.ts';
import { sendStream } from './send-stream.ts';
import { ServedRequest } from './served-request.ts';
import { TlsConnections, type TlsOptions } from './tls-connections.ts';

/** What a connection between nodes needs. */
export const STREAM_ROUTE: AccessTarget = { method: 'CONNECT', path: STREAM_TARGET, role: 'peer' };

const ASKS_FOR_TOKEN = { status: 401, headers: { 'www-authenticate': 'Bearer realm="raft"' } };

/** How often `node:http` checks for connections that have exceeded their time, in milliseconds. */
const CONNECTIONS_CHECK_INTERVAL_MS = 250;

export interface HttpServerOptions {
  /** Available immediately. Other paths return 503 until `serve` is called. */
  readonly routes: readonly AnyRoute[];
  /** Sent with every response but those to POST, until `serve` is called. */
  readonly headers: Readonly<Record<string, string>>;
  /** Default: no TLS, and everybody may do everything. */
  readonly tls?: TlsOptions | undefined;
  /** Receives the details of unexpected failures, which clients do not see. */
  readonly logger?: Logger;
  /** A client must send all headers within this time, in milliseconds. */
  readonly headersTimeoutMs?: number;
  /**
   * A client must send its whole request within this time, and must not pause for longer while it reads the response.
   * In milliseconds.
   */
  readonly bodyTimeoutMs?: number;
  /** See `IDLE_CONNECTION_TIMEOUT_MS`, the default. */
  readonly idleTimeoutMs?: number;
  /** Limit for the bodies of all requests to one path together, in bytes. */
  readonly bodiesBytesMax?: number;
  /** Limit for open connections. */
  readonly connectionsMax?: number;
  /** Serve simple requests without `node:http` (decision 21). Default: true. */
  readonly quick?: boolean | undefined;
}

/**
 * Takes over a connection of a peer that has left HTTP. `head` was already read from it. After `keep`, it is not closed to
 * make room for others.
 */
export type OpenStream = (connection: StreamConnection) => void;

export interface StreamConnection {
  readonly socket: Socket;
  readonly head: Uint8Array;
  readonly caller: Caller | undefined;
  keep(): void;
}

export interface ListenAddress {
  readonly host: string;
  readonly port: number;
}

/**
 * A node's HTTP server, for peers and users. Routes receive only complete requests within the size limits. Neither a
 * client nor an exception in a route can end the process.
 */
export class HttpServer {
  readonly #server: Server;
  #routes: readonly AnyRoute[];
  #headers: Readonly<Record<string, string>>;
  #phase: 'starting' | 'serving' = 'starting';
  #openStream: OpenStream | undefined;
  readonly #streams = new Set<Socket>();
  readonly #quick: QuickConnections;
  /** Set when the server closes. */
  #isClosing = false;
  readonly #logger: Logger | undefined;
  readonly #bodyTimeoutMs: number;
  readonly #bodies: RequestBodies;
  readonly #connections: Connections;
  readonly #authorizer: Authorizer;
  readonly #tls: TlsConnections | undefined;
  readonly #limits: RateLimitedLog;
  readonly #inProgress = new Set<AbortController>();

  constructor(options: HttpServerOptions) {
    this.#routes = options.routes;
    this.#headers = options.headers;
    this.#logger = options.logger;
    this.#bodyTimeoutMs = options.bodyTimeoutMs ?? BODY_TIMEOUT_MS;
    this.#bodies = new RequestBodies(options.bodiesBytesMax ?? BODIES_BYTES_MAX, this.#bodyTimeoutMs);
    const openMax = options.connectionsMax ?? connectionsMax();
    this.#connections = new Connections(openMax);
    this.#limits = new RateLimitedLog(options.logger);
    const headersTimeout = options.headersTimeoutMs ?? HEADERS_TIMEOUT_MS;
    const idleTimeoutMs = options.idleTimeoutMs ?? IDLE_CONNECTION_TIMEOUT_MS;
    this.#server = createServer({
      headersTimeout,
      // `RequestBodies` has a timeout. A stream may take any time.
      requestTimeout: 0,
      keepAliveTimeout: idleTimeoutMs,
      connectionsCheckingInterval: CONNECTIONS_CHECK_INTERVAL_MS,
      noDelay: true,
      // Node's own response has an empty body. #answer explains what is missing.
      requireHostHeader: false,
    });
    // A client that has nothing more to send still wants its answer (RFC 9112, section 9.6). Node documents this nowhere.
    Object.assign(this.#server, { httpAllowHalfOpen: true });
    this.#quick = new QuickConnections(this.#server, {
      connections: this.#connections,
      isOn: options.quick ?? true,
      firstRequestMs: headersTimeout,
      idleTimeoutMs,
      readTimeoutMs: this.#bodyTimeoutMs,
      cutOff: (socket) => this.#cutOff(socket),
      find: (path) =>
        this.#routes.find((route): route is FrequentRoute => route.path === path && 'isFrequent' in route),
      authorize: (socket, headers, route) => this.#authorizer.authorize(socket, headers, route),
      refusal: ({ path }, error) => errorResponse(this.#forTheClient(`POST ${path}`, error)),
    });
    this.#authorizer = new Authorizer(options.tls);
    this.#tls =
      options.tls &&
      new TlsConnections({
        ...options.tls,
        handshakeMs: headersTimeout,
        plain: (socket) => this.#quick.add(socket),
        secure: (socket, raw) => {
          this.#connections.replace(raw, socket);
          this.#authorizer.connected(socket);
          this.#quick.add(socket);
        },
      });
    this.#server.on('connection', (socket) => {
      if (!this.#connections.add(socket))
        this.#limits.warn(
          `limit reached: ${openMax} connections are open; the longest idle one is closed for each new one.`,
        );
      if (!socket.destroyed) (this.#tls ?? this.#quick).add(socket);
    });
    const pipelines = new Pipelines();
    const serve = (expectation: Expectation) => (request: IncomingMessage, response: ServerResponse) =>
      pipelines.add(request, response, () => void this.#serve(request, response, expectation));
    this.#server.on('request', serve('none'));
    this.#server.on('checkContinue', serve('100-continue'));
    this.#server.on('checkExpectation', serve('unknown'));
    this.#server.on('connect', (request, socket, head) =>
      pipelines.end(socket as Socket, () => this.#connect(request, socket as Socket, head)),
    );
    this.#server.on('clientError', (error, socket) =>
      pipelines.end(socket as Socket, () => answerClientError(error, socket)),
    );
  }

  /**
   * Listens on `host` (default: 127.0.0.1) and `port` (0: any free port), and resolves with the actual address. Throws
   * a `RaftError`: `address-in-use`, or `cannot-create` if this process cannot listen there.
   */
  async listen(options: { readonly host?: string; readonly port: number }): Promise<ListenAddress> {
    const host = options.host ?? '127.0.0.1';
    await new Promise<void>((resolve, reject) => {
      // Keep this listener: an error of a later accept (too many open files) must not end the process.
      this.#server.on('error', (error) => reject(listenError(error, host, options.port)));
      this.#server.listen(options.port, host, resolve);
    });
    const address = this.#server.address();
    return { host, port: typeof address === 'object' && address !== null ? address.port : options.port };
  }

  /**
   * Replaces the routes and headers, and accepts streams. A node listens before it has read its identity from disk.
   */
  serve(
    routes: readonly AnyRoute[],
    headers: Readonly<Record<string, string>>,
    openStream?: OpenStream,
  ): void {
    this.#openStream = openStream;
    this.#routes = routes;
    this.#headers = headers;
    this.#phase = 'serving';
  }

  /**
   * Accepts no more connections. Closes idle ones immediately, and the others after their response or after `graceMs`.
   * Resolves when the last connection is closed.
   */
  async close(graceMs: number): Promise<void> {
    if (!this.#server.listening) return;
    this.#isClosing = true;
    await new Promise<void>((resolve) => {
      const timer = setTimeout(() => {
        for (const controller of this.#inProgress) controller.abort();
        this.#server.closeAllConnections();
        this.#quick.destroy();
      }, graceMs);
      this.#server.close(() => {
        clearTimeout(timer);
        resolve();
      });
      this.#server.closeIdleConnections();
      for (const socket of this.#streams) socket.destroy();
      this.#tls?.close();
      this.#quick.close();
    });
  }

  async #serve(request: IncomingMessage, response: ServerResponse, expectation: Expectation): Promise<void> {
    try {
      const answer = await this.#answer(request, response, expectation);
      if (answer === undefined) return;
      if ('chunks' in answer) await this.#stream(request, response, answer);
      else this.#send(request, response, answer);
    } catch (error) {
      const answer = errorResponse(this.#forTheClient(`${request.method} ${request.url}`, error));
      const isAsked = error instanceof TokenMissingError;
      this.#fail(request, response, isAsked ? { ...answer, ...ASKS_FOR_TOKEN } : answer);
    } finally {
      this.#connections.idle(request.socket);
    }
  }

  /** The response, or undefined if the client disconnected before it had sent the whole request. */
  async #answer(
    request: IncomingMessage,
    response: ServerResponse,
    expectation: Expectation,
  ): Promise<RouteResponse | RouteStream | undefined> {
    checkHead(request);
    if (expectation === 'unknown') return errorResponse(unknownExpectation(), 417);
    const [path, query] = splitTarget(request.url ?? '/');
    const found = this.#find(path, request.method ?? 'GET');
    if (found.type === 'refused') return found.answer;
    const { route } = found;
    const caller = this.#authorizer.authorize(request.socket, request.headers, route);
    const rest = path.slice(route.path.length);
    if ('handleStream' in route) {
      if (expectation === '100-continue') response.writeContinue();
      return route.handleStream(
        new ServedRequest(request, response, { caller, query, rest, body: EMPTY_BYTES }, this.#inProgress),
      );
    }
    const body = await this.#bodies.read(request, response, route, expectation);
    if (body === undefined) return undefined;
    this.#connections.busy(request.socket);
    const answer = await route.handle(
      new ServedRequest(request, response, { caller, query, rest, body }, this.#inProgress),
    );
    if (route.isForPeers && answer.status === 200) this.#connections.keep(request.socket);
    return answer;
  }

  /** Hands a connection to the transport between nodes. */
  #connect(request: IncomingMessage, socket: Socket, head: Uint8Array): void {
    if (request.url !== STREAM_TARGET || this.#openStream === undefined || this.#isClosing) {
      refuseTunnel(socket);
      return;
    }
    let caller: Caller | undefined;
    try {
      caller = this.#authorizer.authorize(socket, request.headers, STREAM_ROUTE);
    } catch (error) {
      refuseConnection(socket, this.#forTheClient(`CONNECT ${request.url}`, error));
      return;
    }
    this.#streams.add(socket);
    socket.once('close', () => this.#streams.delete(socket));
    socket.write('HTTP/1.1 200 Connected\r\n\r\n');
    this.#openStream({ socket, head, caller, keep: () => this.#connections.keep(socket) });
  }

  #find(
    path: string,
    method: string,
  ):
    | { readonly type: 'route'; readonly route: AnyRoute }
    | { readonly type: 'refused'; readonly answer: RouteResponse } {
    const here = this.#routes.filter(
      (route) => route.path === path || (route.path.endsWith('/') && `${path}/`.startsWith(route.path)),
    );
    const route = here.find((candidate) => candidate.method === (method === 'HEAD' ? 'GET' : method));
    if (route !== undefined) return { type: 'route', route };
    if (here.length === 0) throw this.#unknownPath(path);
    const allowed = here.map((candidate) => candidate.method);
    const error = new RaftError(
      'method-not-allowed',
      `${path} takes ${allowed.join(' and ')}, not ${method}.`,
    );
    return { type: 'refused', answer: { ...errorResponse(error), headers: { allow: allowed.join(', ') } } };
  }

  /** A starting node does not have all routes yet, so it must not report that a path does not exist. */
  #unknownPath(path: string): RaftError {
    return this.#phase === 'starting'
      ? new RaftError('stopping', 'This node is starting. Try again later.')
      : new RaftError('not-found', `Unknown path: ${path}.`);
  }

  /** The error for the client. The details of unexpected failures are only logged. */
  #forTheClient(request: string, error: unknown): RaftError {
    if (error instanceof RaftError) {
      if (error.code === 'too-many') this.#limits.warn(`limit reached: ${error.message}`);
      return error;
    }
    const insides = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.#logger?.warn(`${request} failed unexpectedly: ${insides}`);
    return new RaftError('unexpected', 'An unexpected error occurred on this node.');
  }

  #send(request: IncomingMessage, response: ServerResponse, answer: RouteResponse): void {
    if (response.headersSent || response.destroyed) {
      // A broken stream must not look complete.
      response.destroy();
      return;
    }
    const body = typeof answer.body === 'string' ? Buffer.from(answer.body) : answer.body;
    response.writeHead(answer.status, {
      'content-type': answer.contentType,
      'content-length': body.length,
      ...(request.method === 'POST' ? undefined : this.#headers),
      ...(this.#isClosing ? { connection: 'close' } : undefined),
      ...answer.headers,
    });
    if (request.complete) {
      response.end(body);
    } else {
      response.write(body);
      void discardRest(request).then(() => response.end());
    }
    // Usually, the system has taken all of it.
    if (request.socket.writableLength > 0)
      response.setTimeout(this.#bodyTimeoutMs, () => this.#cutOff(request.socket));
  }

  async #stream(request: IncomingMessage, response: ServerResponse, answer: RouteStream): Promise<void> {
    const slow = { timeoutMs: this.#bodyTimeoutMs, cutOff: () => this.#cutOff(request.socket) };
    await sendStream(response, answer, this.#headers, slow);
    await discardRest(request);
    response.end();
  }

  /** A client that does not read its response would hold memory and a connection forever. */
  #cutOff(socket: Socket): void {
    this.#logger?.info(
      `A client did not read its response for ${this.#bodyTimeoutMs} ms and was disconnected.`,
    );
    socket.destroy();
  }

  /** Sends an error response. If that fails too, it closes the connection, because nothing may throw here. */
  #fail(request: IncomingMessage, response: ServerResponse, answer: RouteResponse): void {
    try {
      this.#send(request, response, answer);
    } catch (error) {
      this.#logger?.warn(`${request.method} ${request.url} could not be answered: ${String(error)}`);
      response.destroy();
    }
  }
}

/** Path and query of a request's target. Clients of proxies send a whole URL (RFC 9112, section 3.2.2). */
function splitTarget(target: string): readonly [path: string, query: string] {
  const relative = target.startsWith('/') ? target : target.replace(/^https?:\/\/[^/?]*/i, '');
  const mark = relative.indexOf('?');
  return mark === -1 ? [relative, ''] : [relative.slice(0, mark), relative.slice(mark + 1)];
}
