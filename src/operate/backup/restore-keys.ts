import type { RaftClient } from '../../client/client-types.ts';
import { fetchClusterSnapshot } from '../../client/fetch-snapshot.ts';
import { createNotKvStoreError } from '../../client/kv-answer.ts';
import { RaftError } from '../../lib/errors.ts';
import { COMMAND_BYTES_MAX, TRANSACTION_ITEMS_MAX } from '../../lib/limits.ts';
import { pluralize } from '../../lib/text/counted.ts';
import { createStreamReader } from '../../logfmt/read-stream.ts';
import { readSnapshot } from '../../logfmt/snapshot.ts';
import { decodeKvSnapshot, isKvSnapshot, type KvItem } from '../../raft/kv/kv-snapshot.ts';
import { decodeSessionSnapshot } from '../../raft/machine/session-snapshot.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import type { Transaction } from '../../raft/model/transaction.ts';
import type { FoundCluster } from '../found-cluster.ts';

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
  /** The saved state is not an earlier state of the live cluster. A cluster that was set up again can have the same id. */
  readonly isOtherCluster: boolean;
}

/** The state of a cluster at one index. A list of keys would not do: a transaction can commit between two of its pages. */
export async function fetchLiveState(found: FoundCluster, timeoutMs: number): Promise<Snapshot> {
  const chunks = fetchClusterSnapshot(found.servers, found, timeoutMs);
  const snapshot = await readSnapshot(createStreamReader(chunks)).finally(() => chunks.return());
  if (snapshot !== undefined) return snapshot;
  throw new RaftError('unreachable', 'The state of the cluster arrived damaged. Nothing was changed.', {
    suggestions: ['Try again.'],
  });
}

export function compareKeys(saved: Snapshot, live: Snapshot, prefix: string): KeyComparison {
  const [before, now] = [decodeStore(saved), decodeStore(live)];
  if (before === undefined)
    throw new RaftError('unsupported', 'This is not a backup of the key-value store.');
  if (now === undefined) throw createNotKvStoreError();
  const leased = new Set([...before.leases, ...now.leases].flatMap(({ keys }) => keys));
  const savedItems = new Map<string, KvItem>();
  const differences = new Map<string, KeyDifference>();
  for (const item of before.items) {
    const { key, value } = item;
    savedItems.set(key, item);
    if (key.startsWith(prefix)) differences.set(key, { key, now: null, index: null, restored: value });
  }
  const savedCount = differences.size;
  let isOtherCluster = saved.info.clusterId !== live.info.clusterId || saved.info.index > live.info.index;
  for (const { key, value, index } of now.items) {
    const item = savedItems.get(key);
    // In one history, a key that was not written since the saved state is the same there.
    isOtherCluster ||= index <= saved.info.index && (item?.index !== index || item.value !== value);
    if (!key.startsWith(prefix)) continue;
    if (item?.value === value) differences.delete(key);
    else differences.set(key, { key, now: value, index, restored: item?.value ?? null });
  }
  const sorted = [...differences.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  return {
    hasKeys: savedCount > 0 || sorted.length > 0,
    isOtherCluster,
    changes: sorted.filter(({ key }) => !leased.has(key)),
    leased: sorted.map(({ key }) => key).filter((key) => leased.has(key)),
  };
}

function decodeStore({ state }: Snapshot): ReturnType<typeof decodeKvSnapshot> | undefined {
  const { machine } = decodeSessionSnapshot(state);
  return isKvSnapshot(machine) ? decodeKvSnapshot(machine) : undefined;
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
    `The changes of ${pluralize(differences.length, 'key')} exceed one transaction: ${COMMAND_BYTES_MAX / 2 ** 20} MiB, or ${TRANSACTION_ITEMS_MAX} keys. Nothing was written.`,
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
  const more = others.length === 0 ? '' : ` and ${pluralize(others.length, 'other')}`;
  throw new RaftError(
    'answered-no',
    `The key ${JSON.stringify(first)}${more} changed meanwhile. The restore changed nothing.`,
    { suggestions: ['Try again.'] },
  );
}
