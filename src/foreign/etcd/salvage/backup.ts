// Lays out the salvaged keys and settings as the buckets of an etcd backup.

import { toKeyBytes } from '../../../inspect/model/binary-key.ts';
import { decodeUtf8, encodeUtf8 } from '../../../lib/bytes.ts';
import { type BoltPair, sortPairs } from '../../containers/bbolt-writer.ts';
import { encodeProtoMessage } from '../../containers/replace-fields.ts';
import { KeyValue, StoredLease } from '../format/messages.ts';
import type { RecordCopy } from './evidence.ts';
import { encodePosition, getRevision, toPosition } from './positions.ts';
import type { BucketName } from './roots.ts';
import { Accounts, EMPTY_SETTINGS, encodeUint64BE, type LastSettings, type SavedSettings } from './settings.ts';

/** The TTL of a lease whose own is lost. Without a lease, etcd would keep its keys for ever. */
export const REPLACED_LEASE_TTL_SECONDS = 3600;

interface BackupContents extends LastSettings {
  /** Ordered by position. */
  readonly records: Iterable<BoltPair>;
  readonly revision: number;
  /** Newest first. */
  readonly saved: readonly SavedSettings[];
}

/** The backup has no old revisions, so it is marked as compacted. It has no alarms, and belongs to no log. */
export function layOutBuckets(contents: BackupContents): ReadonlyMap<string, Iterable<BoltPair>> {
  const { records, revision, saved, leases, accounts = new Accounts(EMPTY_SETTINGS) } = contents;
  const copyBucket = (name: BucketName) => saved.find(({ buckets }) => buckets.has(name))?.buckets.get(name) ?? [];
  const compaction = encodePosition(toPosition(revision));
  const smallBuckets: Record<string, readonly BoltPair[]> = {
    ...accounts.encodeBuckets(),
    alarm: [],
    cluster: copyBucket('cluster'),
    lease: [...leases].map(([id, ttlSeconds]) => ({
      key: encodeUint64BE(id),
      value: encodeProtoMessage(StoredLease, { id, ttl: ttlSeconds }),
    })),
    members: copyBucket('members'),
    members_removed: [],
    meta: [
      ...copyBucket('meta').filter(({ key }) => ['confState', 'storageVersion', 'term'].includes(decodeUtf8(key))),
      ...['finishedCompactRev', 'scheduledCompactRev'].map((name) => ({ key: encodeUtf8(name), value: compaction })),
    ],
  };
  const sorted = Object.entries(smallBuckets).map(([name, pairs]) => [name, sortPairs(pairs)] as const);
  return new Map<string, Iterable<BoltPair>>([['key', records], ...sorted]);
}

/** Encodes an item of the bucket `key`, whose value is an mvccpb.KeyValue. */
export function encodeRecord(
  { position, key, createRevision, version, lease }: RecordCopy,
  value: Uint8Array,
): BoltPair {
  const record = encodeProtoMessage(KeyValue, {
    key: toKeyBytes(key),
    createRevision: BigInt(createRevision),
    modRevision: BigInt(getRevision(position)),
    version: BigInt(version),
    value: value.length === 0 ? undefined : value,
    lease: lease || undefined,
  });
  return { key: encodePosition(position), value: record };
}
