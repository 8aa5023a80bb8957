import { present } from '../lib/assert.ts';
import type { EntryWrites, KeyWrite } from '../systems/entry-writes.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import { EntryValues } from './expression/entry-values.ts';
import { callerOf, kindOf } from './payload.ts';

/** What an entry of this program writes, and the client that sent it. */
export function ownWrites(entry: LogEntry): EntryWrites {
  const values = EntryValues.allOf(entry);
  const { payload } = present(values[0], 'the values of an entry');
  return { kind: kindOf(payload), client: callerOf(entry), changes: values.flatMap(writeIn) };
}

function writeIn({ op, key, written }: EntryValues): readonly KeyWrite[] {
  if (op === '') return [];
  const value = written === null ? {} : { valueBytes: Buffer.byteLength(written) };
  return [{ op, key, isRead: op === 'get' || op === 'list', ...value }];
}
