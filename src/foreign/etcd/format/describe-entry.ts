// Describes etcd log entries on one line and lists the keys that they change.

import type { ForeignMember, ForeignPayload, RequestedChange } from '../../../inspect/model/foreign-entry.ts';
import { UNDECODABLE_MARK } from '../../../inspect/model/key-state.ts';
import { areBytesEqual, compareBytes, decodeUtf8, encodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { quoteValue } from '../../../lib/text/quote.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { isUndecodable } from '../../kubernetes/decodability.ts';
import { summarizeKubernetesValue } from '../../kubernetes/describe-object.ts';
import { findResourcePrefix } from '../../kubernetes/key-roots.ts';
import {
  AlarmRequest,
  AuthPermission,
  AuthRequest,
  ClusterVersionRequest,
  CompactionRequest,
  ConfChange,
  ConfChangeSingle,
  ConfChangeV2,
  DeleteRangeRequest,
  DowngradeRequest,
  GrantPermissionRequest,
  LeaseCheckpointRequest,
  LeaseGrantRequest,
  LeaseRevokeRequest,
  MemberAttributes,
  MemberAttributesRequest,
  PutRequest,
  RaftRequest,
  RangeRequest,
  RequestOp,
  RevokePermissionRequest,
  TxnCompare,
  TxnRequest,
  UserRoleRequest,
  V2Request,
} from './messages.ts';
import { COMPARE_VALUE_FIELDS } from './request.ts';

/** The types of entries (raftpb.EntryType). */
export const ENTRY_NORMAL = 0;
export const ENTRY_CONF_CHANGE = 1;
const ENTRY_CONF_CHANGE_V2 = 2;

/** The raftpb.ConfChangeType that removes a member. */
export const CONF_CHANGE_REMOVE_MEMBER = 1n;

/** The description of a request, and the keys or the member that it changes. */
interface RequestSummary {
  /** Builds the description on demand, because values are long and most callers need only the keys. */
  readonly describe: () => string;
  readonly changes?: readonly RequestedChange[];
  readonly member?: ForeignMember;
  readonly endsLease?: boolean;
}

/** Decodes the data of an etcd entry. Never throws: unrecognized data gets the kind `unknown`. */
export function decodeEtcdPayload(type: number, data: Uint8Array): ForeignPayload {
  if (type === ENTRY_NORMAL && data.length === 0) return createPayload('noop', { describe: () => '' });
  const message = ProtoMessage.decode(data);
  if (message !== undefined && type === ENTRY_CONF_CHANGE)
    return createPayload('configuration', summarizeConfChange(message));
  if (message !== undefined && type === ENTRY_CONF_CHANGE_V2) {
    const changes = message
      .getMessages(ConfChangeV2.changes)
      .map((change) =>
        describeMemberChange(change.getUint64(ConfChangeSingle.type), change.getUint64(ConfChangeSingle.nodeId)),
      );
    return createPayload('configuration', {
      describe: () => (changes.length === 0 ? 'leave the joint configuration' : changes.join(', ')),
    });
  }
  const requestSummary = message === undefined || type !== ENTRY_NORMAL ? undefined : summarizeRequest(message);
  return requestSummary === undefined
    ? createPayload('unknown', { describe: () => pluralize(data.length, 'byte') })
    : createPayload('command', requestSummary);
}

function createPayload(
  shownKind: ForeignPayload['shownKind'],
  { describe, changes = [], member, endsLease }: RequestSummary,
): ForeignPayload {
  return {
    kind: 'foreign',
    shownKind,
    changes,
    member,
    endsLease,
    get description() {
      return describe();
    },
  };
}

/** Formats a member, cluster or lease ID in hex, as etcd's own tools do. */
export function formatEtcdId(id: bigint): string {
  return id.toString(16);
}

/** Summarizes a raftpb.ConfChange. The context describes the member in JSON. */
function summarizeConfChange(change: ProtoMessage): RequestSummary {
  const id = formatEtcdId(change.getUint64(ConfChange.nodeId));
  const removalField =
    change.getUint64(ConfChange.type) === CONF_CHANGE_REMOVE_MEMBER ? { isRemoved: true as const } : {};
  const member: ForeignMember = { id, ...parseMemberAttributes(change.getString(ConfChange.context)), ...removalField };
  const nameSuffix = member.name === undefined ? '' : ` (${member.name})`;
  const addressSuffix = member.peerUrls === undefined ? '' : ` at ${member.peerUrls.join(', ')}`;
  return {
    describe: () =>
      `${describeMemberChange(change.getUint64(ConfChange.type), change.getUint64(ConfChange.nodeId))}${nameSuffix}${addressSuffix}`,
    member,
  };
}

function describeMemberChange(type: bigint, id: bigint): string {
  const verb = ['add member', 'remove member', 'update member', 'add learner'][Number(type)] ?? 'change member';
  return `${verb} ${formatEtcdId(id)}`;
}

/** Parses a member's name and peer URLs from JSON. Omits whatever is missing. */
export function parseMemberAttributes(json: string): Omit<ForeignMember, 'id'> {
  try {
    const { name, peerURLs, clientURLs }: Record<string, unknown> = JSON.parse(json);
    return {
      ...(typeof name === 'string' && name !== '' ? { name } : {}),
      ...(Array.isArray(peerURLs) ? { peerUrls: peerURLs.map(String) } : {}),
      ...(Array.isArray(clientURLs) ? { clientUrls: clientURLs.map(String) } : {}),
    };
  } catch {
    // The removal of a member carries no JSON.
    return {};
  }
}

/** Matches `/0/members/ID/attributes` and `/0/members/ID/raftAttributes`. */
const MEMBER_PATH_PATTERN = /^\/0\/members\/([0-9a-f]+)\/(?:raftA|a)ttributes$/;

export function isV2Request(message: ProtoMessage): boolean {
  return /^[A-Z]+$/.test(message.getString(V2Request.method)) && message.getString(V2Request.path).startsWith('/');
}

/** etcdserverpb.Request: the v2 API, which etcd 3.4 uses for its own records. */
function summarizeV2Request(request: ProtoMessage): RequestSummary {
  const path = request.getString(V2Request.path);
  const value = request.getString(V2Request.value);
  const id = MEMBER_PATH_PATTERN.exec(path)?.[1];
  if (id !== undefined && value !== '')
    return { describe: () => `describe member ${id}: ${value}`, member: { id, ...parseMemberAttributes(value) } };
  return { describe: () => `${request.getString(V2Request.method)} ${path}${value === '' ? '' : ` = ${value}`}` };
}

/** Excludes requests that change keys or members. */
const DESCRIBERS_BY_FIELD: Readonly<Record<number, (request: ProtoMessage) => string>> = {
  [RaftRequest.range]: describeRead,
  [RaftRequest.compaction]: (compaction) =>
    `compact through revision ${compaction.getUint64(CompactionRequest.revision)}`,
  [RaftRequest.leaseGrant]: (lease) =>
    `grant lease ${formatEtcdId(lease.getUint64(LeaseGrantRequest.id))} for ${lease.getUint64(LeaseGrantRequest.ttl)} s`,
  [RaftRequest.leaseRevoke]: (lease) => `revoke lease ${formatEtcdId(lease.getUint64(LeaseRevokeRequest.id))}`,
  [RaftRequest.alarm]: describeAlarm,
  [RaftRequest.leaseCheckpoint]: (request) =>
    `checkpoint the remaining TTL of ${pluralize(request.getMessages(LeaseCheckpointRequest.checkpoints).length, 'lease')}`,
  [RaftRequest.authEnable]: () => 'enable authentication',
  [RaftRequest.authDisable]: () => 'disable authentication',
  [RaftRequest.authenticate]: (login) => `log in user ${quote(login.getString(AuthRequest.name))}`,
  [RaftRequest.authStatus]: () => 'show the status of authentication',
  // Never show the passwords in user requests.
  [RaftRequest.userAdd]: (user) => `add user ${quote(user.getString(AuthRequest.name))}`,
  [RaftRequest.userDelete]: (user) => `delete user ${quote(user.getString(AuthRequest.name))}`,
  [RaftRequest.userGet]: (user) => `show user ${quote(user.getString(AuthRequest.name))}`,
  [RaftRequest.userChangePassword]: (user) => `change the password of user ${quote(user.getString(AuthRequest.name))}`,
  [RaftRequest.userGrantRole]: (grant) =>
    `grant role ${quote(grant.getString(UserRoleRequest.role))} to user ${quote(grant.getString(UserRoleRequest.user))}`,
  [RaftRequest.userRevokeRole]: (revoke) =>
    `revoke role ${quote(revoke.getString(UserRoleRequest.role))} from user ${quote(revoke.getString(UserRoleRequest.user))}`,
  [RaftRequest.userList]: () => 'list users',
  [RaftRequest.roleList]: () => 'list roles',
  [RaftRequest.roleAdd]: (role) => `add role ${quote(role.getString(AuthRequest.name))}`,
  [RaftRequest.roleDelete]: (role) => `delete role ${quote(role.getString(AuthRequest.name))}`,
  [RaftRequest.roleGet]: (role) => `show role ${quote(role.getString(AuthRequest.name))}`,
  [RaftRequest.roleGrantPermission]: (grant) =>
    `grant a permission on ${quote(grant.getMessage(GrantPermissionRequest.permission)?.getString(AuthPermission.key) ?? '')} to role ${quote(grant.getString(GrantPermissionRequest.role))}`,
  [RaftRequest.roleRevokePermission]: (revoke) =>
    `revoke a permission on ${quote(revoke.getString(RevokePermissionRequest.key))} from role ${quote(revoke.getString(RevokePermissionRequest.role))}`,
  [RaftRequest.clusterVersionSet]: (version) =>
    `set the version of the cluster to ${version.getString(ClusterVersionRequest.version)}`,
  [RaftRequest.downgradeInfoSet]: (downgrade) =>
    downgrade.getUint64(DowngradeRequest.enabled) === 1n
      ? `begin the downgrade to ${downgrade.getString(DowngradeRequest.version)}`
      : 'end the downgrade',
};

const REQUEST_FIELDS: ReadonlySet<number> = new Set(
  Object.values(RaftRequest).filter((field) => field !== RaftRequest.id && field !== RaftRequest.header),
);

/** Whether any of etcd 3.4 to 3.7 can apply this type of etcdserverpb.InternalRaftRequest. */
export function hasKnownRequestType(request: ProtoMessage): boolean {
  return request.fieldNumbers.some((field) => REQUEST_FIELDS.has(field));
}

function summarizeRequest(message: ProtoMessage): RequestSummary | undefined {
  if (isV2Request(message)) return summarizeV2Request(message);
  const put = message.getMessage(RaftRequest.put);
  if (put !== undefined) return summarizePut(put);
  const deleteRange = message.getMessage(RaftRequest.deleteRange);
  if (deleteRange !== undefined) return summarizeDelete(deleteRange);
  const txn = message.getMessage(RaftRequest.txn);
  if (txn !== undefined) return summarizeTransaction(txn);
  const attributes = message.getMessage(RaftRequest.memberAttributesSet);
  if (attributes !== undefined) return summarizeMemberAttributes(attributes);
  for (const field of message.fieldNumbers) {
    const describeRequest = DESCRIBERS_BY_FIELD[field];
    const request = message.getMessage(field);
    if (describeRequest !== undefined && request !== undefined)
      return { describe: () => describeRequest(request), endsLease: field === RaftRequest.leaseRevoke };
  }
  return undefined;
}

/** Since etcd 3.6, a member publishes its name with this request. */
function summarizeMemberAttributes(request: ProtoMessage): RequestSummary {
  const id = formatEtcdId(request.getUint64(MemberAttributesRequest.memberId));
  const name = request.getMessage(MemberAttributesRequest.attributes)?.getString(MemberAttributes.name) ?? '';
  return { describe: () => `set the attributes of member ${id}: ${quote(name)}`, member: name ? { id, name } : { id } };
}

function summarizePut(put: ProtoMessage): RequestSummary {
  const key = put.getString(PutRequest.key);
  const value = put.getBytes(PutRequest.value);
  const leaseSuffix =
    put.getUint64(PutRequest.lease) === 0n ? '' : ` with lease ${formatEtcdId(put.getUint64(PutRequest.lease))}`;
  return {
    describe: () =>
      `put ${quote(key)} = ${isUndecodable(value, key) ? UNDECODABLE_MARK : formatValue(value)}${leaseSuffix}`,
    changes: [
      {
        op: 'put',
        key,
        group: findResourcePrefix(key),
        get value() {
          return decodeUtf8(value);
        },
        bytes: value,
      },
    ],
  };
}

function summarizeDelete(deleteRange: ProtoMessage): RequestSummary {
  const key = deleteRange.getString(DeleteRangeRequest.key);
  const rangeEnd = deleteRange.getBytes(DeleteRangeRequest.rangeEnd);
  const isRange = rangeEnd.length > 0;
  // In etcd, a range end of one zero byte means "to the last key".
  const isUnbounded = rangeEnd.length === 1 && rangeEnd[0] === 0;
  const isInRange = (candidateKey: string) => {
    const bytes = encodeUtf8(candidateKey);
    return (
      compareBytes(bytes, deleteRange.getBytes(DeleteRangeRequest.key)) >= 0 &&
      (isUnbounded || compareBytes(bytes, rangeEnd) < 0)
    );
  };
  return {
    describe: () => `delete ${describeKeyRange(deleteRange.getBytes(DeleteRangeRequest.key), rangeEnd)}`,
    changes: [
      isRange
        ? { op: 'delete-range', key, value: '', isInDeletedRange: isInRange }
        : { op: 'delete', key, value: '', group: findResourcePrefix(key) },
    ],
  };
}

function describeRead(range: ProtoMessage): string {
  return `get ${describeKeyRange(range.getBytes(RangeRequest.key), range.getBytes(RangeRequest.rangeEnd))}`;
}

/** Describes a single key, a prefix, or a range with an exclusive end. */
function describeKeyRange(key: Uint8Array, rangeEnd: Uint8Array): string {
  const quotedKey = quote(decodeUtf8(key));
  if (rangeEnd.length === 0) return quotedKey;
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return `all keys from ${quotedKey} on`;
  const isPrefix =
    rangeEnd.length === key.length &&
    rangeEnd.at(-1) === (key.at(-1) ?? 0) + 1 &&
    areBytesEqual(rangeEnd.subarray(0, -1), key.subarray(0, -1));
  return isPrefix
    ? `all keys that begin with ${quotedKey}`
    : `all keys from ${quotedKey} to ${quote(decodeUtf8(rangeEnd))} (exclusive)`;
}

function summarizeTransaction(txn: ProtoMessage): RequestSummary {
  const successOps = txn.getMessages(TxnRequest.success).map(summarizeRequestOp);
  const failureOps = txn.getMessages(TxnRequest.failure).map(summarizeRequestOp);
  const describe = () => {
    const [firstChange, ...otherChanges] = successOps.flatMap(({ changes = [] }) => changes);
    const conditions = txn
      .getMessages(TxnRequest.compare)
      .map((compare) => describeCondition(compare, otherChanges.length === 0 ? firstChange?.key : undefined));
    const ifClause = conditions.length === 0 ? '' : `, if ${conditions.join(' and ')}`;
    // Show the failure branch only if it writes. Most clients just read the key again there.
    const elseClause = failureOps.some(({ changes = [] }) => changes.length > 0)
      ? `, else ${describeOperations(failureOps)}`
      : '';
    return `${describeOperations(successOps)}${ifClause}${elseClause}`;
  };
  return { describe, changes: [...successOps, ...failureOps].flatMap(({ changes = [] }) => changes) };
}

function describeOperations(operations: readonly RequestSummary[]): string {
  return operations.length === 0 ? 'nothing' : operations.map(({ describe }) => describe()).join('; ');
}

/** Summarizes one operation of a transaction (etcdserverpb.RequestOp). */
function summarizeRequestOp(requestOp: ProtoMessage): RequestSummary {
  const range = requestOp.getMessage(RequestOp.range);
  const put = requestOp.getMessage(RequestOp.put);
  const deleteRange = requestOp.getMessage(RequestOp.deleteRange);
  const txn = requestOp.getMessage(RequestOp.txn);
  if (range !== undefined) return { describe: () => describeRead(range) };
  if (put !== undefined) return summarizePut(put);
  if (deleteRange !== undefined) return summarizeDelete(deleteRange);
  return txn === undefined ? { describe: () => 'nothing' } : summarizeTransaction(txn);
}

/** `onlyChangedKey` is set if the transaction changes a single key. The description calls that key "it". */
function describeCondition(compare: ProtoMessage, onlyChangedKey: string | undefined): string {
  const operator = ['=', '>', '<', '!='][Number(compare.getUint64(TxnCompare.result))] ?? '?';
  const target = Number(compare.getUint64(TxnCompare.target));
  const isRange = compare.getBytes(TxnCompare.rangeEnd).length > 0;
  const isChangedKey = !isRange && compare.getString(TxnCompare.key) === onlyChangedKey;
  const keys = describeKeyRange(compare.getBytes(TxnCompare.key), compare.getBytes(TxnCompare.rangeEnd));
  const targetName = ['version', 'create revision', 'revision', 'value', 'lease'][target] ?? 'something';
  const operandText =
    target === 3
      ? formatValue(compare.getBytes(TxnCompare.value))
      : String(compare.getUint64(COMPARE_VALUE_FIELDS[target] ?? 0));
  // A key that does not exist has revision and version 0.
  if (operator === '=' && operandText === '0' && target <= 2)
    return isRange ? `${keys} are absent` : `${isChangedKey ? 'it' : keys} does not exist`;
  return `${isChangedKey ? `its ${targetName}` : `the ${targetName} of ${keys}`} ${operator} ${operandText}`;
}

function describeAlarm(alarm: ProtoMessage): string {
  const action = ['show', 'raise', 'clear'][Number(alarm.getUint64(AlarmRequest.action))] ?? 'change';
  const alarmName = ['every', 'the NOSPACE', 'the CORRUPT'][Number(alarm.getUint64(AlarmRequest.alarm))] ?? 'an';
  return `${action} ${alarmName} alarm of member ${formatEtcdId(alarm.getUint64(AlarmRequest.memberId))}`;
}

function quote(text: string): string {
  return JSON.stringify(text);
}

/** Formats text in quotes, a binary Kubernetes object as its summary, and any other value as its length. */
function formatValue(value: Uint8Array): string {
  const text = tryDecodeUtf8(value);
  if (text !== undefined) return quoteValue(text);
  return summarizeKubernetesValue(value) ?? pluralize(value.length, 'byte');
}
