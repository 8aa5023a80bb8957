// undici's index also loads its fetch and WebSocket, and through them Node's own copy of undici: 5 MiB in all. Without
// the index, a pool has `dispatch`, but not `request` or `stream`.
import buildConnector from 'undici/lib/core/connect.js';
import Pool from 'undici/lib/dispatcher/pool.js';
import type { ClientCredentials } from '../tls/credentials.ts';
import { lookUpHost } from './dns-lookup.ts';

/** undici's default. */
const IDLE_TIMEOUT_MS = 4_000;

/** Opens a connection pool to another node. Only connecting has a timeout; each request must set its own. */
export function openPool(
  url: string,
  connectionsMax: number,
  credentials: ClientCredentials | undefined,
  { connectMs, idleMs = IDLE_TIMEOUT_MS }: { readonly connectMs: number; readonly idleMs?: number },
): Pool {
  const connectOptions = { timeout: connectMs, lookup: lookUpHost };
  // With TLS, build a connector for each connection, so that it uses the current certificate.
  const connect: buildConnector.connector | typeof connectOptions =
    credentials === undefined
      ? connectOptions
      : (options, callback) => buildConnector({ ...connectOptions, ...credentials.client })(options, callback);
  return new Pool(url, {
    connections: connectionsMax,
    connect,
    keepAliveTimeout: idleMs,
    headersTimeout: 0,
    bodyTimeout: 0,
  });
}

/** Removes the pools without a connection or a request, so that those of former members do not accumulate. */
export function forgetIdlePools(pools: Map<string, Pool>): void {
  for (const [url, { stats }] of pools) if (stats.connected === 0 && stats.size === 0) pools.delete(url);
}
