import { randomUUID } from 'node:crypto';
import { parseCallerHeader } from '../../client/protocol/command-headers.ts';
import { HEADERS } from '../../net/http/paths.ts';
import type { RouteRequest } from '../../net/http/route.ts';
import { includesRole } from '../../net/tls/roles.ts';
import { type QueryOptions, SENDER } from '../../raft/service.ts';

export type CallerRequest = Pick<RouteRequest, 'socket' | 'headers' | 'caller'>;

/** The options of a request that depend on its sender. */
export type CallerOptions = Required<Omit<QueryOptions, 'signal' | 'timeoutMs'>>;

const CLIENT_ID_LENGTH_MAX = 64;

const connectionIds = new WeakMap<object, string>();

export function toCallerOptions(request: CallerRequest): CallerOptions {
  return {
    forwarded: isForwarded(request),
    caller: getCallerName(request),
    lacksAdmin: lacksAdmin(request),
    isReadOnly: request.caller?.role === 'read',
    [SENDER]: { client: identifyClient(request), socket: request.socket, timeoutMs: parseTimeoutMs(request) },
  };
}

/** A connection that sends no ID is a client of its own. Its ID is random, so that it is unique at the leader too. */
function identifyClient({ headers, socket }: CallerRequest): string {
  const sentId = headers[HEADERS.client];
  if (typeof sentId === 'string' && sentId !== '') return sentId.slice(0, CLIENT_ID_LENGTH_MAX);
  if (socket === undefined) return 'unknown';
  const knownId = connectionIds.get(socket);
  if (knownId !== undefined) return knownId;
  const id = randomUUID();
  connectionIds.set(socket, id);
  return id;
}

/** The header is a hint that saves work, so anything but a positive number is ignored. */
function parseTimeoutMs({ headers }: CallerRequest): number | undefined {
  const timeoutMs = Number(headers[HEADERS.timeout]);
  return timeoutMs > 0 ? timeoutMs : undefined;
}

function isForwarded(request: Pick<RouteRequest, 'headers'>): boolean {
  return request.headers[HEADERS.forwarded] !== undefined;
}

/** Returns the client's name. For a forwarded command, the forwarding node supplies it in a header. */
function getCallerName(request: CallerRequest): string | undefined {
  const { headers, caller } = request;
  if (caller?.role !== 'peer' || !isForwarded(request)) return caller?.name;
  const name = headers[HEADERS.caller];
  return typeof name === 'string' ? parseCallerHeader(name) : undefined;
}

/**
 * Whether the client lacks the admin role. Always false without TLS, because roles require TLS. A forwarded request
 * counts as having only `write`, unless the forwarding node has checked its client's role (`HEADERS.roleChecked`).
 */
function lacksAdmin(request: CallerRequest): boolean {
  const { headers, caller } = request;
  if (caller?.role === 'peer') return isForwarded(request) && headers[HEADERS.roleChecked] === undefined;
  return caller !== undefined && !includesRole(caller.role, 'admin');
}
