import { buildConnector, Pool } from 'undici';
import { PEER_TIMEOUT_MS } from '../../lib/limits.ts';
import type { Credentials } from '../tls/credentials.ts';
import { lookUpHost } from './dns-lookup.ts';

/** Opens a connection pool to another node. Only connecting has a timeout; each request must set its own. */
export function openPool(url: string, connectionsMax: number, credentials: Credentials | undefined): Pool {
  const connectOptions = { timeout: PEER_TIMEOUT_MS, lookup: lookUpHost };
  // With TLS, build a connector for each connection, so that it uses the current certificate.
  const connect: buildConnector.connector | typeof connectOptions =
    credentials === undefined
      ? connectOptions
      : (options, callback) => buildConnector({ ...connectOptions, ...credentials.client })(options, callback);
  return new Pool(url, { connections: connectionsMax, connect, headersTimeout: 0, bodyTimeout: 0 });
}
