import { decodeUtf8 } from '../../../../lib/bytes.ts';
import { readBucket, readBuckets } from '../../../../logfmt/containers/bbolt-buckets.ts';
import { type BoltItem, readBoltMeta } from '../../../../logfmt/containers/bbolt-pages.ts';
import { FieldReader, ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import { readAhead } from '../../../../logfmt/read-ahead.ts';
import type { ReadSteps } from '../../../../logfmt/window.ts';
import type { SavedReplay } from '../../foreign-replay.ts';
import { type BinaryKey, EMPTY_KEY, toBinaryKey } from '../request.ts';
import { EtcdEffectReplay } from './effects.ts';
import { KeyStore, type StoredKey } from './key-store.ts';
import { AuthStore } from './permissions.ts';
import { ALARM_ACTIVATE, EtcdReplay } from './replay.ts';
import { decodeUint64BE, isTombstone } from './revisions.ts';

/** The maximum number of times that the file is read again because etcd wrote to it during the read. */
const REREADS_MAX = 5;

/**
 * Loads the keys from etcd's database or a backup of it, as the starting point for replaying the log. `needsValue`
 * selects the keys whose values are needed. Returns undefined if a page is damaged or etcd keeps writing to the file.
 */
export function* readSavedKeys(needsValue: (key: string) => boolean): ReadSteps<SavedReplay | undefined> {
  for (let rereads = 0; rereads <= REREADS_MAX; rereads++) {
    const metaBefore = yield* readBoltMeta();
    const savedReplay = yield* readAhead(readDatabase((key) => needsValue(decodeUtf8(Buffer.from(key, 'latin1')))));
    const metaAfter = yield* readBoltMeta();
    if (metaBefore?.transactionId === metaAfter?.transactionId) return savedReplay;
  }
  return undefined;
}

function* readDatabase(needsValue: (key: BinaryKey) => boolean): ReadSteps<SavedReplay | undefined> {
  let isDamaged = false;
  const onDamage = () => {
    isDamaged = true;
  };
  const database = yield* readBuckets(onDamage);
  if (database === undefined) return undefined;
  const keys = new KeyStore(needsValue);
  const permissions = new AuthStore();
  const replay = new EtcdReplay({ keys, permissions });
  const metaValues = new Map<string, number>();
  const handlersByBucket: Readonly<Record<string, (item: BoltItem) => void>> = {
    meta: ({ key, value }) => metaValues.set(decodeUtf8(key), decodeUint64BE(value)),
    auth: ({ key, value }) => permissions.restoreSetting(decodeUtf8(key), value),
    authUsers: ({ value }) => permissions.restoreUser(value),
    authRoles: ({ value }) => permissions.restoreRole(value),
    // In this bucket, the key holds the entire record (etcdserverpb.AlarmMember).
    alarm: ({ key }) => {
      const alarm = ProtoMessage.decode(key);
      if (alarm !== undefined) replay.setAlarm(ALARM_ACTIVATE, alarm.getUint64(1), alarm.getUint64(2));
    },
    lease: ({ key }) => keys.grantLease(decodeLeaseId(key)),
    key: ({ key, value }) => {
      // In this bucket, `key` is a revision. The client's key is inside `value`.
      const [name, stored] = decodeKeyValue(value);
      keys.revision = Math.max(keys.revision, decodeUint64BE(key));
      if (isTombstone(key)) keys.delete(name);
      else keys.restore(name, stored);
    },
  };
  // Order matters: leases are loaded before keys, so that each key can be attached to its lease.
  for (const name of Object.keys(handlersByBucket)) {
    const root = database.buckets.get(name);
    const onItems = (items: readonly BoltItem[]) => {
      for (const item of items) handlersByBucket[name]?.(item);
    };
    if (root !== undefined) yield* readBucket(root, database.meta, { onItems, onDamage });
  }
  if (isDamaged) return undefined;
  const compactedRevision = Math.max(
    metaValues.get('finishedCompactRev') ?? 0,
    metaValues.get('scheduledCompactRev') ?? 0,
  );
  keys.revision = Math.max(keys.revision, compactedRevision);
  if (compactedRevision > 0) keys.compact(compactedRevision);
  return {
    replay: new EtcdEffectReplay(replay, needsValue),
    index: BigInt(metaValues.get('consistent_index') ?? 0),
    term: BigInt(metaValues.get('term') ?? 0),
  };
}

/** Decodes a lease ID as a bigint, because it has up to 63 bits. */
function decodeLeaseId(key: Uint8Array): bigint {
  return key.length < 8 ? 0n : new DataView(key.buffer, key.byteOffset, 8).getBigUint64(0);
}

/** Decodes an mvccpb.KeyValue. */
function decodeKeyValue(bytes: Uint8Array): readonly [BinaryKey, StoredKey] {
  const reader = new FieldReader(bytes);
  let [key, createRevision, modRevision, version, value, lease] = [EMPTY_KEY, 0, 0, 0, bytes.subarray(0, 0), 0n];
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === 1) key = toBinaryKey(reader.readBytes());
    else if (field === 2) createRevision = reader.readNumber();
    else if (field === 3) modRevision = reader.readNumber();
    else if (field === 4) version = reader.readNumber();
    else if (field === 5) value = reader.readBytes();
    else if (field === 6) lease = reader.readUint64();
    else reader.skip();
  }
  return [key, { value, createRevision, modRevision, version, lease }];
}
