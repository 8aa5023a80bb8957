import { fetchNodeIdentity } from '../client/node-identity.ts';
import { createUsageError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { getDefaultScheme, parseBaseUrl, requireHttps } from '../lib/node-url.ts';
import { readNumber } from '../lib/number-option.ts';
import { checkOptions } from '../lib/sys/known-options.ts';
import { parseAllowedHosts } from '../net/http/host-guard.ts';
import type { Credentials } from '../net/tls/credentials.ts';
import type { NodeId } from '../raft/model/brands.ts';
import type { PeerAddress } from '../raft/model/configuration.ts';
import type { Server } from '../raft/server.ts';
import { requireLoopback } from './host-addresses.ts';
import { HttpNetwork } from './http-network.ts';
import { VERSION } from './version.ts';

export interface TlsOptions {
  readonly credentials: Credentials;
  /** Whether to also serve plaintext connections, while a cluster migrates to TLS. */
  readonly acceptsPlain: boolean;
}

export interface HttpTransportOptions {
  /** The address to listen on. Default: 127.0.0.1. */
  readonly host?: string;
  /** 0 selects a free port. */
  readonly port: number;
  readonly logger?: Logger;
  /** Default: no TLS and no access control. */
  readonly tls?: TlsOptions;
  /** Allows a `host` other than loopback without `tls`. Whoever can connect then has full access. */
  readonly insecure?: boolean;
  /** The public names to serve besides those of the members. Others get 403, except by default with TLS. */
  readonly allowedHosts?: readonly string[];
  /** How to send messages to peers: over a persistent stream (the default), or as one JSON request each. */
  readonly protocol?: 'stream' | 'http';
  /** Whether simple client requests use the fast path that bypasses `node:http`. Default: true. */
  readonly quickHttp?: boolean;
}

const OPTION_NAMES = [
  'host',
  'port',
  'advertise',
  'logger',
  'tls',
  'insecure',
  'allowedHosts',
  'protocol',
  'quickHttp',
];

/**
 * Starts an HTTP server for `server` (HTTPTransport in peterbourgon/raft), and resolves with its base URL. Call it
 * before `server.start()`. Until that call, the HTTP server serves only the node id. Errors: `usage`,
 * `address-in-use`, `cannot-create`.
 *
 * @example
 * ```ts
 * const url = await httpTransport(server, { port: 7701 });
 * server.setConfiguration([await httpPeer(url)]);
 * await server.start();
 * ```
 */
export async function httpTransport(server: Server, options: HttpTransportOptions): Promise<string> {
  checkOptions('httpTransport', options, OPTION_NAMES);
  if (options === undefined) throw createUsageError('httpTransport needs options, such as { port: 7701 }.');
  const listen = { host: options.host ?? '127.0.0.1', port: readNumber('port', options.port, 65_535) ?? 0 };
  if (!options.tls && options.insecure !== true) requireLoopback(listen, 'the option tls', 'insecure: true');
  const network = new HttpNetwork(server, {
    ...options,
    ...listen,
    allowedHosts: options.allowedHosts && parseAllowedHosts(options.allowedHosts),
    logger: options.logger ?? { info: () => {}, warn: () => {} },
    // Peers compare this name to check that they run the same state machine. The machine of a `Server` is unnamed.
    machine: null,
    version: VERSION,
  });
  server.connect(network);
  return network.listen();
}

/**
 * Fetches the id of the node at a base URL, and returns its peer address (NewHTTPPeer in peterbourgon/raft). Errors:
 * `usage`, `unreachable`, and `configuration` if it is not a Raft node.
 *
 * @example
 * ```ts
 * const peers = await Promise.all(urls.map((url) => httpPeer(url)));
 * server.setConfiguration(peers);
 * ```
 */
export async function httpPeer(url: string, credentials?: Credentials): Promise<PeerAddress> {
  const baseUrl = parseBaseUrl(url, getDefaultScheme(credentials));
  if (credentials != null) requireHttps([baseUrl], 'omit the credentials');
  return { id: (await fetchNodeIdentity(baseUrl, credentials)).id, url: baseUrl };
}

/**
 * Returns the peer address of a server in this process, which is connected through a `LocalHub`.
 *
 * @example
 * ```ts
 * const peers = servers.map((server) => localPeer(server));
 * for (const server of servers) server.setConfiguration(peers);
 * ```
 */
export function localPeer(server: { readonly id: NodeId }): PeerAddress {
  return { id: server.id, url: undefined };
}
