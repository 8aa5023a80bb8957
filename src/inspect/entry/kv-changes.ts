import type { KvCommand } from '../../raft/kv/protocol.ts';
import type { KeyChange } from '../systems/foreign-entry.ts';

/**
 * Lists the changes that a transaction makes if its conditions hold. Empty for other commands, which have at most one
 * key.
 */
export function listTransactionChanges(command: KvCommand | null): readonly KeyChange[] {
  return command?.op === 'txn' ? command.changes.map((change) => ({ value: '', ...change })) : [];
}
