// Kept apart from http-client.ts, so that commands can use a client without loading undici.

import { createUsageError } from '../lib/errors.ts';
import { parseBaseUrls, requireHttps } from '../lib/node-url.ts';
import { checkOptions, copyOptions } from '../lib/sys/known-options.ts';
import { Credentials } from '../net/tls/credentials.ts';
import { resolvePemPath } from '../net/tls/pem.ts';
import type { ClientOptions, RaftClient } from './client-types.ts';
import { HttpClient } from './http-client.ts';
import { OPTION_NAMES } from './option-names.ts';
import { UndiciConnections } from './transport/undici-connections.ts';

/**
 * Creates a client for the nodes at `servers`. Throws a `RaftError` (`usage`) if the list is empty, an address is
 * invalid, or a certificate comes with an `http:` address.
 *
 * @example
 * ```ts
 * const client = createClient({ servers: '127.0.0.1:7600' });
 * const { index, response } = await client.command('put color blue');
 * client.close();
 * ```
 */
export function createClient(options: ClientOptions): RaftClient {
  options = copyOptions(options, OPTION_NAMES.client);
  checkOptions('createClient', options, OPTION_NAMES.client, "Write createClient({ servers: 'http://HOST:PORT' }).");
  if (options?.credentials != null && typeof options.credentials.agent !== 'function')
    throw createUsageError(
      `credentials must be new Credentials([file]), but has the type ${typeof options.credentials}.`,
    );
  if (options?.credentials != null && options.tls != null) throw createUsageError('Give tls or credentials, not both.');
  if ((options?.credentials ?? options?.tls) != null)
    requireHttps(parseBaseUrls(options.servers, 'https'), 'omit the credentials');
  if (options?.tls == null) return createUncheckedClient(options);
  const files = [options.tls].flat().flatMap((text) => String(text).split(','));
  const credentials = new Credentials(files.map((file) => resolvePemPath(file.trim())));
  return createUncheckedClient({ ...options, credentials });
}

/** For a node's own client: its address is still `http:` while its cluster moves to TLS. */
export function createUncheckedClient(options: ClientOptions): RaftClient {
  return new HttpClient(options, (agents, credentials) => new UndiciConnections(agents, credentials));
}
