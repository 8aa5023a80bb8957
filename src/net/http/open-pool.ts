import { buildConnector, Pool } from 'undici';
import { PEER_TIMEOUT_MS } from '../../lib/limits.ts';
import type { Credentials } from '../tls/credentials.ts';
import { lookUpHost } from './dns-lookup.ts';

/** `idleMs` is undici's default. */
const PEER_TIMEOUTS = { connectMs: PEER_TIMEOUT_MS, idleMs: 4_000 };

/** Opens a connection pool to another node. Only connecting has a timeout; each request must set its own. */
export function openPool(
  url: string,
  connectionsMax: number,
  credentials: Credentials | undefined,
  { connectMs, idleMs } = PEER_TIMEOUTS,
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
