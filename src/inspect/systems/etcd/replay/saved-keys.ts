import { decodeUtf8 } from '../../../../lib/bytes.ts';
import { readBoltMeta } from '../../../../logfmt/containers/bbolt-pages.ts';
import { ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import { readAhead } from '../../../../logfmt/read-ahead.ts';
import type { ReadSteps } from '../../../../logfmt/window.ts';
import { AlarmMember } from '../../../etcd/format/messages.ts';
import type { RereadValue, SavedReplay } from '../../foreign-replay.ts';
import { GuidedReplay, PastKeyStore } from '../history/guided-replay.ts';
import { type EtcdDatabase, openEtcdDatabase } from '../history/records.ts';
import { type BinaryKey, toKeyBytes } from '../request.ts';
import { EtcdEffectReplay } from './effects.ts';
import { AuthStore } from './permissions.ts';
import { ALARM_ACTIVATE, EtcdReplay } from './replay.ts';

/** The maximum number of times that the file is read again because etcd wrote to it during the read. */
const REREADS_MAX = 5;

/** An old revision of a database. */
export interface PastMoment {
  readonly revision: number;
  /** The log entry after which the keys were so. Without it, the database's own revisions are replayed. */
  readonly index?: bigint;
  readonly term?: bigint;
}

/**
 * Loads the keys from etcd's database or a backup of it, as the starting point for replaying the log. `needsValue`
 * selects the keys whose values are needed. Returns undefined if a page is damaged, if etcd keeps writing to the file,
 * or if it has compacted `moment` away.
 */
export function readSavedKeys(needsValue: (key: string) => boolean, reread: RereadValue, moment?: PastMoment) {
  return readWhileUnchanged(() => readDatabase((key) => needsValue(decodeUtf8(toKeyBytes(key))), reread, moment));
}

/** Returns undefined if etcd writes to its database during each attempt. */
export function* readWhileUnchanged<T>(read: () => ReadSteps<T>): ReadSteps<T | undefined> {
  for (let rereads = 0; rereads <= REREADS_MAX; rereads++) {
    const metaBefore = yield* readBoltMeta();
    const result = yield* readAhead(read());
    if (metaBefore?.transactionId === (yield* readBoltMeta())?.transactionId) return result;
  }
  return undefined;
}

function* readDatabase(
  needsValue: (key: BinaryKey) => boolean,
  reread: RereadValue,
  moment: PastMoment | undefined,
): ReadSteps<SavedReplay | undefined> {
  let isDamaged = false;
  const database = yield* openEtcdDatabase(() => {
    isDamaged = true;
  });
  const { revision = Number.POSITIVE_INFINITY, index, term = 0n } = moment ?? {};
  if (database === undefined || revision < database.firstRevision) return undefined;
  const keys = new PastKeyStore(needsValue);
  const { permissions, settle } = yield* readSettings(database, keys);
  const guide =
    index === undefined
      ? undefined
      : new GuidedReplay(keys, { index: database.index, permissions, settle }, needsValue);
  const lastRevision = yield* database.readRecords((record) => {
    if (record.revision > revision) guide?.expect(record);
    else if (record.stored === undefined) keys.delete(record.key);
    else {
      keys.values.origin = { bytes: record.stored.value, offset: record.valueOffset, reread };
      keys.restore(record.key, record.stored);
    }
  });
  if (isDamaged) return undefined;
  keys.revision = Math.min(revision, lastRevision);
  const applier = moment === undefined ? settle() : (guide ?? new EtcdReplay({ keys }));
  const position = moment === undefined ? database : { index: index ?? BigInt(revision), term };
  const replay = new EtcdEffectReplay(applier, needsValue, database.members);
  return { replay, index: position.index, term: position.term };
}

/** Reads the leases, users and alarms. `settle` applies the leases to `keys`, and returns an exact replay. */
function* readSettings(database: EtcdDatabase, keys: PastKeyStore) {
  const permissions = new AuthStore();
  const replay = new EtcdReplay({ keys, permissions });
  yield* database.readItems('auth', ({ key, value }) => permissions.restoreSetting(decodeUtf8(key), value));
  yield* database.readItems('authUsers', ({ value }) => permissions.restoreUser(value));
  yield* database.readItems('authRoles', ({ value }) => permissions.restoreRole(value));
  // In this bucket, the key holds the entire record (etcdserverpb.AlarmMember).
  yield* database.readItems('alarm', ({ key }) => {
    const alarm = ProtoMessage.decode(key);
    if (alarm !== undefined)
      replay.setAlarm(ALARM_ACTIVATE, alarm.getUint64(AlarmMember.memberId), alarm.getUint64(AlarmMember.alarm));
  });
  const leases: bigint[] = [];
  yield* database.readItems('lease', ({ key }) => leases.push(decodeLeaseId(key)));
  const settle = () => {
    keys.settle(leases, database.firstRevision);
    return replay;
  };
  return { permissions, settle };
}

/** Decodes a lease ID as a bigint, because it has up to 63 bits. */
function decodeLeaseId(key: Uint8Array): bigint {
  return key.length < 8 ? 0n : new DataView(key.buffer, key.byteOffset, 8).getBigUint64(0);
}
