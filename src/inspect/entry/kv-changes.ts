import type { KvCommand } from '../../raft/kv/protocol.ts';
import type { KeyChange } from '../systems/foreign-entry.ts';

/** What a transaction changes if its conditions hold. Nothing for other commands, which have at most one key. */
export function transactionChanges(command: KvCommand | null): readonly KeyChange[] {
  return command?.op === 'txn' ? command.changes.map((change) => ({ value: '', ...change })) : [];
}
