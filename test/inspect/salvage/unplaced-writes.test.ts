import { expect, it } from 'vitest';
import type { BinaryKey } from '../../../src/inspect/systems/etcd/request.ts';
import type { KeyVerdict } from '../../../src/inspect/systems/etcd/salvage/evidence.ts';
import { UnplacedWrites } from '../../../src/inspect/systems/etcd/salvage/unplaced-writes.ts';
import type { LogEntry } from '../../../src/inspect/systems/foreign-entry.ts';
import { encodeProtoField } from '../../../src/logfmt/replace-fields.ts';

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
