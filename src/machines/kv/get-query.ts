import { KEY_BYTES_MAX } from '../../lib/limits.ts';
import { tryParseJsonBytes } from '../../net/http/json.ts';
import type { TypedQuery } from '../../raft/service.ts';
import { encodeKvRequest, type KvResponse } from './protocol.ts';
import { StoreAdapter } from './store-adapter.ts';

/** A value, and the index of the entry that wrote it. */
export interface IndexedValue {
  readonly value: string;
  readonly index: number;
  readonly deadline?: { readonly atMs: number } | undefined;
}

/** A UTF-16 code unit takes at most 3 bytes in UTF-8, so a key of this length cannot exceed `KEY_BYTES_MAX`. */
const SHORT_KEY_LENGTH_MAX = KEY_BYTES_MAX / 3;

/** Creates the query for one item. A node reads the item directly from its store, without encoding JSON. */
export function createGetQuery(key: string): TypedQuery<IndexedValue | undefined> {
  const encode = () => encodeKvRequest({ op: 'get', key });
  return {
    key,
    encode,
    decode: decodeGetResponse,
    countBytes: (item) => item?.value.length ?? 0,
    run: (machine) => {
      // `query` checks the length of a key that may be too long.
      const items = machine instanceof StoreAdapter && key.length <= SHORT_KEY_LENGTH_MAX ? machine.items : undefined;
      return items === undefined ? decodeGetResponse(machine.query(encode())) : items.get(key);
    },
  };
}

function decodeGetResponse(bytes: Uint8Array): IndexedValue | undefined {
  // The response may have another shape if the leader runs a subclass or a different state machine.
  const response = tryParseJsonBytes(bytes) as KvResponse<'get'> | undefined;
  return response?.found === true && response.index !== undefined
    ? {
        value: String(response.value),
        index: response.index,
        ...(response.expiresAtMs && { deadline: { atMs: response.expiresAtMs } }),
      }
    : undefined;
}
