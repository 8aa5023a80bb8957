import { buildConnector, Pool } from 'undici';
import { PEER_TIMEOUT_MS } from '../../lib/limits.ts';
import type { Credentials } from '../tls/credentials.ts';
import { lookUpHost } from './dns-lookup.ts';

/** Opens a connection pool to another node. Only connecting has a timeout here: each request brings its own. */
export function openPool(url: string, connections: number, credentials: Credentials | undefined): Pool {
  const common = { timeout: PEER_TIMEOUT_MS, lookup: lookUpHost };
  const connect: buildConnector.connector | typeof common =
    credentials === undefined
      ? common
      : (options, callback) => buildConnector({ ...common, ...credentials.client })(options, callback);
  return new Pool(url, { connections, connect, headersTimeout: 0, bodyTimeout: 0 });
}
