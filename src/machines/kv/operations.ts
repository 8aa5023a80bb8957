// The table of the store's operations. Its type is exhaustive, so a new operation does not compile without a row.

import { DEADLINE_LEVEL, LEASE_LEVEL, REPLACE_LEVEL } from '../../raft/model/level.ts';
import type { KvCommand, LeaseQuery, TxnCommand } from './protocol.ts';

export type ParsedRequest = KvCommand | LeaseQuery;
type OperationName = ParsedRequest['op'];
type ReadName = { [Op in OperationName]: (typeof OPERATIONS)[Op]['kind'] extends 'read' ? Op : never }[OperationName];
export type KvQuery = Extract<KvCommand, { op: ReadName }>;

/**
 * Something that a request reads or writes. Writing includes reading. A `prefix` stands for all keys or locks under
 * it. `leases` have no name: the store decides whose they are.
 */
export type Access = { readonly mode: 'read' | 'write' } & (
  | { readonly type: 'key' | 'lock' | 'prefix'; readonly name: string }
  | { readonly type: 'leases' }
);

interface Operation<Request> {
  /** The feature level from which it can be applied. */
  readonly level: number;
  /** A `read` can be sent as a command or as a query. A `query` never enters the log. The others are commands. */
  readonly kind: 'put' | 'delete' | 'update' | 'lease' | 'read' | 'query';
  listAccesses(request: Request): readonly Access[];
}

const WRITE_LEASES: Access = { mode: 'write', type: 'leases' };

/** Replicated error messages list the operations above level 0 in this order, so add new ones at the end. */
export const OPERATIONS = {
  put: { level: 0, kind: 'put', listAccesses: listKeyWrite },
  delete: { level: 0, kind: 'delete', listAccesses: listKeyWrite },
  cas: { level: 0, kind: 'update', listAccesses: listKeyWrite },
  replace: { level: REPLACE_LEVEL, kind: 'update', listAccesses: listKeyWrite },
  txn: { level: LEASE_LEVEL, kind: 'update', listAccesses: listTransactionAccesses },
  grant: { level: LEASE_LEVEL, kind: 'lease', listAccesses: () => [WRITE_LEASES] },
  lock: { level: LEASE_LEVEL, kind: 'lease', listAccesses: listLockWrites },
  release: { level: LEASE_LEVEL, kind: 'lease', listAccesses: listLockWrites },
  expire: { level: LEASE_LEVEL, kind: 'lease', listAccesses: listLockWrites },
  increment: { level: DEADLINE_LEVEL, kind: 'update', listAccesses: listKeyWrite },
  deletePrefix: { level: DEADLINE_LEVEL, kind: 'delete', listAccesses: listPrefixWrite },
  expireKeys: {
    level: DEADLINE_LEVEL,
    kind: 'lease',
    listAccesses: ({ keys }) => keys.flatMap((key) => listKeyWrite({ key })),
  },
  get: { level: 0, kind: 'read', listAccesses: ({ key }) => [{ mode: 'read', type: 'key', name: key }] },
  list: { level: 0, kind: 'read', listAccesses: listPrefixRead },
  renew: { level: 0, kind: 'query', listAccesses: () => [WRITE_LEASES] },
  lease: { level: 0, kind: 'query', listAccesses: () => [{ mode: 'read', type: 'leases' }] },
  locks: { level: 0, kind: 'query', listAccesses: listPrefixRead },
} satisfies { readonly [Name in OperationName]: Operation<ParsedRequest & { readonly op: Name }> };

export function listAccesses(request: ParsedRequest): readonly Access[] {
  return (OPERATIONS[request.op] as Operation<ParsedRequest>).listAccesses(request);
}

export function listOperations(isSelected: (operation: Omit<Operation<never>, 'listAccesses'>) => boolean): string[] {
  return Object.entries(OPERATIONS).flatMap(([name, operation]) => (isSelected(operation) ? name : []));
}

export function isRead(request: ParsedRequest): request is KvQuery {
  return OPERATIONS[request.op].kind === 'read';
}

export function canBeQuery(name: OperationName): boolean {
  return OPERATIONS[name].kind === 'read' || OPERATIONS[name].kind === 'query';
}

function listKeyWrite({ key }: { readonly key: string }): readonly Access[] {
  return [{ mode: 'write', type: 'key', name: key }];
}

function listPrefixWrite({ prefix }: { readonly prefix: string }): readonly Access[] {
  return [{ mode: 'write', type: 'prefix', name: prefix }];
}

function listPrefixRead({ prefix }: { readonly prefix: string }): readonly Access[] {
  return [{ mode: 'read', type: 'prefix', name: prefix }];
}

function listLockWrites({ lock }: { readonly lock?: string | undefined }): readonly Access[] {
  return lock === undefined ? [WRITE_LEASES] : [{ mode: 'write', type: 'lock', name: lock }, WRITE_LEASES];
}

function listTransactionAccesses({ conditions, changes, ttlMs, lease }: TxnCommand): readonly Access[] {
  return [
    ...conditions.map(
      (each): Access =>
        'lock' in each
          ? { mode: 'read', type: 'lock', name: each.lock }
          : { mode: 'read', type: 'key', name: each.key },
    ),
    ...changes.flatMap((change) => ('key' in change ? listKeyWrite(change) : listPrefixWrite(change))),
    ...(ttlMs === undefined && lease === undefined ? [] : [WRITE_LEASES]),
  ];
}
