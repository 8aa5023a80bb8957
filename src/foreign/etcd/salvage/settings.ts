// Recovers what etcd stores beside the keys: users, roles, leases and alarms. It takes them from the newest root in
// which they are intact, and applies the later entries of the log.

import { toKeyBytes } from '../../../inspect/model/binary-key.ts';
import { decodeUtf8, EMPTY_BYTES, encodeUtf8 } from '../../../lib/bytes.ts';
import type { BoltPair } from '../../containers/bbolt-writer.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { encodeProtoMessage } from '../../containers/replace-fields.ts';
import {
  AuthPermission,
  AuthRequest,
  AuthRole,
  AuthUser,
  ChangePasswordRequest,
  RaftRequest,
  UserAddRequest,
  UserOptions,
} from '../format/messages.ts';
import { changesUsers } from '../format/request.ts';
import type { LogRun, SettingChange } from '../history/log-run.ts';
import type { KeyStore } from '../store/key-store.ts';
import { ACCESS_BY_PERMISSION_TYPE, type AuthStore } from '../store/permissions.ts';
import type { EtcdReplay } from '../store/replay.ts';
import {
  AUTH_BUCKETS,
  decodeLeases,
  restorePermissions,
  restoreReplay,
  SETTINGS_BUCKETS,
} from '../store/saved-settings.ts';
import type { BucketName, Root } from './roots.ts';

export type SavedSettings = Pick<Root, 'index' | 'buckets' | 'scheduledCompaction'> & { readonly revision: number };

/** The settings of a new cluster, before the first entry of its log. */
export const EMPTY_SETTINGS: SavedSettings = {
  index: 0n,
  revision: 1,
  scheduledCompaction: 0,
  buckets: new Map(SETTINGS_BUCKETS.map((name) => [name, []])),
};

function hasBuckets({ buckets }: SavedSettings, names: readonly BucketName[]): boolean {
  return names.every((name) => buckets.has(name));
}

/** Users and roles with all that etcd stores about them. `AuthStore` has only what decides about a request. */
export class Accounts {
  readonly permissions: AuthStore;
  readonly #credentials = new Map<string, { readonly password: Uint8Array; readonly options: Uint8Array }>();

  constructor({ buckets }: SavedSettings) {
    this.permissions = restorePermissions(buckets);
    for (const { key, value } of buckets.get('authUsers') ?? []) {
      const user = ProtoMessage.decode(value);
      if (user)
        this.#credentials.set(decodeUtf8(key), {
          password: user.getBytes(AuthUser.password),
          options: user.getBytes(AuthUser.options),
        });
    }
  }

  /** The users whose password etcd 3.4 has logged as text. It is not hashed here, so they cannot log in. */
  get usersWithoutPassword(): readonly string[] {
    return [...this.permissions.contents.rolesByUser.keys()].filter((name) => {
      const { password, options = EMPTY_BYTES } = this.#credentials.get(name) ?? {};
      return password?.length === 0 && !ProtoMessage.decode(options)?.getUint64(UserOptions.noPassword);
    });
  }

  apply({ header, operation: { field, data } }: SettingChange): void {
    const { revision } = this.permissions.contents;
    this.permissions.applyAuthRequest(field, data, header);
    const request = ProtoMessage.decode(data);
    if (request === undefined || this.permissions.contents.revision === revision) return;
    const name = request.getString(AuthRequest.name);
    const readHash = (hashField: number) => Buffer.from(request.getString(hashField), 'base64');
    const { options = EMPTY_BYTES } = this.#credentials.get(name) ?? {};
    if (field === RaftRequest.userAdd)
      this.#credentials.set(name, {
        password: readHash(UserAddRequest.hashedPassword),
        options: request.getBytes(UserAddRequest.options),
      });
    if (field === RaftRequest.userChangePassword)
      this.#credentials.set(name, { password: readHash(ChangePasswordRequest.hashedPassword), options });
  }

  encodeBuckets(): Record<(typeof AUTH_BUCKETS)[number], readonly BoltPair[]> {
    const { isEnabled, revision, rolesByUser, permissionsByRole } = this.permissions.contents;
    const authUsers = [...rolesByUser].map(([name, roles]) => {
      const { password = EMPTY_BYTES, options = EMPTY_BYTES } = this.#credentials.get(name) ?? {};
      // etcd finds a user's roles by binary search.
      const sortedRoles = [...roles].map(encodeUtf8).sort(Buffer.compare);
      const key = encodeUtf8(name);
      return { key, value: encodeProtoMessage(AuthUser, { name: key, password, roles: sortedRoles, options }) };
    });
    const authRoles = [...permissionsByRole].map(([name, permissions]) => {
      const encoded = permissions.map(({ access, key, end }) =>
        encodeProtoMessage(AuthPermission, {
          type: BigInt(ACCESS_BY_PERMISSION_TYPE.indexOf(access)),
          key: toKeyBytes(key),
          rangeEnd: end ? toKeyBytes(end) : undefined,
        }),
      );
      const key = encodeUtf8(name);
      return { key, value: encodeProtoMessage(AuthRole, { name: key, permissions: encoded }) };
    });
    const auth = [
      { key: encodeUtf8('authEnabled'), value: Uint8Array.of(Number(isEnabled)) },
      { key: encodeUtf8('authRevision'), value: encodeUint64BE(BigInt(revision)) },
    ];
    return { auth, authUsers, authRoles };
  }
}

