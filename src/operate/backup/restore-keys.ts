import type { RaftClient } from '../../client/client-types.ts';
import { listItems } from '../../client/kv-list.ts';
import { counted } from '../../lib/counted.ts';
import { RaftError } from '../../lib/errors.ts';
import { COMMAND_BYTES_MAX, TRANSACTION_ITEMS_MAX } from '../../lib/limits.ts';
import { decodeKvSnapshot, isKvSnapshot } from '../../raft/machine/kv-snapshot.ts';
import { decodeSessionSnapshot } from '../../raft/machine/session-snapshot.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import type { Transaction } from '../../raft/model/transaction.ts';

/** A key that differs between a cluster and a snapshot. Null where it does not exist. */
export interface KeyDifference {
  readonly key: string;
  readonly now: string | null;
  /** The entry that wrote the present value. */
  readonly index: number | null;
  readonly restored: string | null;
}

export interface KeyComparison {
  /** Sorted by key. */
  readonly changes: readonly KeyDifference[];
  /** Keys that differ, but have a lease here or there. They say who is alive, which a backup cannot know. */
  readonly leased: readonly string[];
  /** Whether any key has the prefix, here or there. */
  readonly hasKeys: boolean;
}

export async function compareKeys(
  client: RaftClient,
  { state }: Snapshot,
  prefix: string,
): Promise<KeyComparison> {
  const { machine } = decodeSessionSnapshot(state);
  if (!isKvSnapshot(machine))
    throw new RaftError('unsupported', 'This is not a backup of the key-value store.');
  const { items, leases } = decodeKvSnapshot(machine);
  const leased = new Set(leases.flatMap(({ keys }) => keys));
  const differences = new Map<string, KeyDifference>();
  for (const { key, value } of items)
    if (key.startsWith(prefix)) differences.set(key, { key, now: null, index: null, restored: value });
  const savedCount = differences.size;
  for await (const { key, value, index, lease } of listItems(client, { prefix })) {
    const restored = differences.get(key)?.restored ?? null;
    if (lease !== undefined) leased.add(key);
    if (restored === value) differences.delete(key);
    else differences.set(key, { key, now: value, index, restored });
  }
  const sorted = [...differences.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  return {
    hasKeys: savedCount > 0 || sorted.length > 0,
    changes: sorted.filter(({ key }) => !leased.has(key)),
    leased: sorted.map(({ key }) => key).filter((key) => leased.has(key)),
  };
}

/** Writes keys back, unless one has changed since the comparison. Throws `too-large`: two transactions would not be atomic. */
export function restoringTransaction(differences: readonly KeyDifference[]): Transaction {
  const transaction: Transaction = {
    conditions: differences.map(({ key, index }) =>
      index === null ? { key, exists: false } : { key, index },
    ),
    changes: differences.map(({ key, restored }) =>
      restored === null ? { op: 'delete', key } : { op: 'put', key, value: restored },
    ),
  };
  const length = differences.reduce(
    (total, { key, restored }) => total + key.length + (restored?.length ?? 0),
    0,
  );
  // The whole state could exceed the longest string.
  if (
    differences.length <= TRANSACTION_ITEMS_MAX &&
    length <= COMMAND_BYTES_MAX &&
    Buffer.byteLength(JSON.stringify({ op: 'txn', ...transaction })) <= COMMAND_BYTES_MAX
  )
    return transaction;
  throw new RaftError(
    'too-large',
    `The changes of ${counted(differences.length, 'key')} exceed one transaction: ${COMMAND_BYTES_MAX / 2 ** 20} MiB, or ${TRANSACTION_ITEMS_MAX} keys. Nothing was written.`,
    {
      suggestions: ['Choose a longer --prefix, or restore a new cluster.'],
    },
  );
}

/** Sends a `restoringTransaction`. Throws `answered-no` if one of its keys has changed. */
export async function writeKeysBack(
  client: RaftClient,
  transaction: Transaction,
): Promise<{ readonly index: number }> {
  const result = await client.transaction(transaction);
  if (result.applied) return result;
  const [first, ...others] = result.failed.flatMap((condition) => ('key' in condition ? condition.key : []));
  const more = others.length === 0 ? '' : ` and ${counted(others.length, 'other')}`;
  throw new RaftError(
    'answered-no',
    `The key ${JSON.stringify(first)}${more} changed meanwhile. The restore changed nothing.`,
    { suggestions: ['Try again.'] },
  );
}
