import { type BinaryKey, toBinaryKey } from '../../../inspect/model/binary-key.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import {
  AuthPermission,
  AuthRequest,
  AuthRole,
  AuthUser,
  GrantPermissionRequest,
  RaftRequest,
  RevokePermissionRequest,
  UserRoleRequest,
} from '../format/messages.ts';
import {
  EMPTY_KEY,
  isKeyInRange,
  type KeyRange,
  OPEN_END,
  type Operation,
  type RequestHeader,
} from '../format/request.ts';
import { decodeUint64BE } from '../format/revisions.ts';
import type { KeyStore } from './key-store.ts';

/** The name of the superuser and of its role, which permits everything. */
const ROOT = 'root';

type Access = 'read' | 'write';

interface Permission extends KeyRange {
  readonly access: readonly Access[];
}

interface AuthContents {
  readonly isEnabled: boolean;
  readonly revision: number;
  readonly rolesByUser: ReadonlyMap<string, ReadonlySet<string>>;
  readonly permissionsByRole: ReadonlyMap<string, readonly Permission[]>;
}

type RequiredAccess = readonly [Access, KeyRange];

type LeaseLookup = Pick<KeyStore, 'listLeaseKeys'>;

/** The access that each value of authpb.Permission_Type grants. */
export const ACCESS_BY_PERMISSION_TYPE: readonly (readonly Access[])[] = [['read'], ['write'], ['read', 'write']];

/**
 * A model of etcd's users and roles (server/auth/store.go), sufficient to decide which requests are refused. Each
 * change increments an auth revision, and requests authenticated at an older revision are refused.
 */
export class AuthStore {
  #isAuthEnabled = false;
  #authRevision = 1;
  readonly #permissionsByRole = new Map<string, readonly Permission[]>();
  readonly #rolesByUser = new Map<string, ReadonlySet<string>>();

