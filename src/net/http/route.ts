import type { IncomingHttpHeaders } from 'node:http';
import { getHttpStatus, type RaftError } from '../../lib/errors.ts';
import type { Caller, Role } from '../tls/roles.ts';
import { DeniedError, type ErrorBody } from './error-body.ts';

/** One path of a node's HTTP server. */
export interface Route {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** With a slash at its end, it is the beginning of all paths that the route serves. */
  readonly path: string;
  /** The role that a caller needs; null if everybody may call it. See `Authorizer`. */
  readonly role: Role | null;
  /** A caller that is not known gets 401 with `WWW-Authenticate`, as web clients expect. The first routes answer 403. */
  readonly asksForToken?: true;
  /** Other nodes of the cluster use it, so their connections are not closed to make room for others. */
  readonly isForPeers?: true;
  /** A longer body is rejected with `too-large` (413). */
  readonly bodyBytesMax: number;
  /** A thrown `RaftError` becomes its status and `ErrorBody`, any other exception a 500. */
  handle(request: RouteRequest): RouteResponse | Promise<RouteResponse | RouteStream>;
}

/** A path that clients call so often that simple requests are served without `node:http`. */
export interface FrequentRoute extends Route {
  readonly isFrequent: true;
  handle(request: RouteRequest): Promise<RouteResponse>;
}

/** A path whose requests are processed while their body arrives, however long it is. */
export interface StreamRoute extends Pick<Route, 'method' | 'path' | 'role'> {
  handleStream(request: StreamRequest): RouteStream;
}

export type AnyRoute = Route | FrequentRoute | StreamRoute;

/** A request with its complete body. */
export interface RouteRequest {
  readonly headers: IncomingHttpHeaders;
  /** Undefined without TLS, or without a certificate or token. */
  readonly caller: Caller | undefined;
  readonly query: URLSearchParams;
  /** What follows a path with a slash at its end, as the client has written it. */
  readonly rest?: string;
  readonly body: Uint8Array;
  /**
   * Aborted if the connection breaks or the server closes. A client that leaves ends its side first, like one that still
   * waits for its response: that it has left shows when something is sent to it.
   */
  readonly signal: AbortSignal;
  /** The client wants only the headers (HEAD). */
  readonly headersOnly: boolean;
}

export interface StreamRequest extends Pick<RouteRequest, 'headers' | 'caller' | 'signal'> {
  /** The body as it arrives, but no faster than it is read here. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface RouteResponse {
  readonly status: number;
  readonly contentType: string;
  readonly body: Uint8Array | string;
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * A response that is sent in parts, for as long as both sides want. If `chunks` throws, the connection is closed before
 * the response is complete.
 */
export interface RouteStream {
  readonly status: number;
  readonly contentType: string;
  readonly chunks: AsyncIterable<string> | Iterable<Uint8Array>;
}

/** One JSON document per line. */
export const NDJSON = 'application/x-ndjson';

/** The content type of text from Go's server, and so from peterbourgon/raft. */
export const TEXT = 'text/plain; charset=utf-8';

const JSON_TYPE = 'application/json; charset=utf-8';

/** A JSON response. It ends with a line feed, for people who read it in a terminal. */
export function jsonResponse(status: number, value: unknown): RouteResponse {
  return { status, contentType: JSON_TYPE, body: `${JSON.stringify(value)}\n` };
}

/** An error response. Its status follows from the error's code unless it is given. */
export function errorResponse(error: RaftError, status: number = getHttpStatus(error.code)): RouteResponse {
  return jsonResponse(status, errorBody(error));
}

export function errorBody(error: RaftError): ErrorBody {
  const { code, message, suggestions, leader } = error;
  const denial = error instanceof DeniedError ? error.denial : undefined;
  return { error: { code, message, suggestions, ...(leader && { leader }), ...(denial && { denial }) } };
}
