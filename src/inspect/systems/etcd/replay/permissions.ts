import { ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import {
  type BinaryKey,
  binaryKey,
  isIn,
  type KeyRange,
  NO_KEY,
  OPEN_END,
  type Operation,
  type RequestHeader,
} from '../request.ts';
import type { KeyStore } from './key-store.ts';
import { uint64Of } from './revisions.ts';

/** The role that may do everything. */
const ROOT = 'root';

type Access = 'read' | 'write';

interface Permission extends KeyRange {
  readonly access: readonly Access[];
}

/** What a request needs a permission for. */
type Need = readonly [Access, KeyRange];

type Leases = Pick<KeyStore, 'keysOn'>;

/** authpb.Permission_Type. */
const ACCESS: readonly (readonly Access[])[] = [['read'], ['write'], ['read', 'write']];

/**
 * The users and roles of etcd (server/auth/store.go), as far as they decide which requests are refused. Each change raises
 * a revision; requests that were checked with an older one are refused.
 */
export class Permissions {
  #isEnabled = false;
  #revision = 1;
  readonly #roles = new Map<string, readonly Permission[]>();
  readonly #users = new Map<string, ReadonlySet<string>>();

  /** Applies a request that changes users or roles (its field in InternalRaftRequest). */
  change(field: number, data: Uint8Array, header: RequestHeader): void {
    const request = ProtoMessage.decode(data);
    if (request === undefined || !this.#isAdministrator(header)) return;
    if (field === 1000) this.#isEnabled = this.#users.get(ROOT)?.has(ROOT) === true;
    else if (this.#apply(field, request)) this.#revision++;
  }

  /** Takes a value of the bucket `auth` in etcd's database. */
  restoreSetting(name: string, value: Uint8Array): void {
    if (name === 'authEnabled') this.#isEnabled = value[0] === 1;
    if (name === 'authRevision') this.#revision = uint64Of(value);
  }

  /** Takes an authpb.User. */
  restoreUser(value: Uint8Array): void {
    const user = ProtoMessage.decode(value);
    if (user !== undefined) this.#users.set(user.getString(1), new Set(user.getStrings(3)));
  }

  /** Takes an authpb.Role. */
  restoreRole(value: Uint8Array): void {
    const role = ProtoMessage.decode(value);
    if (role !== undefined) this.#roles.set(role.getString(1), role.getMessages(2).map(permissionIn));
  }

  /** Why an operation is refused, as a clause; undefined if it is permitted. */
  refusal(operation: Operation, header: RequestHeader, leases: Leases): string | undefined {
    return this.#refusal(() => accessesOf(operation, leases), header);
  }

  /** Why a user may not end the lease of some keys. */
  refusalToEnd(keys: readonly BinaryKey[], header: RequestHeader): string | undefined {
    if (keys.length === 0 || this.#isAdministrator(header)) return undefined;
    return this.#refusal(() => keys.map(writing), header);
  }

  #refusal(accesses: () => readonly Need[], header: RequestHeader): string | undefined {
    if (!this.#isEnabled) return undefined;
    if (header.authRevision === 0) return 'the client did not log in';
    if (header.authRevision < this.#revision) return 'users or roles had just changed';
    const roles = this.#users.get(header.user);
    if (roles === undefined) return `there is no user ${header.user}`;
    if (roles.has(ROOT)) return undefined;
    const permissions = [...roles].flatMap((role) => this.#roles.get(role) ?? []);
    const forbidden = accesses().find(([access, range]) => !covers(permissions, access, range));
    if (forbidden === undefined) return undefined;
    const [access, { key }] = forbidden;
    return `${header.user} may not ${access} ${JSON.stringify(Buffer.from(key, 'latin1').toString())}`;
  }

  #isAdministrator({ user }: RequestHeader): boolean {
    return !this.#isEnabled || this.#users.get(user)?.has(ROOT) === true;
  }

  /** Whether it changed something. */
  #apply(field: number, request: ProtoMessage): boolean {
    const name = request.getString(1);
    const role = request.getString(2);
    const roles = this.#users.get(name);
    const permissions = this.#roles.get(name);
    // Otherwise, nobody could administer the cluster any more.
    const isLastWayIn =
      name === ROOT && (field === 1101 || field === 1201 || (field === 1105 && role === ROOT));
    if (this.#isEnabled && isLastWayIn) return false;
    switch (field) {
      case 1011: {
        const wasEnabled = this.#isEnabled;
        this.#isEnabled = false;
        return wasEnabled;
      }
      case 1100:
        if (roles !== undefined || name === '') return false;
        this.#users.set(name, new Set());
        return true;
      case 1101:
        return this.#users.delete(name);
      case 1103:
        return roles !== undefined;
      case 1104:
        if (roles === undefined || roles.has(role) || (role !== ROOT && !this.#roles.has(role))) return false;
        this.#users.set(name, new Set([...roles, role]));
        return true;
      case 1105:
        if (roles?.has(role) !== true) return false;
        this.#users.set(name, new Set([...roles].filter((each) => each !== role)));
        return true;
      case 1200:
        if (permissions !== undefined || name === '') return false;
        this.#roles.set(name, []);
        return true;
      case 1201:
        for (const [user, all] of this.#users)
          this.#users.set(user, new Set([...all].filter((each) => each !== name)));
        return this.#roles.delete(name);
      case 1203: {
        const granted = request.getMessage(2);
        if (permissions === undefined || granted === undefined) return false;
        const permission = permissionIn(granted);
        const { key, end } = permission;
        if (key === NO_KEY || (end !== NO_KEY && end !== OPEN_END && end <= key)) return false;
        // etcd compares only the first one with this key, so others can remain beside the new one.
        const same = permissions.find((each) => each.key >= key);
        const rest = permissions.filter((each) => each !== same || isOther(permission)(each));
        this.#roles.set(
          name,
          [...rest, permission].sort((a, b) => (a.key === b.key ? 0 : a.key < b.key ? -1 : 1)),
        );
        return true;
      }
      case 1204: {
        const revoked = { key: binaryKey(request.getBytes(2)), end: binaryKey(request.getBytes(3)) };
        const rest = permissions?.filter(isOther(revoked)) ?? [];
        if (permissions === undefined || rest.length === permissions.length) return false;
        this.#roles.set(name, rest);
        return true;
      }
      default:
        return false;
    }
  }
}

/** authpb.Permission. */
function permissionIn(message: ProtoMessage): Permission {
  const access = ACCESS[Number(message.getUint64(1))] ?? [];
  return { key: binaryKey(message.getBytes(2)), end: binaryKey(message.getBytes(3)), access };
}

function isOther({ key, end }: KeyRange): (permission: Permission) => boolean {
  return (permission) => permission.key !== key || permission.end !== end;
}

function writing(key: BinaryKey): Need {
  return ['write', { key, end: NO_KEY }];
}

/** What an operation needs, also in the branch of a transaction that is not taken. */
function accessesOf(operation: Operation, leases: Leases): readonly Need[] {
  switch (operation.type) {
    case 'put': {
      const { key, lease, readsPrevious } = operation;
      // Who may not delete all keys of a lease may not add one.
      const writes = [key, ...leases.keysOn(lease)].map(writing);
      return readsPrevious ? [...writes, ['read', { key, end: NO_KEY }]] : writes;
    }
    case 'delete':
      return operation.readsPrevious
        ? [
            ['read', operation],
            ['write', operation],
          ]
        : [['write', operation]];
    case 'range':
      return [['read', operation]];
    case 'transaction':
      return [
        ...operation.compare.map((range) => ['read', range] as const),
        ...[...operation.success, ...operation.failure].flatMap((each) => accessesOf(each, leases)),
      ];
  }
}

/** Whether the permissions, taken together, include all of a range. */
function covers(permissions: readonly Permission[], access: Access, { key, end }: KeyRange): boolean {
  const last = end === NO_KEY ? (`${key}\0` as BinaryKey) : end;
  let from: BinaryKey = key;
  for (;;) {
    const next = permissions
      .filter((each) => each.access.includes(access) && isIn(from, each))
      .map((each) => (each.end === NO_KEY ? (`${each.key}\0` as BinaryKey) : each.end))
      .reduce<BinaryKey | undefined>((a, b) => (a === undefined || isBefore(a, b) ? b : a), undefined);
    if (next === undefined) return false;
    if (!isBefore(next, last)) return true;
    from = next;
  }
}

/** Of two ends of ranges. */
function isBefore(a: BinaryKey, b: BinaryKey): boolean {
  if (a === OPEN_END) return false;
  return b === OPEN_END || a < b;
}
