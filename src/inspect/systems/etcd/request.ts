import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { FieldReader } from '../../../logfmt/containers/protobuf.ts';

/** A key as a string with a character for each byte, so that its order is that of the bytes. */
export type BinaryKey = string & { readonly _binaryKey: never };

/** A key, or a range: from `key` to before `end`. An empty `end` is that of a single key, and a zero byte has no end. */
export interface KeyRange {
  readonly key: BinaryKey;
  readonly end: BinaryKey;
}

export interface Put {
  readonly type: 'put';
  readonly key: BinaryKey;
  readonly value: Uint8Array;
  /** 0n for none. */
  readonly lease: bigint;
  readonly readsPrevious: boolean;
  readonly keepsValue: boolean;
  readonly keepsLease: boolean;
}

export interface DeleteRange extends KeyRange {
  readonly type: 'delete';
  readonly readsPrevious: boolean;
}

export interface Range extends KeyRange {
  readonly type: 'range';
  /** 0n for the newest. */
  readonly revision: bigint;
}

/** A condition of a transaction. */
export type Compare = KeyRange & { readonly result: (typeof RESULTS)[number] } & (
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

/** Any other request: `field` is its number in etcdserverpb.InternalRaftRequest. */
export interface OtherRequest {
  readonly type: 'other';
  readonly field: number;
  readonly data: Uint8Array;
}

/** Who sent a request, as the member knew that took it (etcdserverpb.RequestHeader). */
export interface RequestHeader {
  readonly id: bigint;
  /** Empty if the client did not log in. */
  readonly user: string;
  /** The revision of users and roles that the client was checked with; 0 if it did not log in. */
  readonly authRevision: number;
}

/** A command in the log (etcdserverpb.InternalRaftRequest). */
export interface RaftRequest {
  readonly header: RequestHeader;
  readonly operation: Operation | OtherRequest;
}

const NO_HEADER: RequestHeader = { id: 0n, user: '', authRevision: 0 };
const HEADER_FIELD = 100;

/** Undefined if the bytes are no such request. */
export function decodeRequest(bytes: Uint8Array): RaftRequest | undefined {
  const reader = new FieldReader(bytes);
  let header = NO_HEADER;
  let operation: RaftRequest['operation'] | undefined;
  for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
    if (field === HEADER_FIELD) header = headerIn(reader.readBytes());
    // A change of members has other fields (raftpb.ConfChange).
    else if (reader.isNumber && field !== 1) return undefined;
    // The ID in old releases, and a request of version 2 of the API.
    else if (field <= 2) reader.skip();
    else operation = operationIn(field, reader.readBytes());
  }
  return reader.isValid && operation !== undefined ? { header, operation } : undefined;
}

/** The ID in a change of members, or in a request of version 2 of the API: with that, a member tells its name when it starts. */
export function otherId(bytes: Uint8Array): bigint {
  const reader = new FieldReader(bytes);
  return reader.readTag() === 1 && reader.isNumber ? reader.readUint64() : 0n;
}

function operationIn(field: number, data: Uint8Array): Operation | OtherRequest | undefined {
  switch (field) {
    case 3:
      return rangeIn(data);
    case 4:
      return putIn(data);
    case 5:
      return deleteIn(data);
    case 6:
      return transactionIn(data);
    default:
      return { type: 'other', field, data };
  }
}

function headerIn(bytes: Uint8Array): RequestHeader {
  const reader = new FieldReader(bytes);
  let [id, user, authRevision] = [0n, '', 0];
  for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
    if (field === 1) id = reader.readUint64();
    else if (field === 2) user = Buffer.from(reader.readBytes()).toString();
    else if (field === 3) authRevision = reader.readNumber();
    else reader.skip();
  }
  return { id, user, authRevision };
}

function putIn(bytes: Uint8Array): Put {
  const reader = new FieldReader(bytes);
  let [key, value, lease] = [NO_KEY, EMPTY_BYTES, 0n];
  let [readsPrevious, keepsValue, keepsLease] = [false, false, false];
  for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
    if (field === 1) key = binaryKey(reader.readBytes());
    else if (field === 2) value = reader.readBytes();
    else if (field === 3) lease = reader.readUint64();
    else if (field === 4) readsPrevious = reader.readNumber() !== 0;
    else if (field === 5) keepsValue = reader.readNumber() !== 0;
    else if (field === 6) keepsLease = reader.readNumber() !== 0;
    else reader.skip();
  }
  return { type: 'put', key, value, lease, readsPrevious, keepsValue, keepsLease };
}

