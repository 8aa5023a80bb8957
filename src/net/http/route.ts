import type { IncomingHttpHeaders } from 'node:http';
import { BacklogError, ChangeInProgressError, getHttpStatus, type RaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import type { Role } from '../tls/roles.ts';
import { DeniedError, type ErrorBody } from './error-body.ts';
import type { Sender } from './sender.ts';

/**
 * Decides which gates a route's requests pass, and how they are counted. A batch counts once for each call.
 * - `write`: a large body takes turns in `LargeWrites`.
 * - `read`: the response needs room in `ResponseBudget`, so the handler may run twice. `reservedBytes` estimates the
 *   memory that it needs before its size is known.
 * - `control`: peers, administration and monitoring. They must work in an overload, and are not client traffic.
 */
export type RouteCost =
  | { readonly kind: 'write'; readonly isBatch?: true }
  | { readonly kind: 'read'; readonly isBatch?: true; readonly reservedBytes?: number }
  | { readonly kind: 'control' };

/** A method and path of a node's HTTP server, with its handler. */
export interface Route {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** A path that ends with a slash is a prefix: the route serves every path below it. */
  readonly path: string;
  /** The role that a caller needs; null if anyone may call the route. See `Authorizer`. */
  readonly role: Role | null;
  /** Declares that the handler keeps a caller within its `Scope`. Other routes with a role refuse such a caller. */
  readonly checksScope?: true;
  readonly cost: RouteCost;
  /** If set, an unauthenticated caller gets 401 and `WWW-Authenticate`, as web clients expect, instead of 403. */
  readonly asksForToken?: true;
  /** Marks a route that other nodes call. A connection that uses it is not closed to make room for new connections. */
  readonly isForPeers?: true;
  /** A longer body is rejected with `too-large` (413). */
  readonly bodyBytesMax: number;
  /** A thrown `RaftError` is sent as an `ErrorBody` with the status of its code; any other exception as a 500. */
  handle(request: RouteRequest): RouteResponse | Promise<RouteResponse | StreamedRouteResponse>;
}

/** A busy route. The server parses its simple requests itself, bypassing `node:http`: see fast-path-connection.ts. */
export interface FastPathRoute extends Route {
  readonly isFrequent: true;
  handle(request: FastPathRequest): Promise<RouteResponse>;
}

/**
 * Omits the abort signal, which is costly to create and would gain little: these requests time out within seconds, and
 * an abort cannot withdraw a command that is already in the log.
 */
export type FastPathRequest = Omit<RouteRequest, 'signal' | 'isHeadRequest'>;

/** A route that processes the request body as it arrives, with no limit on its length. */
export interface StreamRoute extends Pick<Route, 'method' | 'path' | 'role' | 'checksScope'> {
  /** Counted by line. Backpressure takes the place of turns. */
  readonly cost: { readonly kind: 'write' };
  handleStream(request: StreamRequest): StreamedRouteResponse;
}

export type AnyRoute = Route | FastPathRoute | StreamRoute;

export interface RouteRequest {
  readonly sender: Sender;
  readonly headers: IncomingHttpHeaders;
  readonly query: URLSearchParams;
  /** For a prefix route, the rest of the path (`KEY` in `/kv/KEY`), not yet percent-decoded. */
  readonly rest?: string;
  readonly body: Uint8Array;
  /**
   * Aborted if the connection breaks or the server closes. The server detects a disconnect only at its next write:
   * until then, the client may have only half-closed the connection and still await the response.
   */
  readonly signal: AbortSignal;
  readonly isHeadRequest: boolean;
}

export interface StreamRequest extends Pick<RouteRequest, 'sender' | 'headers' | 'query' | 'signal'> {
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
  readonly chunks: AsyncIterable<Uint8Array | string> | Iterable<Uint8Array>;
}

export const NDJSON_CONTENT_TYPE = 'application/x-ndjson';

/** The content type that Go's HTTP server, and therefore peterbourgon/raft, sends for text. */
export const TEXT_CONTENT_TYPE = 'text/plain; charset=utf-8';

export const JSON_CONTENT_TYPE = 'application/json; charset=utf-8';

/** The role `null` means that anyone may call the route. */
export function createGetRoute(path: string, role: Role | null, cost: RouteCost, handle: Route['handle']): Route {
  return { method: 'GET', path, role, cost, bodyBytesMax: SMALL_BODY_BYTES_MAX, handle };
}

export function matchesPath(route: AnyRoute, path: string): boolean {
  return route.path === path || (route.path.endsWith('/') && `${path}/`.startsWith(route.path));
}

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
  const pending = error instanceof ChangeInProgressError ? error.pending : undefined;
  const details = {
    ...(leader && { leader }),
    ...(denial && { denial }),
    ...(pending && { pending }),
    ...(error instanceof BacklogError && { backlog: error.backlog }),
  };
  return { error: { code, message, suggestions, ...details } };
}
