import type { IncomingHttpHeaders } from 'node:http';
import { getHttpStatus, type RaftError } from '../../lib/errors.ts';
import type { Caller, Role } from '../tls/roles.ts';
import { DeniedError, type ErrorBody } from './error-body.ts';

/** A method and path of a node's HTTP server, with its handler. */
export interface Route {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** A path that ends with a slash is a prefix: the route serves every path below it. */
  readonly path: string;
  /** The role that a caller needs; null if anyone may call the route. See `Authorizer`. */
  readonly role: Role | null;
  /** If set, an unauthenticated caller gets 401 and `WWW-Authenticate`, as web clients expect, instead of 403. */
  readonly asksForToken?: true;
  /** Marks a route that other nodes call. A connection that uses it is not closed to make room for new connections. */
  readonly isForPeers?: true;
  /** A longer body is rejected with `too-large` (413). */
  readonly bodyBytesMax: number;
  /** A thrown `RaftError` is sent as an `ErrorBody` with the status of its code; any other exception as a 500. */
  handle(request: RouteRequest): RouteResponse | Promise<RouteResponse | StreamedRouteResponse>;
}

/** A route that is called so often that its simple requests are served on the fast path, without `node:http`. */
export interface FastPathRoute extends Route {
  readonly isFrequent: true;
  handle(request: FastPathRequest): Promise<RouteResponse>;
}

/** Has no abort signal, which is costly. Such a request has a timeout of seconds, and a command may already be in the log. */
export type FastPathRequest = Omit<RouteRequest, 'signal' | 'isHeadRequest'>;

/** A route that processes the request body as it arrives, with no limit on its length. */
export interface StreamRoute extends Pick<Route, 'method' | 'path' | 'role'> {
  handleStream(request: StreamRequest): StreamedRouteResponse;
}

export type AnyRoute = Route | FastPathRoute | StreamRoute;

/** A request with its complete body. */
export interface RouteRequest {
  readonly headers: IncomingHttpHeaders;
  /** The authenticated sender. Undefined without TLS, or without a certificate or token. */
  readonly caller: Caller | undefined;
  readonly query: URLSearchParams;
  /** For a prefix route, the rest of the path (`KEY` in `/kv/KEY`), not yet percent-decoded. */
  readonly rest?: string;
  readonly body: Uint8Array;
  /**
   * Aborted if the connection breaks or the server closes. A client that disconnects looks like one that has
   * half-closed and still awaits its response, so a disconnect is detected only at the next write.
   */
  readonly signal: AbortSignal;
  readonly isHeadRequest: boolean;
}

export interface StreamRequest extends Pick<RouteRequest, 'headers' | 'caller' | 'signal'> {
  /** The body as it arrives, with backpressure. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface RouteResponse {
  readonly status: number;
  readonly contentType: string;
  readonly body: Uint8Array | string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** A response of unlimited length. If `chunks` throws, the connection is closed mid-response. */
export interface StreamedRouteResponse {
  readonly status: number;
  readonly contentType: string;
  readonly chunks: AsyncIterable<string> | Iterable<Uint8Array>;
}

/** One JSON document per line. */
export const NDJSON_CONTENT_TYPE = 'application/x-ndjson';

/** The content type that Go's HTTP server, and therefore peterbourgon/raft, sends for text. */
export const TEXT_CONTENT_TYPE = 'text/plain; charset=utf-8';

const JSON_CONTENT_TYPE = 'application/json; charset=utf-8';

/** The body ends with a line feed, for readability in a terminal. */
export function buildJsonResponse(status: number, value: unknown): RouteResponse {
  return { status, contentType: JSON_CONTENT_TYPE, body: `${JSON.stringify(value)}\n` };
}

export function buildErrorResponse(error: RaftError, status: number = getHttpStatus(error.code)): RouteResponse {
  return buildJsonResponse(status, toErrorBody(error));
}

export function toErrorBody(error: RaftError): ErrorBody {
  const { code, message, suggestions, leader } = error;
  const denial = error instanceof DeniedError ? error.denial : undefined;
  return { error: { code, message, suggestions, ...(leader && { leader }), ...(denial && { denial }) } };
}
