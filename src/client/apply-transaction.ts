import { RaftError } from '../lib/errors.ts';
import { describeCondition, describeRequirement, type Transaction } from '../raft/model/transaction.ts';
import type { CallOptions, RaftClient } from './client-types.ts';

/** Applies a transaction. Throws `answered-no` (the error code for a negative result) if a condition fails. */
export async function applyTransaction(
  client: Pick<RaftClient, 'transaction'>,
  transaction: Transaction,
  options?: CallOptions,
): Promise<{ readonly index: number; readonly results?: readonly (number | null)[] }> {
  const result = await client.transaction(transaction, options);
  if (result.applied) return { index: result.index, ...(result.results && { results: result.results }) };
  const clauses = [...result.failed.map(describeCondition), ...(result.failedChanges ?? []).map(describeRequirement)];
  throw new RaftError(
    'answered-no',
    `Nothing was changed. The transaction requires that ${clauses.join(' and that ')}.`,
  );
}
