// Restores the keys with a prefix from a snapshot into a running cluster.

import type { RaftClient } from '../../client/client-types.ts';
import { fetchClusterSnapshot } from '../../client/fetch-snapshot.ts';
import { createNotKvStoreError } from '../../client/kv-response.ts';
import { RaftError } from '../../lib/errors.ts';
import { COMMAND_BYTES_MAX, TRANSACTION_ITEMS_MAX } from '../../lib/limits.ts';
import { sum } from '../../lib/math.ts';
import { isSparedKey } from '../../lib/reserved-prefix.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { createStreamReader, readSnapshot } from '../../logfmt/snapshot.ts';
import { hasLifetime } from '../../machines/kv/key-lifetime.ts';
import { decodeKvSnapshot, isKvSnapshot, type KvItem } from '../../machines/kv/kv-snapshot.ts';
import { DEADLINE_LEVEL } from '../../raft/model/level.ts';
import { LAST_RUN_PREFIX } from '../../raft/model/lock.ts';
import { describeMachine, isDefinedName, WrongMachineError } from '../../raft/model/machine-name.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import type { Put, Transaction } from '../../raft/model/transaction.ts';
import { decodeSessionSnapshot, getSnapshotMachineName } from '../../raft/sessions/session-snapshot.ts';
import type { TargetCluster } from '../target-cluster.ts';

/** A key whose value differs between the cluster (`now`) and a snapshot (`restored`). Null means absent. */
export interface KeyDifference {
  readonly key: string;
  readonly now: string | null;
  /** Index of the entry that wrote the live value. */
  readonly index: number | null;
  /** Set if the live key has a TTL. */
  readonly hasTtlNow?: true | undefined;
  readonly restored: string | null;
  /** The deadline and TTL of the restored key. */
  readonly expiresAtMs?: number | undefined;
  readonly ttlMs?: number | undefined;
}

export interface KeyComparison {
  /** The keys to restore, sorted. */
  readonly changes: readonly KeyDifference[];
  /** Keys that differ but are skipped, because they have a lease: such a key must exist only while its owner runs. */
  readonly leasedKeys: readonly string[];
  /** Keys that differ but are skipped, because their deadline in the backup has passed. */
  readonly expiredKeys: readonly string[];
  /** Live keys with a TTL that differ but are skipped, because a service is probably using them. */
  readonly expiringKeys: readonly string[];
  /** Whether any key in the snapshot or the cluster has the prefix. */
  readonly hasMatchingKeys: boolean;
  /** Whether the backup comes from another cluster. A recreated cluster can reuse the id, so keys are compared too. */
  readonly isOtherCluster: boolean;
}

/** Fetches a snapshot, because a listing does not show which cluster it is from. */
export async function fetchLiveState(targetCluster: TargetCluster, timeoutMs: number): Promise<Snapshot> {
  const chunks = fetchClusterSnapshot(targetCluster.servers, targetCluster, timeoutMs);
  const snapshot = await readSnapshot(createStreamReader(chunks)).finally(() => chunks.return());
  if (snapshot !== undefined) return snapshot;
  throw new RaftError('unreachable', 'The state of the cluster was corrupted in transit. Nothing was changed.', {
    suggestions: ['Try again.'],
  });
}

export function compareKeys(
  backupSnapshot: Snapshot,
  liveSnapshot: Snapshot,
  prefix: string,
  { includesExpiring = false, nowMs = Date.now() } = {},
): KeyComparison {
  const [savedMachine, liveMachine] = [getSnapshotMachineName(backupSnapshot), getSnapshotMachineName(liveSnapshot)];
  if (isDefinedName(savedMachine) || isDefinedName(liveMachine))
    throw new WrongMachineError(
      `--prefix works only with the key-value store. The backup is of ${describeMachine(savedMachine)}, and the cluster runs ${describeMachine(liveMachine)}.`,
      ['Restore a new cluster instead, with --peers and --output.'],
    );
  const [savedState, liveState] = [decodeKvState(backupSnapshot), decodeKvState(liveSnapshot)];
  if (savedState === undefined) throw new RaftError('unsupported', 'This is not a backup of the key-value store.');
  if (liveState === undefined) throw createNotKvStoreError();
  // Below this level, one transaction cannot give each key its own TTL.
  const restoresTtls = (liveSnapshot.info.level ?? 0) >= DEADLINE_LEVEL;
  const ownedLeases = [
    ...savedState.leases.filter(({ isForKeys }) => !(isForKeys && restoresTtls)),
    ...liveState.leases.filter(({ isForKeys }) => !isForKeys),
  ];
  const keysWithLease = new Set(ownedLeases.flatMap(({ keys }) => keys));
  const leaseTtls = new Map(savedState.leases.flatMap(({ keys, ttlMs }) => keys.map((key) => [key, ttlMs] as const)));
  const liveLeasedKeys = new Set(liveState.leases.flatMap(({ keys }) => keys));
  const savedItems = new Map<string, KvItem>();
  const differences = new Map<string, KeyDifference>();
  for (const item of savedState.items) {
    const { key, value, deadline } = item;
    savedItems.set(key, item);
    if (!key.startsWith(prefix)) continue;
    const lifetime = { expiresAtMs: deadline?.atMs, ttlMs: deadline?.ttlMs ?? leaseTtls.get(key) };
    differences.set(key, { key, now: null, index: null, restored: value, ...lifetime });
    if (deadline && !restoresTtls) keysWithLease.add(key);
  }
  const savedPrefixKeyCount = differences.size;
  let isOtherCluster =
    backupSnapshot.info.clusterId !== liveSnapshot.info.clusterId ||
    backupSnapshot.info.index > liveSnapshot.info.index;
  for (const { key, value, index, deadline } of liveState.items) {
    const item = savedItems.get(key);
    // In the same cluster, a live key that was last written before the backup must be identical in the backup.
    isOtherCluster ||= index <= backupSnapshot.info.index && (item?.index !== index || item.value !== value);
    if (!key.startsWith(prefix)) continue;
    // A TTL from before `DEADLINE_LEVEL` has no deadline to compare.
    const isLeased = liveLeasedKeys.has(key);
    const hasSameLifetime = leaseTtls.has(key)
      ? isLeased || deadline !== undefined
      : !isLeased && item?.deadline?.atMs === deadline?.atMs;
    const live = { key, now: value, index, hasTtlNow: isLeased || deadline !== undefined || undefined };
    if (item?.value === value && (hasSameLifetime || keysWithLease.has(key))) differences.delete(key);
    else differences.set(key, { ...differences.get(key), ...live, restored: item?.value ?? null });
  }
  const sortedDifferences = [...differences.values()]
    .filter(({ key }) => !(key.startsWith(LAST_RUN_PREFIX) && isSparedKey(key, prefix)))
    .sort((a, b) => (a.key < b.key ? -1 : 1));
  const unleased = sortedDifferences.filter(({ key }) => !keysWithLease.has(key));
  const isExpired = ({ expiresAtMs = Number.POSITIVE_INFINITY }: KeyDifference) => expiresAtMs <= nowMs;
  const isLeft = (each: KeyDifference) =>
    each.hasTtlNow && !includesExpiring && (each.restored === null || hasLifetime(each));
  return {
    hasMatchingKeys: savedPrefixKeyCount > 0 || sortedDifferences.length > 0,
    isOtherCluster,
    changes: unleased.filter((each) => !isExpired(each) && !isLeft(each)),
    expiringKeys: unleased.filter((each) => !isExpired(each) && isLeft(each)).map(({ key }) => key),
    expiredKeys: unleased.filter(isExpired).map(({ key }) => key),
    leasedKeys: sortedDifferences.map(({ key }) => key).filter((key) => keysWithLease.has(key)),
  };
}

