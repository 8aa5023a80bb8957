import { expect, it } from 'vitest';
import { encodeProtoField, encodeProtoMessage } from '../../../../src/foreign/containers/replace-fields.ts';
import {
  Header,
  RaftRequest,
  RequestOp,
  TxnCompare,
  TxnRequest,
} from '../../../../src/foreign/etcd/format/messages.ts';
import type { KeyVerdict } from '../../../../src/foreign/etcd/salvage/evidence.ts';
import { toPosition } from '../../../../src/foreign/etcd/salvage/positions.ts';
import { UnplacedWrites } from '../../../../src/foreign/etcd/salvage/unplaced-writes.ts';
import type { BinaryKey } from '../../../../src/inspect/model/binary-key.ts';
import type { LogEntry } from '../../../../src/inspect/model/foreign-entry.ts';
import { crc32 } from '../../../../src/logfmt/crc.ts';

const FILE = { path: 'wal', name: 'wal', isLog: true };
const encodeRange = (...ends: string[]) =>
  Buffer.concat(ends.map((end, i) => encodeProtoField(i + 1, Buffer.from(end))));

it.each([
  ['a range', encodeProtoField(5, encodeRange('b', 'd')), ['b', 'c']],
  ['an open range', encodeProtoField(5, encodeRange('c', '\0')), ['c', 'd']],
  ['a lease', encodeProtoField(9, encodeProtoField(1, 7n)), ['a', 'c']],
])('doubts the keys that the deletion of %s does not name', (_, request, expected) => {
  const keys = new Map<BinaryKey, KeyVerdict>();
  for (const [key, lease] of Object.entries({ a: 7n, b: 0n, c: 7n, d: 8n }))
    keys.set(key as BinaryKey, {
      record: { key, lease } as KeyVerdict['record'],
      exists: true,
      doubts: [],
      exposedFrom: 0n,
    });
  const writes = new UnplacedWrites({ keys, revision: 5, holes: [] }, [], true);
  const command: Uint8Array = Buffer.concat([request, encodeProtoField(100, encodeProtoField(1, 1n))]);
  writes.add({ index: 9n, offset: 0, command } as LogEntry, FILE);
  writes.finish(6);
  expect([...keys].filter(([, { doubts }]) => doubts.includes('deleted')).map(([key]) => key)).toEqual(expected);
});

const DELETE = encodeProtoMessage(RaftRequest, { deleteRange: encodeRange('a') });
const AS_GUEST = encodeProtoMessage(RaftRequest, {
  header: encodeProtoMessage(Header, { username: Buffer.from('guest') }),
});
const put = (value: string) => encodeProtoMessage(RaftRequest, { put: encodeRange('a', value) });
const swap = (value: string, comparedKey = 'a', target = 2n) => {
  const compare = encodeProtoMessage(TxnCompare, { target, key: Buffer.from(comparedKey), modRevision: 4n });
  const success = encodeProtoMessage(RequestOp, { put: encodeRange('a', value) });
  return encodeProtoMessage(RaftRequest, { txn: encodeProtoMessage(TxnRequest, { compare, success }) });
};
/** Depends on the version of a key that the log does not show. */
const POSSIBLE_PUT = swap('new', 'b', 0n);

it.each([
  ['a put', [put('new')], 'new'],
  ['a transaction of unknown outcome', [swap('new')], 'stored'],
  ['a put, and such a transaction', [put('new'), swap('newer')], 'new'],
  ['a put, and a transaction that may have stored the value', [put('old'), swap('stored'), swap('new')], 'stored'],
  ['a delete', [DELETE], undefined],
  ['a delete, and a possible put', [DELETE, POSSIBLE_PUT], 'stored'],
  [
    'a possible put between a sure and a possible delete',
    [DELETE, POSSIBLE_PUT, Buffer.concat([DELETE, AS_GUEST])],
    'stored',
  ],
  ['a possible put, and a delete', [POSSIBLE_PUT, DELETE], undefined],
  ['a delete that etcd may have refused', [Buffer.concat([DELETE, AS_GUEST])], 'stored'],
])('changes a stored value only by a request that cannot have failed: %s', (_, commands, expected) => {
  const hash = (value: string) => crc32(Buffer.from(value)) | 0;
  const record = { key: 'a', lease: 0n, position: 0n, valueCrc: hash('stored') } as KeyVerdict['record'];
  const keys = new Map<BinaryKey, KeyVerdict>([[record.key, { record, exists: true, doubts: [], exposedFrom: 0n }]]);
  const writes = new UnplacedWrites({ keys, revision: 5, holes: [] }, [], true);
  for (const [i, command] of commands.entries())
    writes.add({ index: BigInt(9 + i), term: 1n, offset: 0, command }, FILE);
  writes.finish(6);
  const verdict = keys.get(record.key);
  expect(verdict?.isDeletedInLog ? undefined : verdict?.record.valueCrc).toBe(expected && hash(expected));
  expect(verdict?.doubts).not.toEqual([]);
});

it('keeps a key that only a transaction of unknown outcome puts', () => {
  const keys = new Map<BinaryKey, KeyVerdict>();
  const writes = new UnplacedWrites({ keys, revision: 5, holes: [] }, [], true);
  writes.add({ index: 9n, term: 1n, offset: 0, command: POSSIBLE_PUT }, FILE);
  writes.finish(6);
  expect([...keys.values()]).toMatchObject([{ exists: true, doubts: ['deleted', 'unconfirmed'] }]);
});

it.each([
  [3, true],
  [5, false],
])('applies a delete after revision 3 to a record of revision %i: %s', (revision, isDeletedInLog) => {
  const record = { key: 'a', lease: 0n, position: toPosition(revision) } as KeyVerdict['record'];
  const keys = new Map<BinaryKey, KeyVerdict>([[record.key, { record, exists: true, doubts: [], exposedFrom: 0n }]]);
  const writes = new UnplacedWrites({ keys, revision: 5, holes: [] }, [{ index: 8n, revision: 3 }], true);
  writes.add({ index: 9n, term: 1n, offset: 0, command: DELETE }, FILE);
  writes.finish(6);
  expect(keys.get(record.key)).toMatchObject({ isDeletedInLog, doubts: ['deleted'] });
});
