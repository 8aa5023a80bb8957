import { linkSignals } from '../lib/abort.ts';
import { checkOptions } from '../lib/sys/known-options.ts';
import type { CallOptions, RaftClient } from './client-types.ts';
import { createCancelledCallError } from './deadline.ts';
import type { WatchNotice } from './watch.ts';

/**
 * Like a linearizable `client.list`, but also returns an index up to which every page reflects the log. A watch from
 * `index + 1` misses no change, but may repeat some that `values` already has. Errors: those of `list` and `watch`.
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
  const limits = checkOptions('listWithIndex', options);
  const stop = new AbortController();
  const unlink = linkSignals(stop, limits?.signal);
  // The response to a query has no index. The start of a watch has a committed one, which later reads reflect.
  let index: number | undefined;
  const onNotice = (notice: WatchNotice) => {
    if (notice.type === 'watching') index = notice.from - 1;
    stop.abort();
  };
  try {
    for await (const _ of client.watchBatches({ ...limits, prefix, signal: stop.signal, onNotice })) break;
  } finally {
    unlink();
  }
  if (index === undefined) throw createCancelledCallError('read');
  return { values: await client.list(prefix, limits), index };
}
