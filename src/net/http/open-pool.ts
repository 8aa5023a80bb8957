// undici 8 has no public entry for a pool alone. Its index also loads fetch and WebSocket, which take 8 MiB and more
// than double the load time. Without the index, a pool has `dispatch`, but not `request` or `stream`.
import type { Socket } from 'node:net';
import buildConnector from 'undici/lib/core/connect.js';
import Pool from 'undici/lib/dispatcher/pool.js';
import { nameExpiredAuthority } from '../tls/chain.ts';
import type { ClientCredentials } from '../tls/credentials.ts';
import { lookUpHost } from './dns-lookup.ts';

/** undici's default. */
export const IDLE_TIMEOUT_MS = 4_000;

/** A proxy may offer HTTP/2, but callers rely on each request having a connection that they can close. */
const HTTP_1_ONLY = { allowH2: false };

interface PoolOptions {
  readonly connectMs: number;
  readonly idleMs?: number;
  /** Gets each socket while it connects. undici cannot abort that: neither for a request, nor when it is destroyed. */
  readonly connecting?: { add(socket: Socket): void; delete(socket: Socket): void };
}

/** Opens a connection pool to another node. Only connecting has a timeout; each request must set its own. */
export function openPool(
  url: string,
  connectionsMax: number,
  credentials: ClientCredentials | undefined,
  { connectMs, idleMs = IDLE_TIMEOUT_MS, connecting }: PoolOptions,
): Pool {
  const connect: buildConnector.connector = (options, callback) => {
    // Build a connector for each connection, so that it uses the current certificate.
    const connector = buildConnector({
      ...HTTP_1_ONLY,
      timeout: connectMs,
      lookup: lookUpHost,
      ...credentials?.client,
    });
    // undici's types omit that a connector returns its socket.
    const socket = connector(options, (...result) => {
      connecting?.delete(socket);
      if (result[0] && credentials) nameExpiredAuthority(result[0], credentials.identity);
      callback(...result);
    }) as unknown as Socket;
    connecting?.add(socket);
  };
  return new Pool(url, {
    ...HTTP_1_ONLY,
    connections: connectionsMax,
    connect,
    keepAliveTimeout: idleMs,
    // Otherwise undici follows the `Keep-Alive` header, in which `node:http` offers a minute.
    keepAliveMaxTimeout: idleMs,
    headersTimeout: 0,
    bodyTimeout: 0,
  });
}

/** Removes the pools without a connection or a request, so that those of former members do not accumulate. */
export function forgetIdlePools(pools: Map<string, Pool>): void {
  for (const [url, { stats }] of pools) if (stats.connected === 0 && stats.size === 0) pools.delete(url);
}
