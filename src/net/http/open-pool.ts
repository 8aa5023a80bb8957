import { buildConnector, Pool } from 'undici';
import { PEER_TIMEOUT_MS } from '../../lib/limits.ts';
import type { Credentials } from '../tls/credentials.ts';
import { findName } from './name-lookup.ts';

/** Connections from one node to another. Requests have their own timeouts. */
export function openPool(url: string, connections: number, credentials: Credentials | undefined): Pool {
  const common = { timeout: PEER_TIMEOUT_MS, lookup: findName };
  const connect: buildConnector.connector | typeof common =
    credentials === undefined
      ? common
      : (options, callback) => buildConnector({ ...common, ...credentials.client })(options, callback);
  return new Pool(url, { connections, connect, headersTimeout: 0, bodyTimeout: 0 });
}
