// Decodes the v3 requests in etcd log entries (etcdserverpb.InternalRaftRequest) into typed operations.

import { type BinaryKey, toBinaryKey } from '../../../inspect/model/binary-key.ts';
import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { FieldReader, ProtoMessage } from '../../containers/protobuf.ts';
import {
  AlarmRequest,
  DeleteRangeRequest,
  Header,
  PutRequest,
  RaftRequest,
  RangeRequest,
  RequestOp,
  TxnCompare,
  TxnRequest,
  V2Request,
} from './messages.ts';

/** The keys from `key` to `end` (exclusive). See `EMPTY_KEY` and `OPEN_END` for the special values of `end`. */
export interface KeyRange {
  readonly key: BinaryKey;
  readonly end: BinaryKey;
}

export interface Put {
  readonly type: 'put';
  readonly key: BinaryKey;
  readonly value: Uint8Array;
  /** The ID of the lease to attach; 0n for none. */
  readonly lease: bigint;
  /** etcd's `prev_kv`: the response contains the previous value. */
  readonly returnsPreviousValue: boolean;
  /** etcd's `ignore_value`: the key keeps its current value. Likewise, `keepsLease` is `ignore_lease`. */
  readonly keepsValue: boolean;
  readonly keepsLease: boolean;
}

export interface DeleteRange extends KeyRange {
  readonly type: 'delete';
  readonly returnsPreviousValue: boolean;
}

export interface Range extends KeyRange {
  readonly type: 'range';
  /** The revision to read at; 0n for the latest. */
  readonly revision: bigint;
}

/** A condition of a transaction: compares the `target` property of each key in the range with `value`. */
export type Compare = KeyRange & { readonly operator: (typeof COMPARE_OPERATORS)[number] } & (
    | { readonly target: 'version' | 'createRevision' | 'modRevision' | 'lease'; readonly value: bigint }
    | { readonly target: 'value'; readonly value: Uint8Array }
  );

export interface Transaction {
  readonly type: 'transaction';
  readonly compare: readonly Compare[];
  readonly success: readonly Operation[];
  readonly failure: readonly Operation[];
}

export type Operation = Put | DeleteRange | Range | Transaction;

/** A request that is not a key operation. `field` is its field number in etcdserverpb.InternalRaftRequest. */
export interface OtherRequest {
  readonly type: 'other';
  readonly field: number;
  readonly data: Uint8Array;
}

/** The ID and the sender of a request, as recorded by the member that received it (etcdserverpb.RequestHeader). */
export interface RequestHeader {
  readonly id: bigint;
  /** The user name; empty if the client did not authenticate. */
  readonly user: string;
  /** The auth revision at which the client was authenticated; 0 if it did not authenticate. */
  readonly authRevision: number;
}

/** A command in the log (etcdserverpb.InternalRaftRequest). */
export interface EtcdRequest {
  readonly header: RequestHeader;
  readonly operation: Operation | OtherRequest;
}

const NO_HEADER: RequestHeader = { id: 0n, user: '', authRevision: 0 };

/** The requests that switch authentication on or off, or change a user or a role. */
const AUTH_CHANGE_FIELDS: readonly number[] = [
  RaftRequest.authEnable,
  RaftRequest.authDisable,
  RaftRequest.userAdd,
  RaftRequest.userDelete,
  RaftRequest.userChangePassword,
  RaftRequest.userGrantRole,
  RaftRequest.userRevokeRole,
  RaftRequest.roleAdd,
  RaftRequest.roleDelete,
  RaftRequest.roleGrantPermission,
  RaftRequest.roleRevokePermission,
];

export function decodeEtcdRequest(bytes: Uint8Array): EtcdRequest | undefined {
  const reader = new FieldReader(bytes);
  let header = NO_HEADER;
  let operation: EtcdRequest['operation'] | undefined;
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === RaftRequest.header) header = decodeHeader(reader.readBytes());
    // An integer in a field other than the ID means that this is a membership change (raftpb.ConfChange), not a request.
    else if (reader.isVarint && field !== RaftRequest.id) return undefined;
    else if (field === RaftRequest.id || field === RaftRequest.v2) reader.skip();
    else operation = decodeOperation(field, reader.readBytes());
  }
  return reader.isValid && operation !== undefined ? { header, operation } : undefined;
}

