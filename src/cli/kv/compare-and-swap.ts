import type { RaftClient } from '../../client/client-types.ts';
import { getClusterLevel } from '../../client/http-client.ts';
import { COMMAND_BYTES_MAX } from '../../lib/limits.ts';
import { encodeKvRequest, type KvCommand, type KvResponse } from '../../machines/kv/protocol.ts';
import { DEADLINE_LEVEL } from '../../raft/model/level.ts';
import { queryKv, sendKvCommand } from './kv.ts';

/** Works like the store's `cas`, but that makes a key permanent. Here the key keeps its deadline, or gets `ttlMs`. */
export async function compareAndSwap(
  client: RaftClient,
  swap: Omit<Extract<KvCommand, { op: 'cas' }>, 'op'>,
  ttlMs: number | undefined,
): Promise<KvResponse<'cas'>> {
  const { key, expect, value } = swap;
  const sendCas = async () => (await sendKvCommand(client, { op: 'cas', ...swap })).response;
  if (expect === null && ttlMs === undefined) return await sendCas();
  // A failed transaction does not return the current value, so each attempt begins with a read.
  for (;;) {
    const read = await queryKv(client, { op: 'get', key }, 'linearizable');
    if (ttlMs === undefined && getClusterLevel(client) < DEADLINE_LEVEL) return await sendCas();
    const item = read.found ? read : undefined;
    if ((item?.value ?? null) !== expect)
      return { ok: true, swapped: false, found: read.found, ...(item && { value: item.value }) };
    const transaction = {
      conditions: [expect === null ? { key, exists: false } : { key, value: expect }],
      changes: [{ op: 'put', key, value, keepTtl: ttlMs === undefined || undefined }] as const,
      ttlMs,
    };
    // A lease with a `ttlMs` has no owner: it is a TTL from before `DEADLINE_LEVEL`.
    const hasTtl = (ttlMs ?? item?.ttlMs ?? item?.expiresAtMs) !== undefined;
    // The largest values leave no room for a transaction around them.
    const isTooLarge = encodeKvRequest({ op: 'txn', ...transaction }).length > COMMAND_BYTES_MAX;
    // The bare `cas` drops a deadline that the key gets after the read. A condition on its index might never hold.
    if (!hasTtl && (item?.lease !== undefined || isTooLarge)) return await sendCas();
    const result = await client.transaction(transaction);
    if (result.applied) return { ok: true, swapped: true, index: result.index };
  }
}