function decodeKvState({ state }: Snapshot): ReturnType<typeof decodeKvSnapshot> | undefined {
  const { machineSnapshot } = decodeSessionSnapshot(state);
  return isKvSnapshot(machineSnapshot) ? decodeKvSnapshot(machineSnapshot) : undefined;
}

/** Deleted keys with a TTL are not in the transaction: there may be any number, and a service may create them again. */
function isRestoredLater(difference: KeyDifference): boolean {
  return difference.now === null && hasLifetime(difference);
}

/** Lists the puts that follow the transaction. Send each only if its key is absent. */
export function listLaterPuts(differences: readonly KeyDifference[]): readonly Put[] {
  return differences.filter(isRestoredLater).map(buildPut);
}

function buildPut({ key, restored, expiresAtMs, ttlMs }: KeyDifference): Put {
  return { op: 'put', key, value: restored ?? '', expiresAtMs, ttlMs };
}

/**
 * Builds a transaction that restores the keys, unless a permanent one has changed since the comparison. Throws
 * `too-large` instead of splitting it, because two transactions would not be atomic.
 */
export function buildRestoreTransaction(allDifferences: readonly KeyDifference[]): Transaction {
  const differences = allDifferences.filter((each) => !isRestoredLater(each));
  const transaction: Transaction = {
    // Keys with a TTL are rewritten or expire all the time, so a condition on them might never hold.
    conditions: differences
      .filter(({ hasTtlNow }) => !hasTtlNow)
      .map(({ key, index }) => (index === null ? { key, exists: false } : { key, index })),
    changes: differences.map((each) => (each.restored === null ? { op: 'delete', key: each.key } : buildPut(each))),
  };
  const totalCharacters = sum(differences.map(({ key, restored }) => key.length + (restored?.length ?? 0)));
  // Check `totalCharacters` before stringifying: the complete state could exceed the maximum string length.
  if (
    differences.length <= TRANSACTION_ITEMS_MAX &&
    totalCharacters <= COMMAND_BYTES_MAX &&
    Buffer.byteLength(JSON.stringify({ op: 'txn', ...transaction })) <= COMMAND_BYTES_MAX
  )
    return transaction;
  throw new RaftError(
    'too-large',
    `The changes to ${pluralize(differences.length, 'key')} exceed the transaction limit: ${COMMAND_BYTES_MAX / 2 ** 20} MiB, or ${TRANSACTION_ITEMS_MAX} keys. Nothing was written.`,
    {
      suggestions: [
        'Choose a longer --prefix, or restore a new cluster.',
        'To bring back deleted keys from a log or a backup directory, pipe "raft log state --json" into "raft kv import - --if-absent".',
      ],
    },
  );
}

/** Sends a transaction from `buildRestoreTransaction`. Throws `answered-no` if one of its keys has changed. */
export async function sendRestoreTransaction(
  client: RaftClient,
  transaction: Transaction,
): Promise<{ readonly index: number }> {
  const result = await client.transaction(transaction);
  if (result.applied) return result;
  const [first, ...others] = result.failed.flatMap((condition) => ('key' in condition ? condition.key : []));
  const othersSuffix = others.length === 0 ? '' : ` and ${pluralize(others.length, 'other')}`;
  throw new RaftError(
    'answered-no',
    `The key ${JSON.stringify(first)}${othersSuffix} changed during the restore. Nothing was restored.`,
    { suggestions: ['Try again.'] },
  );
}
