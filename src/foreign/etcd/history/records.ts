// Reads the `key` bucket of etcd's database. It has one record for each change since the last compaction, and one for
// each key that existed then. A record's key is its revision, and its value is an mvccpb.KeyValue.

import { type BinaryKey, toBinaryKey } from '../../../inspect/model/binary-key.ts';
import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { type BucketVisitor, readBucket, readBuckets } from '../../containers/bbolt-buckets.ts';
import type { BoltItem } from '../../containers/bbolt-pages.ts';
import { FieldReader } from '../../containers/protobuf.ts';
import { KeyValue } from '../format/messages.ts';
import { type DatabaseMetadata, decodeMetadata, METADATA_BUCKETS } from '../format/metadata.ts';
import { EMPTY_KEY } from '../format/request.ts';
import { decodeSubRevision, decodeUint64BE, isTombstone } from '../format/revisions.ts';
import type { StoredKey } from '../store/key-store.ts';

export interface KeyRecord {
  readonly revision: number;
  readonly subRevision: number;
  readonly key: BinaryKey;
  /** Undefined for a delete. The value is a view of a page. */
  readonly stored: StoredKey | undefined;
  /** Where the record is in the file, including its revision. */
  readonly offset: number;
  readonly bytes: number;
  readonly valueOffset: number;
}

export interface EtcdDatabase extends DatabaseMetadata {
  readItems(bucket: string, onItem: (item: BoltItem) => void): ReadSteps<void>;
  /** Visits the records in the order of their revisions, and returns the last revision. */
  readRecords(onRecord: (record: KeyRecord) => void): ReadSteps<number>;
}

/** Returns undefined if both meta pages are damaged. Checks only the pages that it reads: see `scanEtcdDatabase`. */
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
  const smallBuckets = new Map(METADATA_BUCKETS.map((name) => [name, [] as BoltItem[]]));
  for (const [name, items] of smallBuckets) yield* readItems(name, (item) => items.push(item));
  const metadata = decodeMetadata(smallBuckets);
  function* readRecords(onRecord: (record: KeyRecord) => void): ReadSteps<number> {
    let lastRevision = metadata.firstRevision;
    yield* readItems('key', ({ key, value, valueOffset }) => {
      const record = decodeRecord(key, value, valueOffset - key.length);
      lastRevision = Math.max(lastRevision, record.revision);
      onRecord(record);
    });
    return lastRevision;
  }
  return { ...metadata, readItems, readRecords };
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
  const subRevision = decodeSubRevision(revisionKey);
  const valueOffset = offset + revisionKey.length + stored.value.byteOffset - keyValue.byteOffset;
  return {
    revision,
    subRevision,
    key,
    stored: isTombstone(revisionKey) ? undefined : stored,
    offset,
    bytes,
    valueOffset,
  };
}