export function changesUsers({ field }: OtherRequest): boolean {
  return AUTH_CHANGE_FIELDS.includes(field);
}

export function changesAlarms({ field, data }: OtherRequest): boolean {
  // Action 0 only lists the alarms.
  return field === RaftRequest.alarm && Boolean(ProtoMessage.decode(data)?.getUint64(AlarmRequest.action));
}

/** Lists an operation and, for a transaction, all that it contains, in both branches. */
export function listSteps(operation: EtcdRequest['operation']): readonly EtcdRequest['operation'][] {
  if (operation.type !== 'transaction') return [operation];
  return [operation, ...[...operation.success, ...operation.failure].flatMap(listSteps)];
}

/** Returns the ID of a membership change or a v2 API request, or 0n. Members send a v2 request at startup. */
export function decodeNonV3RequestId(bytes: Uint8Array): bigint {
  const reader = new FieldReader(bytes);
  return reader.readFieldNumber() === V2Request.id && reader.isVarint ? reader.readUint64() : 0n;
}

function decodeOperation(field: number, data: Uint8Array): Operation | OtherRequest | undefined {
  switch (field) {
    case RaftRequest.range:
      return decodeRange(data);
    case RaftRequest.put:
      return decodePut(data);
    case RaftRequest.deleteRange:
      return decodeDeleteRange(data);
    case RaftRequest.txn:
      return decodeTransaction(data);
    default:
      return { type: 'other', field, data };
  }
}

function decodeHeader(bytes: Uint8Array): RequestHeader {
  const reader = new FieldReader(bytes);
  let [id, user, authRevision] = [0n, '', 0];
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === Header.id) id = reader.readUint64();
    else if (field === Header.username) user = Buffer.from(reader.readBytes()).toString();
    else if (field === Header.authRevision) authRevision = reader.readNumber();
    else reader.skip();
  }
  return { id, user, authRevision };
}

function decodePut(bytes: Uint8Array): Put {
  const reader = new FieldReader(bytes);
  let [key, value, lease] = [EMPTY_KEY, EMPTY_BYTES, 0n];
  let [returnsPreviousValue, keepsValue, keepsLease] = [false, false, false];
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === PutRequest.key) key = toBinaryKey(reader.readBytes());
    else if (field === PutRequest.value) value = reader.readBytes();
    else if (field === PutRequest.lease) lease = reader.readUint64();
    else if (field === PutRequest.prevKv) returnsPreviousValue = reader.readNumber() !== 0;
    else if (field === PutRequest.ignoreValue) keepsValue = reader.readNumber() !== 0;
    else if (field === PutRequest.ignoreLease) keepsLease = reader.readNumber() !== 0;
    else reader.skip();
  }
  return { type: 'put', key, value, lease, returnsPreviousValue, keepsValue, keepsLease };
}

function decodeDeleteRange(bytes: Uint8Array): DeleteRange {
  const reader = new FieldReader(bytes);
  let [key, end, returnsPreviousValue] = [EMPTY_KEY, EMPTY_KEY, false];
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === DeleteRangeRequest.key) key = toBinaryKey(reader.readBytes());
    else if (field === DeleteRangeRequest.rangeEnd) end = toBinaryKey(reader.readBytes());
    else if (field === DeleteRangeRequest.prevKv) returnsPreviousValue = reader.readNumber() !== 0;
    else reader.skip();
  }
  return { type: 'delete', key, end, returnsPreviousValue };
}

