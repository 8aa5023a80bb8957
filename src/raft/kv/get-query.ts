import { KEY_BYTES_MAX } from '../../lib/limits.ts';
import { tryParseJsonBytes } from '../../net/http/json.ts';
import type { TypedQuery } from '../service.ts';
import { KvMachine } from './kv-machine.ts';
import { encodeKvRequest, type KvResponse } from './protocol.ts';

/** A value, and the index of the entry that wrote it. */
export interface IndexedValue {
  readonly value: string;
  readonly index: number;
}

/** A UTF-16 code unit takes at most 3 bytes in UTF-8, so a key of this length cannot exceed `KEY_BYTES_MAX`. */
const SHORT_KEY_LENGTH_MAX = KEY_BYTES_MAX / 3;

/** Creates the query for one item. A node reads the item directly from its store, without encoding JSON. */
export function createGetQuery(key: string): TypedQuery<IndexedValue | undefined> {
  const encode = () => encodeKvRequest({ op: 'get', key });
  return {
    encode,
    decode: decodeGetResponse,
    countBytes: (item) => item?.value.length ?? 0,
    run: (machine) =>
      // Fall back to `query` if a subclass overrides it, or if the key may be too long: `query` checks the length.
      machine instanceof KvMachine && machine.query === KvMachine.prototype.query && key.length <= SHORT_KEY_LENGTH_MAX
        ? machine.items.get(key)
        : decodeGetResponse(machine.query(encode())),
  };
}

function decodeGetResponse(bytes: Uint8Array): IndexedValue | undefined {
  // The response may have another shape if the leader runs a subclass or a different state machine.
  const response = tryParseJsonBytes(bytes) as KvResponse<'get'> | undefined;
  return response?.found === true && response.index !== undefined
    ? { value: String(response.value), index: response.index }
    : undefined;
}
