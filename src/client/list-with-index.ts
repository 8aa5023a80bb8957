import { createUsageError } from '../lib/errors.ts';
import { checkCall } from '../lib/sys/known-options.ts';
import type { CallOptions, RaftClient } from './client-types.ts';
import type { HttpClient } from './http-client.ts';

/**
 * Like a linearizable `client.list`, but also returns an index up to which every page reflects the log. A watch from
 * `index + 1` misses no change, but may repeat some that `values` already has. Errors: those of `list`.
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
  // The response to a query has no index. But a linearizable read reflects whatever any node has applied before it.
  const index = await (client as Partial<HttpClient>).fetchAppliedIndex?.(options);
  if (index === undefined)
    throw createUsageError("listWithIndex needs the result of createClient, or a node's client.");
  return { values: await client.list(prefix, options), index };
}