  /** Applies a user or role request. `field` is its number in InternalRaftRequest. */
  applyAuthRequest(field: number, data: Uint8Array, header: RequestHeader): void {
    const request = ProtoMessage.decode(data);
    if (request === undefined || !this.#isAdministrator(header)) return;
    if (field === RaftRequest.authEnable) this.#isAuthEnabled = this.#rolesByUser.get(ROOT)?.has(ROOT) === true;
    else if (this.#applyAuthChange(field, request)) this.#authRevision++;
  }

  get contents(): AuthContents {
    return {
      isEnabled: this.#isAuthEnabled,
      revision: this.#authRevision,
      rolesByUser: this.#rolesByUser,
      permissionsByRole: this.#permissionsByRole,
    };
  }

  /** Restores a setting from the `auth` bucket of etcd's database. */
  restoreSetting(name: string, value: Uint8Array): void {
    if (name === 'authEnabled') this.#isAuthEnabled = value[0] === 1;
    if (name === 'authRevision') this.#authRevision = decodeUint64BE(value);
  }

  /** Restores a user from an encoded authpb.User. */
  restoreUser(value: Uint8Array): void {
    const user = ProtoMessage.decode(value);
    if (user !== undefined)
      this.#rolesByUser.set(user.getString(AuthUser.name), new Set(user.getStrings(AuthUser.roles)));
  }

  /** Restores a role from an encoded authpb.Role. */
  restoreRole(value: Uint8Array): void {
    const role = ProtoMessage.decode(value);
    if (role !== undefined)
      this.#permissionsByRole.set(
        role.getString(AuthRole.name),
        role.getMessages(AuthRole.permissions).map(decodePermission),
      );
  }

  /** Returns why an operation is refused, such as `the client did not log in`, or undefined if it is permitted. */
  findRefusal(operation: Operation, header: RequestHeader, leases: LeaseLookup): string | undefined {
    return this.#findAccessRefusal(() => listRequiredAccesses(operation, leases), header);
  }

  /** Returns the reason why the user may not revoke a lease with these keys, or undefined if that is permitted. */
  findRevokeRefusal(keys: readonly BinaryKey[], header: RequestHeader): string | undefined {
    if (keys.length === 0 || this.#isAdministrator(header)) return undefined;
    return this.#findAccessRefusal(() => keys.map(toWriteAccess), header);
  }

  #findAccessRefusal(listAccesses: () => readonly RequiredAccess[], header: RequestHeader): string | undefined {
    if (!this.#isAuthEnabled) return undefined;
    if (header.authRevision === 0) return 'the client did not log in';
    if (header.authRevision < this.#authRevision) return 'users or roles had just changed';
    const roles = this.#rolesByUser.get(header.user);
    if (roles === undefined) return `there is no user ${header.user}`;
    if (roles.has(ROOT)) return undefined;
    const permissions = [...roles].flatMap((role) => this.#permissionsByRole.get(role) ?? []);
    const deniedAccess = listAccesses().find(([access, range]) => !isRangePermitted(permissions, access, range));
    if (deniedAccess === undefined) return undefined;
    const [access, { key }] = deniedAccess;
    return `${header.user} may not ${access} ${JSON.stringify(Buffer.from(key, 'latin1').toString())}`;
  }

  #isAdministrator({ user }: RequestHeader): boolean {
    return !this.#isAuthEnabled || this.#rolesByUser.get(user)?.has(ROOT) === true;
  }

  /** Applies an auth request and returns whether it changed anything. */
  #applyAuthChange(field: number, request: ProtoMessage): boolean {
    const userOrRoleName = request.getString(AuthRequest.name);
    const role = request.getString(UserRoleRequest.role);
    const currentRoles = this.#rolesByUser.get(userOrRoleName);
    const permissions = this.#permissionsByRole.get(userOrRoleName);
    // etcd refuses to remove root access, because nobody could administer the cluster afterwards.
    const removesRootAccess =
      userOrRoleName === ROOT &&
      (field === RaftRequest.userDelete ||
        field === RaftRequest.roleDelete ||
        (field === RaftRequest.userRevokeRole && role === ROOT));
    if (this.#isAuthEnabled && removesRootAccess) return false;
    switch (field) {
      case RaftRequest.authDisable: {
        const wasEnabled = this.#isAuthEnabled;
        this.#isAuthEnabled = false;
        return wasEnabled;
      }
      case RaftRequest.userAdd:
        if (currentRoles !== undefined || userOrRoleName === '') return false;
        this.#rolesByUser.set(userOrRoleName, new Set());
        return true;
      case RaftRequest.userDelete:
        return this.#rolesByUser.delete(userOrRoleName);
      case RaftRequest.userChangePassword:
        return currentRoles !== undefined;
      case RaftRequest.userGrantRole:
        if (
          currentRoles === undefined ||
          currentRoles.has(role) ||
          (role !== ROOT && !this.#permissionsByRole.has(role))
        )
          return false;
        this.#rolesByUser.set(userOrRoleName, new Set([...currentRoles, role]));
        return true;
      case RaftRequest.userRevokeRole:
        if (currentRoles?.has(role) !== true) return false;
        this.#rolesByUser.set(userOrRoleName, new Set([...currentRoles].filter((each) => each !== role)));
        return true;
      case RaftRequest.roleAdd:
        if (permissions !== undefined || userOrRoleName === '') return false;
        this.#permissionsByRole.set(userOrRoleName, []);
        return true;
      case RaftRequest.roleDelete:
        for (const [user, userRoles] of this.#rolesByUser)
          this.#rolesByUser.set(user, new Set([...userRoles].filter((each) => each !== userOrRoleName)));
        return this.#permissionsByRole.delete(userOrRoleName);
      case RaftRequest.roleGrantPermission: {
        const granted = request.getMessage(GrantPermissionRequest.permission);
        if (permissions === undefined || granted === undefined) return false;
        const permission = decodePermission(granted);
        const { key, end } = permission;
        if (key === EMPTY_KEY || (end !== EMPTY_KEY && end !== OPEN_END && end <= key)) return false;
        // etcd replaces only the first permission with this key, and only if its range matches. Duplicates can result.
        const firstAtOrAfterKey = permissions.find((each) => each.key >= key);
        const otherPermissions = permissions.filter(
          (each) => each !== firstAtOrAfterKey || !isSameRange(each, permission),
        );
        this.#permissionsByRole.set(
          userOrRoleName,
          [...otherPermissions, permission].sort((a, b) => (a.key === b.key ? 0 : a.key < b.key ? -1 : 1)),
        );
        return true;
      }
      case RaftRequest.roleRevokePermission: {
        const revoked = {
          key: toBinaryKey(request.getBytes(RevokePermissionRequest.key)),
          end: toBinaryKey(request.getBytes(RevokePermissionRequest.rangeEnd)),
        };
        const otherPermissions = permissions?.filter((each) => !isSameRange(each, revoked)) ?? [];
        if (permissions === undefined || otherPermissions.length === permissions.length) return false;
        this.#permissionsByRole.set(userOrRoleName, otherPermissions);
        return true;
      }
      default:
        return false;
    }
  }
}

/** Decodes an authpb.Permission. */
function decodePermission(message: ProtoMessage): Permission {
  const access = ACCESS_BY_PERMISSION_TYPE[Number(message.getUint64(AuthPermission.type))] ?? [];
  return {
    key: toBinaryKey(message.getBytes(AuthPermission.key)),
    end: toBinaryKey(message.getBytes(AuthPermission.rangeEnd)),
    access,
  };
}

function isSameRange(a: KeyRange, b: KeyRange): boolean {
  return a.key === b.key && a.end === b.end;
}

function toWriteAccess(key: BinaryKey): RequiredAccess {
  return ['write', { key, end: EMPTY_KEY }];
}

/** Lists the accesses that an operation needs. For a transaction, this includes the branch that is not taken. */
function listRequiredAccesses(operation: Operation, leases: LeaseLookup): readonly RequiredAccess[] {
  switch (operation.type) {
    case 'put': {
      const { key, lease, returnsPreviousValue } = operation;
      // Attaching a key to a lease requires write access to all keys of that lease.
      const writes = [key, ...leases.listLeaseKeys(lease)].map(toWriteAccess);
      return returnsPreviousValue ? [...writes, ['read', { key, end: EMPTY_KEY }]] : writes;
    }
    case 'delete': {
      const write: RequiredAccess = ['write', operation];
      return operation.returnsPreviousValue ? [['read', operation], write] : [write];
    }
    case 'range':
      return [['read', operation]];
    case 'transaction':
      return [
        ...operation.compare.map((range) => ['read', range] as const),
        ...[...operation.success, ...operation.failure].flatMap((each) => listRequiredAccesses(each, leases)),
      ];
  }
}

/** Whether the permissions together grant `access` to the entire range. An empty `end` means a single key. */
function isRangePermitted(permissions: readonly Permission[], access: Access, { key, end }: KeyRange): boolean {
  const rangeEnd = end === EMPTY_KEY ? (`${key}\0` as BinaryKey) : end;
  let firstUncheckedKey: BinaryKey = key;
  for (;;) {
    const coveredUntil = permissions
      .filter((each) => each.access.includes(access) && isKeyInRange(firstUncheckedKey, each))
      .map((each) => (each.end === EMPTY_KEY ? (`${each.key}\0` as BinaryKey) : each.end))
      .reduce<BinaryKey | undefined>((a, b) => (a === undefined || isEarlierRangeEnd(a, b) ? b : a), undefined);
    if (coveredUntil === undefined) return false;
    if (!isEarlierRangeEnd(coveredUntil, rangeEnd)) return true;
    firstUncheckedKey = coveredUntil;
  }
}

/** Whether range end `a` comes before range end `b`. `OPEN_END` sorts last. */
function isEarlierRangeEnd(a: BinaryKey, b: BinaryKey): boolean {
  if (a === OPEN_END) return false;
  return b === OPEN_END || a < b;
}