function decodeRange(bytes: Uint8Array): Range {
  const reader = new FieldReader(bytes);
  let [key, end, revision] = [EMPTY_KEY, EMPTY_KEY, 0n];
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === RangeRequest.key) key = toBinaryKey(reader.readBytes());
    else if (field === RangeRequest.rangeEnd) end = toBinaryKey(reader.readBytes());
    else if (field === RangeRequest.revision) revision = BigInt.asIntN(64, reader.readUint64());
    else reader.skip();
  }
  return { type: 'range', key, end, revision };
}

function decodeTransaction(bytes: Uint8Array): Transaction {
  const reader = new FieldReader(bytes);
  const compare: Compare[] = [];
  const success: Operation[] = [];
  const failure: Operation[] = [];
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === TxnRequest.compare) compare.push(decodeCompare(reader.readBytes()));
    else if (field === TxnRequest.success) success.push(...decodeRequestOp(reader.readBytes()));
    else if (field === TxnRequest.failure) failure.push(...decodeRequestOp(reader.readBytes()));
    else reader.skip();
  }
  return { type: 'transaction', compare, success, failure };
}

/** Decodes an etcdserverpb.RequestOp. Returns an empty list for an unknown kind of operation. */
function decodeRequestOp(bytes: Uint8Array): readonly Operation[] {
  const reader = new FieldReader(bytes);
  const field = reader.readFieldNumber();
  if (field === RequestOp.range) return [decodeRange(reader.readBytes())];
  if (field === RequestOp.put) return [decodePut(reader.readBytes())];
  if (field === RequestOp.deleteRange) return [decodeDeleteRange(reader.readBytes())];
  return field === RequestOp.txn ? [decodeTransaction(reader.readBytes())] : [];
}

const COMPARE_OPERATORS = ['=', '>', '<', '!='] as const;
const COMPARE_TARGETS = ['version', 'createRevision', 'modRevision', 'value', 'lease'] as const;

/** The field number of the operand for each of `COMPARE_TARGETS`. */
export const COMPARE_VALUE_FIELDS = COMPARE_TARGETS.map((target) => TxnCompare[target]);

/** Decodes an etcdserverpb.Compare. An operand in the wrong field for its target counts as 0 or empty. */
function decodeCompare(bytes: Uint8Array): Compare {
  const reader = new FieldReader(bytes);
  // Avoid array destructuring: it is slower, and this runs for nearly every entry.
  let operatorCode = 0;
  let targetCode = 0;
  let key = EMPTY_KEY;
  let end = EMPTY_KEY;
  let integerValue = 0n;
  let bytesValue: Uint8Array = EMPTY_BYTES;
  let operandField = 0;
  for (let field = reader.readFieldNumber(); field !== 0; field = reader.readFieldNumber()) {
    if (field === TxnCompare.result) operatorCode = reader.readNumber();
    else if (field === TxnCompare.target) targetCode = reader.readNumber();
    else if (field === TxnCompare.key) key = toBinaryKey(reader.readBytes());
    else if (field === TxnCompare.rangeEnd) end = toBinaryKey(reader.readBytes());
    else {
      operandField = field;
      if (reader.isVarint) integerValue = BigInt.asIntN(64, reader.readUint64());
      else bytesValue = reader.readBytes();
    }
  }
  if (operandField !== COMPARE_VALUE_FIELDS[targetCode]) {
    integerValue = 0n;
    bytesValue = EMPTY_BYTES;
  }
  const operator = COMPARE_OPERATORS[operatorCode] ?? '=';
  const targetName = COMPARE_TARGETS[targetCode] ?? 'version';
  return targetName === 'value'
    ? { key, end, operator, target: targetName, value: bytesValue }
    : { key, end, operator, target: targetName, value: integerValue };
}

/** The empty key. As the `end` of a range, it selects a single key. */
export const EMPTY_KEY = '' as BinaryKey;

/** The `end` of a range without an upper bound. */
export const OPEN_END = '\0' as BinaryKey;

export function isKeyInRange(key: BinaryKey, { key: start, end }: KeyRange): boolean {
  if (end === EMPTY_KEY) return key === start;
  return key >= start && (end === OPEN_END || key < end);
}