export function encodeUint64BE(value: bigint): Uint8Array {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(value);
  return bytes;
}

/**
 * Creates a replay with the settings as they were after the entry `index`, and grants the leases of that time in `keys`.
 * Returns undefined if none of `candidates` leads to those settings.
 */
export function createReplayAt(
  index: bigint,
  keys: KeyStore,
  candidates: readonly SavedSettings[],
  log: LogRun,
): EtcdReplay | undefined {
  const listChanges = (after: bigint, through: bigint) =>
    log.settingChanges.filter((change) => after < change.index && change.index <= through);
  const saved = candidates.find(
    (each) =>
      hasBuckets(each, SETTINGS_BUCKETS) && log.continuesFrom(each.index) && !listChanges(index, each.index).length,
  );
  if (saved === undefined) return undefined;
  const replay = restoreReplay(saved.buckets, keys);
  for (const change of listChanges(saved.index, index)) replay.apply(change);
  const isAlive = new Map([...decodeLeases(saved.buckets).keys()].map((id) => [id, true]));
  // A lease that the log revokes later existed, and one that it grants later did not.
  for (const event of log.leaseEvents.toReversed())
    if (index < event.index && event.index <= saved.index) isAlive.set(event.id, event.ttlSeconds === undefined);
  for (const event of log.leaseEvents)
    if (saved.index < event.index && event.index <= index) isAlive.set(event.id, event.ttlSeconds !== undefined);
  for (const [id, exists] of isAlive) if (exists) keys.grantLease(id);
  return replay;
}

/** The settings of the salvaged cluster. */
export interface LastSettings {
  /** Undefined if users or roles are lost. */
  readonly accounts: Accounts | undefined;
  /** Set if no log continues the accounts: they lack any change after this revision. */
  readonly accountsRevision: number | undefined;
  readonly leases: ReadonlyMap<bigint, bigint>;
}

/**
 * `candidates` are ordered by age, newest first, and `logs` by their first entries. `reachesEnd` means that a root or a
 * replay has the last revision. Otherwise leaves may have survived that are newer than both.
 */
export function findLastSettings(
  candidates: readonly SavedSettings[],
  logs: readonly LogRun[],
  reachesEnd: boolean,
): LastSettings {
  const savedAccounts = candidates.find((each) => hasBuckets(each, AUTH_BUCKETS));
  const accounts = savedAccounts && new Accounts(savedAccounts);
  const changes = listLaterEvents(savedAccounts?.index ?? 0n, logs, (log) => log.settingChanges);
  for (const change of changes.events) if (changesUsers(change.operation)) accounts?.apply(change);
  const savedLeases = candidates.find((each) => each.buckets.has('lease'));
  const leases = decodeLeases((savedLeases ?? EMPTY_SETTINGS).buckets);
  for (const { id, ttlSeconds } of listLaterEvents(savedLeases?.index ?? 0n, logs, (log) => log.leaseEvents).events) {
    if (ttlSeconds === undefined) leases.delete(id);
    else if (!leases.has(id)) leases.set(id, ttlSeconds);
  }
  const isContinued = changes.last > (savedAccounts?.index ?? 0n) || logs.at(-1)?.last === changes.last;
  const isUpToDate =
    isContinued &&
    reachesEnd &&
    [...logs.map(({ last }) => last), ...candidates.map(({ index }) => index)].every((last) => last <= changes.last);
  // Later pages may have replaced those of an old root. So only its compaction is certainly older than its accounts.
  const revision = reachesEnd ? savedAccounts?.revision : savedAccounts?.scheduledCompaction;
  return { accounts, accountsRevision: isUpToDate ? undefined : revision, leases };
}

/** Lists the events after `index` up to the first entry that no log has. `last` is the entry before that one. */
function listLaterEvents<T extends { readonly index: bigint }>(
  index: bigint,
  logs: readonly LogRun[],
  listEvents: (log: LogRun) => readonly T[],
): { readonly events: readonly T[]; readonly last: bigint } {
  let last = index;
  const events = logs.flatMap((log) => {
    if (!log.continuesFrom(last)) return [];
    const later = listEvents(log).filter((event) => event.index > last);
    last = log.last;
    return later;
  });
  return { events, last };
}
