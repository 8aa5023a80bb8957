import type { EntryWrites } from '../entry-writes.ts';
import type { KeyChange, LogEntry } from '../foreign-entry.ts';

/** Deletes and locks write no value. */
const WITH_VALUE: ReadonlySet<string> = new Set(['put', 'set', 'cas', 'lock', 'unlock']);

export function writesOf({ foreign }: LogEntry): EntryWrites {
  const { shownKind: kind = 'unknown', client, changes = [] } = foreign?.payload ?? {};
  return { kind, client, changes: changes.map(writeOf) };
}

function writeOf({ op, key, group, value, bytes, isRead }: KeyChange) {
  return {
    op,
    key,
    group,
    isRead: isRead === true,
    ...(WITH_VALUE.has(op) ? { valueBytes: bytes?.length ?? Buffer.byteLength(value) } : {}),
  };
}
