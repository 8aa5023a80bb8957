import { type BinaryKey, toBinaryKey, toKeyBytes } from '../../../inspect/model/binary-key.ts';
import type { RereadValue, SavedReplay } from '../../../inspect/model/foreign-replay.ts';
import type { StateFileRequest } from '../../../inspect/model/log-format.ts';
import { decodeUtf8, encodeUtf8 } from '../../../lib/bytes.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { describeDatabaseDamage, scanEtcdDatabase } from '../format/database.ts';
import { GuidedReplay, PastKeyStore } from '../history/guided-replay.ts';
import type { EtcdDatabase } from '../history/records.ts';
import { EtcdEffectReplay } from './effects.ts';
import { EtcdReplay } from './replay.ts';
import {
  decodeLeases,
  readSmallBuckets,
  restorePermissions,
  restoreReplay,
  SETTINGS_BUCKETS,
} from './saved-settings.ts';

/** An old revision of a database. */
export interface PastMoment {
  readonly revision: number;
  /** The log entry after which the keys were so. Without it, the database's own revisions are replayed. */
  readonly index?: bigint;
  readonly term?: bigint;
}

/**
 * Loads the keys from etcd's database or a backup of it, as the starting point for replaying the log. `needsValue`
 * selects the keys whose values are needed. Returns undefined if etcd has compacted `moment` away.
 */
export function* readSavedKeys(
  database: EtcdDatabase,
  needsValueOf: (key: string, value?: Uint8Array) => boolean,
  reread: RereadValue,
  moment?: PastMoment,
): ReadSteps<SavedReplay | undefined> {
  const needsValue = (key: BinaryKey, value?: Uint8Array) => needsValueOf(decodeUtf8(toKeyBytes(key)), value);
  const { revision = Number.POSITIVE_INFINITY, index, term = 0n } = moment ?? {};
  if (revision < database.firstRevision) return undefined;
  const keys = new PastKeyStore(needsValue);
  const settings = yield* readSmallBuckets(database, SETTINGS_BUCKETS);
  const settle = () => {
    keys.settle([...decodeLeases(settings).keys()], database.firstRevision);
    return restoreReplay(settings, keys);
  };
  const guide =
    index === undefined
      ? undefined
      : new GuidedReplay(
          keys,
          { index: database.index, permissions: restorePermissions(settings), settle },
          needsValue,
        );
  const lastRevision = yield* database.readRecords((record) => {
    if (record.revision > revision) guide?.expect(record);
    else if (record.stored === undefined) keys.delete(record.key);
    else {
      keys.values.origin = { bytes: record.stored.value, offset: record.valueOffset, reread };
      keys.restore(record.key, record.stored);
    }
  });
  keys.revision = Math.min(revision, lastRevision);
  const applier = moment === undefined ? settle() : (guide ?? new EtcdReplay({ keys }));
  const position = moment === undefined ? database : { index: index ?? BigInt(revision), term };
  const replay = new EtcdEffectReplay(applier, needsValue, database.members);
  return { replay, index: position.index, term: position.term };
}

/** Loads the last state of a file that stands alone. Returns undefined if a page is damaged, or etcd keeps writing. */
export function* readFileKeys(
  needsValue: (key: string) => boolean,
  reread: RereadValue,
  { fileBytes, name, onlyKey }: StateFileRequest,
): ReadSteps<SavedReplay | undefined> {
  const read = (database: EtcdDatabase) =>
    readSavedKeys(onlyKey === undefined ? database : selectKey(database, onlyKey), needsValue, reread);
  const { report, result } = yield* scanEtcdDatabase(fileBytes, { mayBeBackup: true, read });
  return result && { ...result, doubts: describeDatabaseDamage(name, report) };
}

function selectKey(database: EtcdDatabase, text: string): EtcdDatabase {
  // The text of a key that is not UTF-8 does not identify it.
  if (text.includes('\uFFFD')) return database;
  const key = toBinaryKey(encodeUtf8(text));
  return { ...database, readRecords: (onRecord) => database.readRecords((each) => each.key === key && onRecord(each)) };
}