function deleteIn(bytes: Uint8Array): DeleteRange {
  const reader = new FieldReader(bytes);
  let [key, end, readsPrevious] = [NO_KEY, NO_KEY, false];
  for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
    if (field === 1) key = binaryKey(reader.readBytes());
    else if (field === 2) end = binaryKey(reader.readBytes());
    else if (field === 3) readsPrevious = reader.readNumber() !== 0;
    else reader.skip();
  }
  return { type: 'delete', key, end, readsPrevious };
}

function rangeIn(bytes: Uint8Array): Range {
  const reader = new FieldReader(bytes);
  let [key, end, revision] = [NO_KEY, NO_KEY, 0n];
  for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
    if (field === 1) key = binaryKey(reader.readBytes());
    else if (field === 2) end = binaryKey(reader.readBytes());
    else if (field === 4) revision = BigInt.asIntN(64, reader.readUint64());
    else reader.skip();
  }
  return { type: 'range', key, end, revision };
}

function transactionIn(bytes: Uint8Array): Transaction {
  const reader = new FieldReader(bytes);
  const compare: Compare[] = [];
  const success: Operation[] = [];
  const failure: Operation[] = [];
  for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
    if (field === 1) compare.push(compareIn(reader.readBytes()));
    else if (field === 2) success.push(...stepIn(reader.readBytes()));
    else if (field === 3) failure.push(...stepIn(reader.readBytes()));
    else reader.skip();
  }
  return { type: 'transaction', compare, success, failure };
}

/** etcdserverpb.RequestOp; empty for a step of an unknown kind. */
function stepIn(bytes: Uint8Array): readonly Operation[] {
  const reader = new FieldReader(bytes);
  const step = reader.readTag();
  if (step === 1) return [rangeIn(reader.readBytes())];
  if (step === 2) return [putIn(reader.readBytes())];
  if (step === 3) return [deleteIn(reader.readBytes())];
  return step === 4 ? [transactionIn(reader.readBytes())] : [];
}

const RESULTS = ['=', '>', '<', '!='] as const;
const TARGETS = ['version', 'createRevision', 'modRevision', 'value', 'lease'] as const;

/** The fields of the values that they compare with. */
const VALUE_FIELDS = [4, 5, 6, 7, 8] as const;

/** etcdserverpb.Compare. A value in the field of another target counts as 0 or empty. */
function compareIn(bytes: Uint8Array): Compare {
  const reader = new FieldReader(bytes);
  // One by one: this runs for nearly every entry, and destructuring takes longer.
  let result = 0;
  let target = 0;
  let key = NO_KEY;
  let end = NO_KEY;
  let number = 0n;
  let value: Uint8Array = EMPTY_BYTES;
  let valueField = 0;
  for (let field = reader.readTag(); field !== 0; field = reader.readTag()) {
    if (field === 1) result = reader.readNumber();
    else if (field === 2) target = reader.readNumber();
    else if (field === 3) key = binaryKey(reader.readBytes());
    else if (field === 64) end = binaryKey(reader.readBytes());
    else {
      valueField = field;
      if (reader.isNumber) number = BigInt.asIntN(64, reader.readUint64());
      else value = reader.readBytes();
    }
  }
  if (valueField !== VALUE_FIELDS[target]) {
    number = 0n;
    value = EMPTY_BYTES;
  }
  const how = RESULTS[result] ?? '=';
  const compared = TARGETS[target] ?? 'version';
  return compared === 'value'
    ? { key, end, result: how, target: compared, value }
    : { key, end, result: how, target: compared, value: number };
}

/** The end of a single key. */
export const NO_KEY = '' as BinaryKey;

/** The end of a range that has none. */
export const OPEN_END = '\0' as BinaryKey;

export function isIn(key: BinaryKey, { key: first, end }: KeyRange): boolean {
  if (end === NO_KEY) return key === first;
  return key >= first && (end === OPEN_END || key < end);
}

export function binaryKey(bytes: Uint8Array): BinaryKey {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1') as BinaryKey;
}

export function keyBytes(key: BinaryKey): Uint8Array {
  return Buffer.from(key, 'latin1');
}
