// Reads the `key` bucket of etcd's database. It has one record for each change since the last compaction, and one for
// each key that existed then. A record's key is its revision, and its value is an mvccpb.KeyValue.

import { decodeUtf8, EMPTY_BYTES } from '../../../../lib/bytes.ts';
import { type BucketVisitor, readBucket, readBuckets } from '../../../../logfmt/containers/bbolt-buckets.ts';
import type { BoltItem } from '../../../../logfmt/containers/bbolt-pages.ts';
import { FieldReader } from '../../../../logfmt/containers/protobuf.ts';
import type { ReadSteps } from '../../../../logfmt/window.ts';
import { KeyValue } from '../../../etcd/format/messages.ts';
import type { ForeignMember } from '../../foreign-entry.ts';
import { parseMemberAttributes } from '../describe-entry.ts';
import type { StoredKey } from '../replay/key-store.ts';
import { decodeUint64BE, isTombstone } from '../replay/revisions.ts';
import { type BinaryKey, EMPTY_KEY, toBinaryKey } from '../request.ts';

export interface KeyRecord {
  readonly revision: number;
  readonly isFirstOfRevision: boolean;
  readonly key: BinaryKey;
  /** Undefined for a delete. The value is a view of a page. */
  readonly stored: StoredKey | undefined;
  /** Where the record is in the file, including its revision. */
  readonly offset: number;
  readonly bytes: number;
  readonly valueOffset: number;
}

export interface EtcdDatabase {
  /** The index and term of the last entry applied to it. The term is 0 before etcd 3.5. */
  readonly index: bigint;
  readonly term: bigint;
  /** The revision of the last compaction, which is the oldest whose state is known; 1 without a compaction. */
  readonly firstRevision: number;
  readonly members: readonly ForeignMember[];
  readItems(bucket: string, onItem: (item: BoltItem) => void): ReadSteps<void>;
  /** Visits the records in the order of their revisions, and returns the last revision. */
  readRecords(onRecord: (record: KeyRecord) => void): ReadSteps<number>;
}

/** Returns undefined if both meta pages are damaged. */
export function* openEtcdDatabase(onDamage: BucketVisitor['onDamage']): ReadSteps<EtcdDatabase | undefined> {
  const file = yield* readBuckets(onDamage);
  if (file === undefined) return undefined;
  const { buckets, meta } = file;
  function* readItems(bucket: string, onItem: (item: BoltItem) => void): ReadSteps<void> {
    const root = buckets.get(bucket);
    const onItems = (items: readonly BoltItem[]) => {
      for (const item of items) onItem(item);
    };
    if (root !== undefined) yield* readBucket(root, meta, { onItems, onDamage });
  }
  const numbers = new Map<string, number>();
  yield* readItems('meta', ({ key, value }) => numbers.set(decodeUtf8(key), decodeUint64BE(value)));
  const members: ForeignMember[] = [];
  yield* readItems('members', ({ key, value }) =>
    members.push({ id: decodeUtf8(key), ...parseMemberAttributes(decodeUtf8(value)) }),
  );
  const firstRevision = Math.max(1, numbers.get('finishedCompactRev') ?? 0, numbers.get('scheduledCompactRev') ?? 0);
  function* readRecords(onRecord: (record: KeyRecord) => void): ReadSteps<number> {
    let lastRevision = firstRevision;
    yield* readItems('key', ({ key, value, valueOffset }) => {
      const record = decodeRecord(key, value, valueOffset - key.length);
      lastRevision = Math.max(lastRevision, record.revision);
      onRecord(record);
    });
    return lastRevision;
  }
  const [index, term] = [BigInt(numbers.get('consistent_index') ?? 0), BigInt(numbers.get('term') ?? 0)];
  return { index, term, firstRevision, members, readItems, readRecords };
}

export function decodeRecord(revisionKey: Uint8Array, keyValue: Uint8Array, offset: number): KeyRecord {
  const reader = new FieldReader(keyValue);
  const stored = { value: EMPTY_BYTES, createRevision: 0, modRevision: 0, version: 0, lease: 0n };
  let key = EMPTY_KEY;
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === KeyValue.key) key = toBinaryKey(reader.readBytes());
    else if (field === KeyValue.createRevision) stored.createRevision = reader.readNumber();
    else if (field === KeyValue.modRevision) stored.modRevision = reader.readNumber();
    else if (field === KeyValue.version) stored.version = reader.readNumber();
    else if (field === KeyValue.value) stored.value = reader.readBytes();
    else if (field === KeyValue.lease) stored.lease = reader.readUint64();
    else reader.skip();
  }
  const [revision, bytes] = [decodeUint64BE(revisionKey), revisionKey.length + keyValue.length];
  // The key of a record is its revision, an underscore, and its position in that revision.
  const isFirstOfRevision = decodeUint64BE(revisionKey.subarray(9)) === 0;
  const valueOffset = offset + revisionKey.length + stored.value.byteOffset - keyValue.byteOffset;
  return {
    revision,
    isFirstOfRevision,
    key,
    stored: isTombstone(revisionKey) ? undefined : stored,
    offset,
    bytes,
    valueOffset,
  };
}
