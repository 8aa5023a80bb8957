import { parseCallerHeader } from '../../client/protocol/command-headers.ts';
import { HEADERS } from '../../net/http/paths.ts';
import type { RouteRequest } from '../../net/http/route.ts';
import { includesRole } from '../../net/tls/roles.ts';
import type { QueryOptions } from '../../raft/service.ts';

export type CallerRequest = Pick<RouteRequest, 'socket' | 'headers' | 'caller'>;

/** The options of a request that depend on its sender. */
export type CallerOptions = Required<Omit<QueryOptions, 'signal' | 'timeoutMs'>>;

export function toCallerOptions(request: CallerRequest): CallerOptions {
  return {
    forwarded: isForwarded(request),
    caller: getCallerName(request),
    lacksAdmin: lacksAdmin(request),
    isReadOnly: request.caller?.role === 'read',
  };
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
