import { areBytesEqual, compareBytes, decodeUtf8, encodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { pluralize } from '../../../lib/text/counted.ts';
import { quoteValue } from '../../../lib/text/quoted-value.ts';
import { ProtoMessage } from '../../../logfmt/containers/protobuf.ts';
import type { ForeignMember, ForeignPayload, KeyChange } from '../foreign-entry.ts';
import { kubernetesText, kubernetesWords } from './kubernetes/kubernetes.ts';

/** The types of entries (raftpb.EntryType). */
export const ENTRY_NORMAL = 0;
export const ENTRY_CONF_CHANGE = 1;
const ENTRY_CONF_CHANGE_V2 = 2;

/** The type of a change of members (raftpb.ConfChangeType). */
export const REMOVE_MEMBER = 1n;

/** A request in words, and the keys that it changes. */
interface Operation {
  /** Values are long, and most readers only want the keys. */
  readonly words: () => string;
  readonly changes?: readonly KeyChange[];
  readonly member?: ForeignMember;
}

/** Interprets the data of an entry. Never fails: what is not understood has the kind `unknown`. */
export function payloadOf(type: number, data: Uint8Array): ForeignPayload {
  if (type === ENTRY_NORMAL && data.length === 0) return payload('noop', { words: () => '' });
  const message = ProtoMessage.decode(data);
  if (message !== undefined && type === ENTRY_CONF_CHANGE)
    return payload('configuration', memberChange(message));
  if (message !== undefined && type === ENTRY_CONF_CHANGE_V2) {
    const changes = message
      .getMessages(2)
      .map((change) => changeWords(change.getUint64(1), change.getUint64(2)));
    return payload('configuration', {
      words: () => (changes.length === 0 ? 'leave the joint configuration' : changes.join(', ')),
    });
  }
  const operation = message === undefined || type !== ENTRY_NORMAL ? undefined : requestIn(message);
  return operation === undefined
    ? payload('unknown', { words: () => pluralize(data.length, 'byte') })
    : payload('command', operation);
}

function payload(
  shownKind: ForeignPayload['shownKind'],
  { words, changes = [], member }: Operation,
): ForeignPayload {
  return {
    kind: 'foreign',
    shownKind,
    changes,
    ...(member === undefined ? {} : { member }),
    get words() {
      return words();
    },
  };
}

/** The number of a member, as etcd's own programs print it. */
export function memberId(id: bigint): string {
  return id.toString(16);
}

/** raftpb.ConfChange. Its context describes the member in JSON. */
function memberChange(change: ProtoMessage): Operation {
  const id = memberId(change.getUint64(3));
  const removed = change.getUint64(2) === REMOVE_MEMBER ? { isRemoved: true as const } : {};
  const member: ForeignMember = { id, ...memberIn(change.getString(4)), ...removed };
  const name = member.name === undefined ? '' : ` (${member.name})`;
  const place = member.peerUrls === undefined ? '' : ` at ${member.peerUrls.join(', ')}`;
  return { words: () => `${changeWords(change.getUint64(2), change.getUint64(3))}${name}${place}`, member };
}

function changeWords(type: bigint, id: bigint): string {
  const verb =
    ['add member', 'remove member', 'update member', 'add learner'][Number(type)] ?? 'change member';
  return `${verb} ${memberId(id)}`;
}

/** The name and the URLs in a description of a member, as far as it has them. */
export function memberIn(json: string): Omit<ForeignMember, 'id'> {
  try {
    const { name, peerURLs }: { name?: unknown; peerURLs?: unknown } = JSON.parse(json);
    return {
      ...(typeof name === 'string' && name !== '' ? { name } : {}),
      ...(Array.isArray(peerURLs) ? { peerUrls: peerURLs.map(String) } : {}),
    };
  } catch {
    // A removed member has no description.
    return {};
  }
}

/** `/0/members/ID/attributes` and `/0/members/ID/raftAttributes`. */
const MEMBER_PATH = /^\/0\/members\/([0-9a-f]+)\/(?:raftA|a)ttributes$/;

/**
 * A request of version 2 of the API (etcdserverpb.Request), which etcd 3.4 still uses for its own records: method = 2,
 * path = 3, value = 4.
 */
function oldRequest(request: ProtoMessage): Operation {
  const path = request.getString(3);
  const value = request.getString(4);
  const id = MEMBER_PATH.exec(path)?.[1];
  if (id !== undefined && value !== '')
    return { words: () => `describe member ${id}: ${value}`, member: { id, ...memberIn(value) } };
  return { words: () => `${request.getString(2)} ${path}${value === '' ? '' : ` = ${value}`}` };
}

/** The requests that change no key (etcdserverpb.InternalRaftRequest), by their field. */
const OTHERS: Readonly<Record<number, (request: ProtoMessage) => string>> = {
  3: (range) => readWords(range),
  7: (compaction) => `compact through revision ${compaction.getUint64(1)}`,
  8: (lease) => `grant lease ${memberId(lease.getUint64(2))} for ${lease.getUint64(1)} s`,
  9: (lease) => `revoke lease ${memberId(lease.getUint64(1))}`,
  10: alarmWords,
  11: (request) => `renew ${pluralize(request.getMessages(1).length, 'lease')}`,
  1000: () => 'enable authentication',
  1011: () => 'disable authentication',
  1012: (login) => `log in user ${quoted(login.getString(1))}`,
  1013: () => 'show the status of authentication',
  // Never their passwords.
  1100: (user) => `add user ${quoted(user.getString(1))}`,
  1101: (user) => `delete user ${quoted(user.getString(1))}`,
  1102: (user) => `show user ${quoted(user.getString(1))}`,
  1103: (user) => `change the password of user ${quoted(user.getString(1))}`,
  1104: (grant) => `grant role ${quoted(grant.getString(2))} to user ${quoted(grant.getString(1))}`,
  1105: (revoke) => `revoke role ${quoted(revoke.getString(2))} from user ${quoted(revoke.getString(1))}`,
  1106: () => 'list users',
  1107: () => 'list roles',
  1200: (role) => `add role ${quoted(role.getString(1))}`,
  1201: (role) => `delete role ${quoted(role.getString(1))}`,
  1202: (role) => `show role ${quoted(role.getString(1))}`,
  1203: (grant) =>
    `grant a permission on ${quoted(grant.getMessage(2)?.getString(2) ?? '')} to role ${quoted(grant.getString(1))}`,
  1204: (revoke) =>
    `revoke a permission on ${quoted(revoke.getString(2))} from role ${quoted(revoke.getString(1))}`,
  1300: (version) => `set the version of the cluster to ${version.getString(1)}`,
  1301: (member) =>
    `set the attributes of member ${memberId(member.getUint64(1))}: ${quoted(member.getMessage(2)?.getString(1) ?? '')}`,
  1302: (downgrade) =>
    downgrade.getUint64(1) === 1n ? `begin the downgrade to ${downgrade.getString(2)}` : 'end the downgrade',
};

function requestIn(message: ProtoMessage): Operation | undefined {
  if (/^[A-Z]+$/.test(message.getString(2)) && message.getString(3).startsWith('/'))
    return oldRequest(message);
  const put = message.getMessage(4);
  if (put !== undefined) return putIn(put);
  const remove = message.getMessage(5);
  if (remove !== undefined) return deleteIn(remove);
  const txn = message.getMessage(6);
  if (txn !== undefined) return transactionIn(txn);
  for (const field of message.fieldNumbers) {
    const words = OTHERS[field];
    const request = message.getMessage(field);
    if (words !== undefined && request !== undefined) return { words: () => words(request) };
  }
  return undefined;
}

function putIn(put: ProtoMessage): Operation {
  const key = put.getString(1);
  const value = put.getBytes(2);
  const lease = put.getUint64(3) === 0n ? '' : ` with lease ${memberId(put.getUint64(3))}`;
  return {
    words: () => `put ${quoted(key)} = ${valueWords(value)}${lease}`,
    changes: [
      {
        op: 'put',
        key,
        ...groupPart(key),
        get value() {
          return decodeUtf8(value);
        },
        get text() {
          return kubernetesText(value);
        },
      },
    ],
  };
}

/** Kubernetes has a part for each kind of resource. Those that users define are below their API group. */
const RESOURCE = /^\/registry\/(?:[^/]*\.[^/]*\/)?[^/]+\//;

export function groupIn(key: string): string | undefined {
  return RESOURCE.exec(key)?.[0];
}

function groupPart(key: string): Pick<KeyChange, 'group'> {
  const group = groupIn(key);
  return group === undefined ? {} : { group };
}

function deleteIn(remove: ProtoMessage): Operation {
  const key = remove.getString(1);
  const end = remove.getBytes(2);
  const isRange = end.length > 0;
  const isOpen = end.length === 1 && end[0] === 0;
  const covers = (other: string) => {
    const bytes = encodeUtf8(other);
    return compareBytes(bytes, remove.getBytes(1)) >= 0 && (isOpen || compareBytes(bytes, end) < 0);
  };
  return {
    words: () => `delete ${keysWords(remove)}`,
    changes: [
      isRange
        ? { op: 'delete-range', key, value: '', covers }
        : { op: 'delete', key, value: '', ...groupPart(key) },
    ],
  };
}

function readWords(range: ProtoMessage): string {
  return `get ${keysWords(range)}`;
}

/** A single key, or a range: from the key to before the end. */
function keysWords(range: ProtoMessage): string {
  const key = range.getBytes(1);
  const end = range.getBytes(2);
  const first = quoted(decodeUtf8(key));
  if (end.length === 0) return first;
  if (end.length === 1 && end[0] === 0) return `all keys from ${first} on`;
  const isPrefix =
    end.length === key.length &&
    end.at(-1) === (key.at(-1) ?? 0) + 1 &&
    areBytesEqual(end.subarray(0, -1), key.subarray(0, -1));
  return isPrefix
    ? `all keys that begin with ${first}`
    : `all keys from ${first} to before ${quoted(decodeUtf8(end))}`;
}

/** etcdserverpb.TxnRequest: compare = 1, success = 2, failure = 3. What it does comes first, then the conditions. */
function transactionIn(txn: ProtoMessage): Operation {
  const success = txn.getMessages(2).map(stepIn);
  const failure = txn.getMessages(3).map(stepIn);
  const words = () => {
    const [only, ...others] = success.flatMap(({ changes = [] }) => changes);
    const conditions = txn
      .getMessages(1)
      .map((compare) => conditionWords(compare, others.length === 0 ? only?.key : undefined));
    const when = conditions.length === 0 ? '' : `, if ${conditions.join(' and ')}`;
    // Most clients only read the key again.
    const otherwise = failure.some(({ changes = [] }) => changes.length > 0)
      ? `, else ${stepWords(failure)}`
      : '';
    return `${stepWords(success)}${when}${otherwise}`;
  };
  return { words, changes: [...success, ...failure].flatMap(({ changes = [] }) => changes) };
}

function stepWords(steps: readonly Operation[]): string {
  return steps.length === 0 ? 'nothing' : steps.map(({ words }) => words()).join('; ');
}

/** etcdserverpb.RequestOp. */
function stepIn(step: ProtoMessage): Operation {
  const range = step.getMessage(1);
  const put = step.getMessage(2);
  const remove = step.getMessage(3);
  const txn = step.getMessage(4);
  if (range !== undefined) return { words: () => readWords(range) };
  if (put !== undefined) return putIn(put);
  if (remove !== undefined) return deleteIn(remove);
  return txn === undefined ? { words: () => 'nothing' } : transactionIn(txn);
}

/** etcdserverpb.Compare: result = 1, target = 2, key = 3, then a value for each target. `only` is the only key that changes. */
function conditionWords(compare: ProtoMessage, only: string | undefined): string {
  const result = ['=', '>', '<', '!='][Number(compare.getUint64(1))] ?? '?';
  const target = Number(compare.getUint64(2));
  const key = compare.getString(3);
  const what = ['version', 'create revision', 'revision', 'value', 'lease'][target] ?? 'something';
  const value =
    target === 3 ? valueWords(compare.getBytes(7)) : String(compare.getUint64([4, 5, 6, 7, 8][target] ?? 0));
  const whose = key === only ? 'its' : 'the';
  // A key that does not exist has the revision 0.
  if (result === '=' && value === '0' && target <= 2)
    return `${key === only ? 'it' : quoted(key)} does not exist`;
  return `${whose} ${what}${key === only ? '' : ` of ${quoted(key)}`} ${result} ${value}`;
}

function alarmWords(alarm: ProtoMessage): string {
  const action = ['show', 'raise', 'clear'][Number(alarm.getUint64(1))] ?? 'change';
  const what = ['every', 'the NOSPACE', 'the CORRUPT'][Number(alarm.getUint64(3))] ?? 'an';
  return `${action} ${what} alarm of member ${memberId(alarm.getUint64(2))}`;
}

function quoted(text: string): string {
  return JSON.stringify(text);
}

/** Kubernetes stores objects that are not text. */
function valueWords(value: Uint8Array): string {
  const text = tryDecodeUtf8(value);
  if (text !== undefined) return quoteValue(text);
  return kubernetesWords(value) ?? pluralize(value.length, 'byte');
}
