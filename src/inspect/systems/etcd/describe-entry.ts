// Describes etcd log entries on one line and lists the keys that they change. Numbers passed to `getMessage`,
// `getString` and the like are protobuf field numbers.

import { areBytesEqual, compareBytes, decodeUtf8, encodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { pluralize } from '../../../lib/text/pluralize.ts';
import { quoteValue } from '../../../lib/text/quote.ts';
import { ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import type { ForeignMember, ForeignPayload, RequestedChange } from '../foreign-entry.ts';
import { formatKubernetesValue, summarizeKubernetesValue } from './kubernetes/describe-object.ts';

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
}

/** Decodes the data of an etcd entry. Never throws: unrecognized data gets the kind `unknown`. */
export function decodeEtcdPayload(type: number, data: Uint8Array): ForeignPayload {
  if (type === ENTRY_NORMAL && data.length === 0) return createPayload('noop', { describe: () => '' });
  const message = ProtoMessage.decode(data);
  if (message !== undefined && type === ENTRY_CONF_CHANGE)
    return createPayload('configuration', summarizeConfChange(message));
  if (message !== undefined && type === ENTRY_CONF_CHANGE_V2) {
    const changes = message
      .getMessages(2)
      .map((change) => describeMemberChange(change.getUint64(1), change.getUint64(2)));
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
  { describe, changes = [], member }: RequestSummary,
): ForeignPayload {
  return {
    kind: 'foreign',
    shownKind,
    changes,
    member,
    get description() {
      return describe();
    },
  };
}

/** Formats a member, cluster or lease ID in hex, as etcd's own tools do. */
export function formatEtcdId(id: bigint): string {
  return id.toString(16);
}

/** Summarizes a raftpb.ConfChange (type = 2, node_id = 3, context = 4). The context describes the member in JSON. */
function summarizeConfChange(change: ProtoMessage): RequestSummary {
  const id = formatEtcdId(change.getUint64(3));
  const removalField = change.getUint64(2) === CONF_CHANGE_REMOVE_MEMBER ? { isRemoved: true as const } : {};
  const member: ForeignMember = { id, ...parseMemberAttributes(change.getString(4)), ...removalField };
  const nameSuffix = member.name === undefined ? '' : ` (${member.name})`;
  const addressSuffix = member.peerUrls === undefined ? '' : ` at ${member.peerUrls.join(', ')}`;
  return {
    describe: () => `${describeMemberChange(change.getUint64(2), change.getUint64(3))}${nameSuffix}${addressSuffix}`,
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

/** etcdserverpb.Request (method = 2, path = 3, value = 4): the v2 API, which etcd 3.4 uses for its own records. */
function summarizeV2Request(request: ProtoMessage): RequestSummary {
  const path = request.getString(3);
  const value = request.getString(4);
  const id = MEMBER_PATH_PATTERN.exec(path)?.[1];
  if (id !== undefined && value !== '')
    return { describe: () => `describe member ${id}: ${value}`, member: { id, ...parseMemberAttributes(value) } };
  return { describe: () => `${request.getString(2)} ${path}${value === '' ? '' : ` = ${value}`}` };
}

/** Keyed by field number in etcdserverpb.InternalRaftRequest. Excludes requests that change keys or members. */
const DESCRIBERS_BY_FIELD: Readonly<Record<number, (request: ProtoMessage) => string>> = {
  3: describeRead,
  7: (compaction) => `compact through revision ${compaction.getUint64(1)}`,
  8: (lease) => `grant lease ${formatEtcdId(lease.getUint64(2))} for ${lease.getUint64(1)} s`,
  9: (lease) => `revoke lease ${formatEtcdId(lease.getUint64(1))}`,
  10: describeAlarm,
  11: (request) => `checkpoint the remaining TTL of ${pluralize(request.getMessages(1).length, 'lease')}`,
  1000: () => 'enable authentication',
  1011: () => 'disable authentication',
  1012: (login) => `log in user ${quote(login.getString(1))}`,
  1013: () => 'show the status of authentication',
  // Never show the passwords in user requests.
  1100: (user) => `add user ${quote(user.getString(1))}`,
  1101: (user) => `delete user ${quote(user.getString(1))}`,
  1102: (user) => `show user ${quote(user.getString(1))}`,
  1103: (user) => `change the password of user ${quote(user.getString(1))}`,
  1104: (grant) => `grant role ${quote(grant.getString(2))} to user ${quote(grant.getString(1))}`,
  1105: (revoke) => `revoke role ${quote(revoke.getString(2))} from user ${quote(revoke.getString(1))}`,
  1106: () => 'list users',
  1107: () => 'list roles',
  1200: (role) => `add role ${quote(role.getString(1))}`,
  1201: (role) => `delete role ${quote(role.getString(1))}`,
  1202: (role) => `show role ${quote(role.getString(1))}`,
  1203: (grant) =>
    `grant a permission on ${quote(grant.getMessage(2)?.getString(2) ?? '')} to role ${quote(grant.getString(1))}`,
  1204: (revoke) => `revoke a permission on ${quote(revoke.getString(2))} from role ${quote(revoke.getString(1))}`,
  1300: (version) => `set the version of the cluster to ${version.getString(1)}`,
  1302: (downgrade) =>
    downgrade.getUint64(1) === 1n ? `begin the downgrade to ${downgrade.getString(2)}` : 'end the downgrade',
};

/** The other requests: v2, put, delete, transaction, member attributes, and the downgrade test of etcd 3.6. */
const OTHER_REQUEST_FIELDS = [2, 4, 5, 6, 1301, 9900];

/** Whether any of etcd 3.4 to 3.7 can apply this type of etcdserverpb.InternalRaftRequest. */
export function hasKnownRequestType(request: ProtoMessage): boolean {
  return request.fieldNumbers.some((field) => field in DESCRIBERS_BY_FIELD || OTHER_REQUEST_FIELDS.includes(field));
}

function summarizeRequest(message: ProtoMessage): RequestSummary | undefined {
  // A v2 request has an HTTP method in field 2 and a path in field 3.
  if (/^[A-Z]+$/.test(message.getString(2)) && message.getString(3).startsWith('/')) return summarizeV2Request(message);
  // etcdserverpb.InternalRaftRequest: put = 4, delete_range = 5, txn = 6.
  const put = message.getMessage(4);
  if (put !== undefined) return summarizePut(put);
  const deleteRange = message.getMessage(5);
  if (deleteRange !== undefined) return summarizeDelete(deleteRange);
  const txn = message.getMessage(6);
  if (txn !== undefined) return summarizeTransaction(txn);
  const attributes = message.getMessage(1301);
  if (attributes !== undefined) return summarizeMemberAttributes(attributes);
  for (const field of message.fieldNumbers) {
    const describeRequest = DESCRIBERS_BY_FIELD[field];
    const request = message.getMessage(field);
    if (describeRequest !== undefined && request !== undefined) return { describe: () => describeRequest(request) };
  }
  return undefined;
}

/** Since etcd 3.6, a member publishes its name with this request (member_ID = 1, member_attributes = 2). */
function summarizeMemberAttributes(request: ProtoMessage): RequestSummary {
  const id = formatEtcdId(request.getUint64(1));
  const name = request.getMessage(2)?.getString(1) ?? '';
  return { describe: () => `set the attributes of member ${id}: ${quote(name)}`, member: name ? { id, name } : { id } };
}

function summarizePut(put: ProtoMessage): RequestSummary {
  const key = put.getString(1);
  const value = put.getBytes(2);
  const leaseSuffix = put.getUint64(3) === 0n ? '' : ` with lease ${formatEtcdId(put.getUint64(3))}`;
  return {
    describe: () => `put ${quote(key)} = ${formatValue(value)}${leaseSuffix}`,
    changes: [
      {
        op: 'put',
        key,
        group: findResourcePrefix(key),
        get value() {
          return decodeUtf8(value);
        },
        get text() {
          return formatKubernetesValue(value);
        },
      },
    ],
  };
}

/** Matches a resource prefix of Kubernetes or OpenShift, such as `/registry/pods/`. Custom resources have an API group. */
const RESOURCE_PREFIX_PATTERN = /^\/(?:registry|kubernetes\.io|openshift\.io)\/(?:[^/]*\.[^/]*\/)?[^/]+\//;

export function findResourcePrefix(key: string): string | undefined {
  return RESOURCE_PREFIX_PATTERN.exec(key)?.[0];
}

function summarizeDelete(deleteRange: ProtoMessage): RequestSummary {
  const key = deleteRange.getString(1);
  const rangeEnd = deleteRange.getBytes(2);
  const isRange = rangeEnd.length > 0;
  // In etcd, a range end of one zero byte means "to the last key".
  const isUnbounded = rangeEnd.length === 1 && rangeEnd[0] === 0;
  const isInRange = (candidateKey: string) => {
    const bytes = encodeUtf8(candidateKey);
    return compareBytes(bytes, deleteRange.getBytes(1)) >= 0 && (isUnbounded || compareBytes(bytes, rangeEnd) < 0);
  };
  return {
    describe: () => `delete ${describeKeyRange(deleteRange.getBytes(1), rangeEnd)}`,
    changes: [
      isRange
        ? { op: 'delete-range', key, value: '', isInDeletedRange: isInRange }
        : { op: 'delete', key, value: '', group: findResourcePrefix(key) },
    ],
  };
}

function describeRead(range: ProtoMessage): string {
  return `get ${describeKeyRange(range.getBytes(1), range.getBytes(2))}`;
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

/** Summarizes an etcdserverpb.TxnRequest (compare = 1, success = 2, failure = 3). */
function summarizeTransaction(txn: ProtoMessage): RequestSummary {
  const successOps = txn.getMessages(2).map(summarizeRequestOp);
  const failureOps = txn.getMessages(3).map(summarizeRequestOp);
  const describe = () => {
    const [firstChange, ...otherChanges] = successOps.flatMap(({ changes = [] }) => changes);
    const conditions = txn
      .getMessages(1)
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
  const range = requestOp.getMessage(1);
  const put = requestOp.getMessage(2);
  const deleteRange = requestOp.getMessage(3);
  const txn = requestOp.getMessage(4);
  if (range !== undefined) return { describe: () => describeRead(range) };
  if (put !== undefined) return summarizePut(put);
  if (deleteRange !== undefined) return summarizeDelete(deleteRange);
  return txn === undefined ? { describe: () => 'nothing' } : summarizeTransaction(txn);
}

/**
 * Describes an etcdserverpb.Compare (result = 1, target = 2, key = 3, range_end = 64; the operand of target N is in field N + 4).
 * `onlyChangedKey` is set if the transaction changes a single key. The description calls that key "it".
 */
function describeCondition(compare: ProtoMessage, onlyChangedKey: string | undefined): string {
  const operator = ['=', '>', '<', '!='][Number(compare.getUint64(1))] ?? '?';
  const target = Number(compare.getUint64(2));
  const isRange = compare.getBytes(64).length > 0;
  const isChangedKey = !isRange && compare.getString(3) === onlyChangedKey;
  const keys = describeKeyRange(compare.getBytes(3), compare.getBytes(64));
  const targetName = ['version', 'create revision', 'revision', 'value', 'lease'][target] ?? 'something';
  const operandText =
    target === 3 ? formatValue(compare.getBytes(7)) : String(compare.getUint64([4, 5, 6, 7, 8][target] ?? 0));
  // A key that does not exist has revision and version 0.
  if (operator === '=' && operandText === '0' && target <= 2)
    return isRange ? `${keys} are absent` : `${isChangedKey ? 'it' : keys} does not exist`;
  return `${isChangedKey ? `its ${targetName}` : `the ${targetName} of ${keys}`} ${operator} ${operandText}`;
}

function describeAlarm(alarm: ProtoMessage): string {
  const action = ['show', 'raise', 'clear'][Number(alarm.getUint64(1))] ?? 'change';
  const alarmName = ['every', 'the NOSPACE', 'the CORRUPT'][Number(alarm.getUint64(3))] ?? 'an';
  return `${action} ${alarmName} alarm of member ${formatEtcdId(alarm.getUint64(2))}`;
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
