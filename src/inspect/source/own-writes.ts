import { requirePresent } from '../../lib/assert.ts';
import { EntryValues } from '../entry/expression/entry-values.ts';
import { findEntryCaller, getPayloadKind } from '../entry/payload.ts';
import type { EntryWrites, KeyWrite } from '../systems/entry-writes.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';

/** What an entry of this program writes, and the client that sent it. */
export function ownWrites(entry: LogEntry): EntryWrites {
  const [first, ...parts] = EntryValues.listForEntry(entry);
  const whole = requirePresent(first, 'the values of an entry');
  // A transaction is one operation with several keys.
  const changes =
    parts.length === 0
      ? writeIn(whole)
      : [{ op: whole.op, key: '' }, ...parts.flatMap(writeIn).map((write) => ({ ...write, op: '' }))];
  return { kind: getPayloadKind(whole.payload), client: findEntryCaller(entry), changes };
}

function writeIn({ op, key, written }: EntryValues): readonly KeyWrite[] {
  if (op === '') return [];
  if (op === 'lock' || op === 'release' || op === 'expire') return [{ op, key: '' }];
  const value = written === null ? {} : { valueBytes: Buffer.byteLength(written) };
  return [{ op, key, isRead: op === 'get' || op === 'list', ...value }];
}
