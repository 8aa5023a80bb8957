import type { EntryWrites, LogEntry, RequestedChange } from '../foreign-entry.ts';

const OPERATIONS_WITH_VALUE: ReadonlySet<string> = new Set(['put', 'set', 'cas', 'lock', 'unlock']);

/** Returns the keys that a Consul, Nomad or Vault entry writes, and its client, for statistics. */
export function extractHashicorpWrites({ foreign }: LogEntry): EntryWrites {
  const { shownKind: kind = 'unknown', client, changes = [] } = foreign?.payload ?? {};
  return { kind, client, changes: changes.map(toKeyWrite) };
}

function toKeyWrite({ op, key, group, value, bytes, isRead }: RequestedChange) {
  return {
    op,
    key,
    group,
    isRead: isRead === true,
    ...(OPERATIONS_WITH_VALUE.has(op) ? { valueBytes: bytes?.length ?? Buffer.byteLength(value) } : {}),
  };
}
