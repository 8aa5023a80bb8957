// Kept apart from http-client.ts, so that commands can use a client without loading undici.

import { createUsageError } from '../lib/errors.ts';
import { parseBaseUrls } from '../lib/node-url.ts';
import { checkOptions } from '../lib/sys/known-options.ts';
import type { ClientOptions, RaftClient } from './client-types.ts';
import { HttpClient } from './http-client.ts';
import { OPTION_NAMES } from './option-names.ts';
import { warnOfPlaintext } from './plaintext-warning.ts';
import { UndiciConnections } from './transport/undici-connections.ts';

/**
 * Creates a client for the nodes at `servers`. Throws a `RaftError` (`usage`) if the list is empty or an address is
 * invalid.
 *
 * @example
 * ```ts
 * const client = createClient({ servers: '127.0.0.1:7600' });
 * const { index, response } = await client.command('put color blue');
 * client.close();
 * ```
 */
export function createClient(options: ClientOptions): RaftClient {
  checkOptions('The client', options, OPTION_NAMES.client);
  if (options?.credentials != null && typeof options.credentials.agent !== 'function')
    throw createUsageError(
      `credentials must be new Credentials([file]), but has the type ${typeof options.credentials}.`,
    );
  if (options?.credentials !== undefined) warnOfPlaintext(parseBaseUrls(options.servers, 'https'));
  return new HttpClient(options, (agents, credentials) => new UndiciConnections(agents, credentials));
}
