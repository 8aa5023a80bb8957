import { fetchNodeIdentity } from '../client/node-identity.ts';
import type { Logger } from '../lib/logger.ts';
import { getDefaultScheme, parseBaseUrl } from '../lib/node-url.ts';
import type { TlsOptions } from '../net/http/tls-connections.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import type { NodeId } from '../raft/model/brands.ts';
import type { PeerAddress } from '../raft/model/configuration.ts';
import type { Server } from '../raft/server.ts';
import { HttpNetwork } from './http-network.ts';
import { VERSION } from './version.ts';

export interface HttpTransportOptions {
  /** Default: 127.0.0.1. */
  readonly host?: string;
  /** 0 selects a free port. */
  readonly port: number;
  readonly logger?: Logger;
  /** Default: no TLS, and no roles. */
  readonly tls?: TlsOptions;
  /** See `HttpNetworkOptions`. */
  readonly protocol?: 'stream' | 'http';
  /** See `HttpNetworkOptions`. */
  readonly quickHttp?: boolean;
}

/**
 * Gives a server an HTTP server of its own (HTTPTransport in peterbourgon/raft), and resolves with the base URL. Call
 * it before `start`. It returns the server's id immediately, and serves the rest after `start`. Errors:
 * `address-in-use`, `cannot-create`.
 */
export async function httpTransport(server: Server, options: HttpTransportOptions): Promise<string> {
  const network = new HttpNetwork(server, {
    ...options,
    logger: options.logger ?? { info: () => {}, warn: () => {} },
    machine: null,
    version: VERSION,
  });
  server.connect(network);
  return network.listen();
}

/**
 * A peer at a base URL (NewHTTPPeer in peterbourgon/raft), which is asked for its id. Errors: `usage`, `unreachable`,
 * and `configuration` if it is not a Raft node.
 */
export async function httpPeer(url: string, credentials?: Credentials): Promise<PeerAddress> {
  const base = parseBaseUrl(url, getDefaultScheme(credentials));
  return { id: (await fetchNodeIdentity(base, credentials)).id, url: base };
}

/** A peer in this process, connected through a `LocalHub`. */
export function localPeer(server: { readonly id: NodeId }): PeerAddress {
  return { id: server.id, url: undefined };
}
