import { requirePresent } from '../../lib/assert.ts';
import { EntryValues } from '../entry/expression/entry-values.ts';
import { findEntryCaller, getPayloadKind } from '../entry/payload.ts';
import type { EntryWrites, KeyWrite } from '../systems/entry-writes.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';

/** Returns the keys that a native entry writes, and the client that sent it. */
export function decodeNativeWrites(entry: LogEntry): EntryWrites {
  const [first, ...parts] = EntryValues.listForEntry(entry);
  const command = requirePresent(first, 'the values of an entry');
  // A transaction counts as one operation with several keys.
  const changes =
    parts.length === 0
      ? toKeyWrites(command)
      : [{ op: command.op, key: '' }, ...parts.flatMap(toKeyWrites).map((write) => ({ ...write, op: '' }))];
  return { kind: getPayloadKind(command.payload), client: findEntryCaller(entry), changes };
}

function toKeyWrites({ op, key, written }: EntryValues): readonly KeyWrite[] {
  if (op === '') return [];
  if (op === 'lock' || op === 'release' || op === 'expire') return [{ op, key: '' }];
  const value = written === null ? {} : { valueBytes: Buffer.byteLength(written) };
  return [{ op, key, isRead: op === 'get' || op === 'list', ...value }];
}
