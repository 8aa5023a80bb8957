import { createUsageError } from '../lib/errors.ts';
import { checkCall } from '../lib/sys/known-options.ts';
import type { CallOptions, RaftClient } from './client-types.ts';
import type { HttpClient } from './http-client.ts';

/**
 * Like a linearizable `client.list`, but also returns the log index of that state. A watch from `index + 1`
 * continues it. Errors: those of `list`.
 *
 * @example
 * ```ts
 * const { values, index } = await listWithIndex(client, 'flags/');
 * const changes = client.watchBatches({ prefix: 'flags/', from: index + 1 });
 * ```
 */
export async function listWithIndex(
  client: RaftClient,
  prefix = '',
  options?: CallOptions,
): Promise<{ readonly values: Map<string, string>; readonly index: number }> {
  checkCall('listWithIndex', arguments, 2);
  const own = client as Partial<HttpClient>;
  if (own.fetchAppliedIndex === undefined)
    throw createUsageError("listWithIndex needs the result of createClient, or a node's client.");
  const listing = await own.listAtIndex?.(prefix, options);
  if (listing?.index !== undefined) return { values: listing.values, index: listing.index };
  // A node of 0.13.0 reports no index. But a linearizable read reflects whatever any node has applied before it.
  const earlierIndex = await own.fetchAppliedIndex(options);
  return { values: await client.list(prefix, options), index: earlierIndex };
}
