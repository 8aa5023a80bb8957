import { decodeUtf8 } from '../../../../lib/bytes.ts';
import { readBucket, readBuckets } from '../../../../logfmt/containers/bbolt-buckets.ts';
import { type BoltItem, readBoltMeta } from '../../../../logfmt/containers/bbolt-pages.ts';
import { FieldReader, ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import { readAhead } from '../../../../logfmt/read-ahead.ts';
import type { Reading } from '../../../../logfmt/window.ts';
import type { SavedReplay } from '../../foreign-replay.ts';
import { type BinaryKey, binaryKey, NO_KEY } from '../request.ts';
import { EtcdEffects } from './effects.ts';
import { KeyStore, type StoredKey } from './key-store.ts';
import { Permissions } from './permissions.ts';
import { EtcdReplay, RAISE } from './replay.ts';
import { isTombstone, uint64Of } from './revisions.ts';

/** If etcd writes to the file meanwhile, it is read again this often. */
const RACES_MAX = 5;

/**
 * The keys in etcd's database or in a backup of it, from which its log continues. Undefined if a page is damaged, or if etcd does
 * not stop writing.
 */
export function* readKeys(isWanted: (key: string) => boolean): Reading<SavedReplay | undefined> {
  for (let races = 0; races <= RACES_MAX; races++) {
    const before = yield* readBoltMeta();
    const saved = yield* readAhead(readOnce((key) => isWanted(decodeUtf8(Buffer.from(key, 'latin1')))));
    const after = yield* readBoltMeta();
    if (before?.transaction === after?.transaction) return saved;
  }
  return undefined;
}

function* readOnce(isWanted: (key: BinaryKey) => boolean): Reading<SavedReplay | undefined> {
  let isDamaged = false;
  const damaged = () => {
    isDamaged = true;
  };
  const found = yield* readBuckets(damaged);
  if (found === undefined) return undefined;
  const keys = new KeyStore(isWanted);
  const permissions = new Permissions();
  const replay = new EtcdReplay({ keys, permissions });
  const meta = new Map<string, number>();
  const take: Readonly<Record<string, (item: BoltItem) => void>> = {
    meta: ({ key, value }) => meta.set(decodeUtf8(key), uint64Of(value)),
    auth: ({ key, value }) => permissions.restoreSetting(decodeUtf8(key), value),
    authUsers: ({ value }) => permissions.restoreUser(value),
    authRoles: ({ value }) => permissions.restoreRole(value),
    // Its key is the whole record (etcdserverpb.AlarmMember).
    alarm: ({ key }) => {
      const alarm = ProtoMessage.decode(key);
      if (alarm !== undefined) replay.setAlarm(RAISE, alarm.getUint64(1), alarm.getUint64(2));
    },
    lease: ({ key }) => keys.grantLease(leaseIn(key)),
    key: ({ key, value }) => {
      const [name, stored] = recordIn(value);
      keys.revision = Math.max(keys.revision, uint64Of(key));
      if (isTombstone(key)) keys.delete(name);
      else keys.restore(name, stored);
    },
  };
  // The leases come first, so that each key finds its own.
  for (const name of Object.keys(take)) {
    const root = found.buckets.get(name);
    const items = (all: readonly BoltItem[]) => {
      for (const item of all) take[name]?.(item);
    };
    if (root !== undefined) yield* readBucket(root, found.meta, { onItems, onDamage });
  }
  if (isDamaged) return undefined;
  const compacted = Math.max(meta.get('finishedCompactRev') ?? 0, meta.get('scheduledCompactRev') ?? 0);
  keys.revision = Math.max(keys.revision, compacted);
  if (compacted > 0) keys.compact(compacted);
  return {
    replay: new EtcdEffects(replay, isWanted),
    index: BigInt(meta.get('consistent_index') ?? 0),
    term: BigInt(meta.get('term') ?? 0),
  };
}

/** Its ID has up to 63 bits. */
function leaseIn(key: Uint8Array): bigint {
  return key.length < 8 ? 0n : new DataView(key.buffer, key.byteOffset, 8).getBigUint64(0);
}

/** mvccpb.KeyValue. */
function recordIn(bytes: Uint8Array): readonly [BinaryKey, StoredKey] {
  const reader = new FieldReader(bytes);
  let [key, createRevision, modRevision, version, value, lease] = [NO_KEY, 0, 0, 0, bytes.subarray(0, 0), 0n];
  for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
    if (field === 1) key = binaryKey(reader.readBytes());
    else if (field === 2) createRevision = reader.readNumber();
    else if (field === 3) modRevision = reader.readNumber();
    else if (field === 4) version = reader.readNumber();
    else if (field === 5) value = reader.readBytes();
    else if (field === 6) lease = reader.readUint64();
    else reader.skip();
  }
  return [key, { value, createRevision, modRevision, version, lease }];
}
