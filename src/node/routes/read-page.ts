import { encodeKvRequest, type KvRequest, type KvResponse } from '../../machines/kv/protocol.ts';
import { tryParseJsonBytes } from '../../net/http/json.ts';
import { type Consistency, type QueryOptions, READ_TYPED } from '../../raft/service.ts';
import type { StoreService } from './scoped-store.ts';

export type ListQuery = Extract<KvRequest, { op: 'list' }>;

/** The store's fields may be missing, because the leader may run another state machine. */
export interface IndexedPage extends Partial<KvResponse<'list'>> {
  /** The page reflects every entry up to this one, so a watch from the next misses nothing. */
  readonly index: number;
}

/** Reads a page of a list. A leader of 0.13.0 reports no index. */
export async function readPage(
  service: StoreService,
  query: ListQuery,
  consistency: Consistency,
  options: QueryOptions,
): Promise<IndexedPage> {
  const bytes = encodeKvRequest(query);
  const readAfter = async (index: number) => decodePage(await service.query(bytes, consistency, options), index);
  if (consistency === 'stale') return await readAfter(service.status().lastApplied);
  const { response, index } = await service[READ_TYPED]<{ response: Uint8Array; index?: number }>(
    {
      run: (machine) => ({ response: machine.query(bytes), index: service.status().lastApplied }),
      countBytes: (result) => result.response.length,
      encode: () => bytes,
      decode: (forwarded) => ({ response: forwarded }),
    },
    options,
  );
  if (index !== undefined) return decodePage(response, index);
  // The read was forwarded, so this node's own index may be far behind, or from another history. A read index is safe
  // only for a later read. Reading again in this case saves all other lists a round trip.
  return await readAfter(await service.readIndex(options));
}

function decodePage(response: Uint8Array, knownIndex: number): IndexedPage {
  const page = tryParseJsonBytes(response) as Partial<KvResponse<'list'>> | undefined;
  return { ...page, index: (page?.items ?? []).reduce((highest, { index }) => Math.max(highest, index), knownIndex) };
}
