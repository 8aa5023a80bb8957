// Restores what a database has beside its keys, and what decides whether etcd refuses a request.

import { decodeUtf8 } from '../../../lib/bytes.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import type { BoltPair } from '../../containers/bbolt-writer.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { AlarmMember, StoredLease } from '../format/messages.ts';
import type { EtcdDatabase } from '../history/records.ts';
import type { KeyStore } from './key-store.ts';
import { AuthStore } from './permissions.ts';
import { ALARM_ACTIVATE, EtcdReplay } from './replay.ts';

export const AUTH_BUCKETS = ['auth', 'authUsers', 'authRoles'] as const;
export const SETTINGS_BUCKETS = ['auth', 'authUsers', 'authRoles', 'lease', 'alarm'] as const;

/** A missing bucket counts as empty. */
type Buckets = ReadonlyMap<string, readonly BoltPair[]>;

export function* readSmallBuckets<Name extends string>(
  database: EtcdDatabase,
  names: readonly Name[],
): ReadSteps<ReadonlyMap<Name, readonly BoltPair[]>> {
  const buckets = new Map<Name, BoltPair[]>(names.map((name) => [name, []]));
  for (const [name, items] of buckets) yield* database.readItems(name, (item) => items.push(item));
  return buckets;
}

export function restorePermissions(buckets: Buckets): AuthStore {
  const permissions = new AuthStore();
  for (const { key, value } of buckets.get('auth') ?? []) permissions.restoreSetting(decodeUtf8(key), value);
  for (const { value } of buckets.get('authUsers') ?? []) permissions.restoreUser(value);
  for (const { value } of buckets.get('authRoles') ?? []) permissions.restoreRole(value);
  return permissions;
}

/** Creates a replay with the saved users and alarms. The caller grants the leases in `keys`. */
export function restoreReplay(buckets: Buckets, keys: KeyStore): EtcdReplay {
  const replay = new EtcdReplay({ keys, permissions: restorePermissions(buckets) });
  // In this bucket, the key holds the entire record.
  for (const alarm of (buckets.get('alarm') ?? []).flatMap(({ key }) => ProtoMessage.decode(key) ?? []))
    replay.setAlarm(ALARM_ACTIVATE, alarm.getUint64(AlarmMember.memberId), alarm.getUint64(AlarmMember.alarm));
  return replay;
}

/** Returns the TTL of each lease by its ID. */
export function decodeLeases(buckets: Buckets): Map<bigint, bigint> {
  const leases = (buckets.get('lease') ?? []).flatMap(({ value }) => ProtoMessage.decode(value) ?? []);
  return new Map(leases.map((lease) => [lease.getUint64(StoredLease.id), lease.getUint64(StoredLease.ttl)]));
}
