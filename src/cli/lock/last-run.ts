// The record behind `--at-most-every`: a key that holds the time at which the last run got its lock.
//
// All times come from the leader, so the clients' clocks do not matter. The key's TTL alone would not do, because it
// restarts with each new leader. It limits the delay if the recorded time came from a clock that was ahead.

import type { RaftClient } from '../../client/client-types.ts';
import type { Lock } from '../../client/coordination/types.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { formatUtcTime } from '../../lib/sys/format-time.ts';
import { LAST_RUN_PREFIX } from '../../raft/model/lock.ts';

type Store = Pick<RaftClient, 'get' | 'transaction'>;

export function formatLastRunKey(lockName: string): string {
  return `${LAST_RUN_PREFIX}${lockName}`;
}

/** Records a run that starts now. If the last one is less than `intervalMs` ago, returns its time instead. */
export async function claimRun(store: Store, lock: Lock, intervalMs: number): Promise<number | undefined> {
  const key = formatLastRunKey(lock.name);
  const record = await store.get(key);
  const lastRunMs = record === undefined ? Number.NEGATIVE_INFINITY : Date.parse(record);
  if (Number.isNaN(lastRunMs))
    throw createUsageError(`The value of ${JSON.stringify(key)} is not a time. Delete the key.`);
  const isDue = lock.sinceMs - lastRunMs >= intervalMs;
  // A time in the future is replaced too, or one wrong clock could postpone the job for years.
  if (isDue || lastRunMs > lock.sinceMs) {
    const changes = [{ op: 'put', key, value: formatUtcTime(lock.sinceMs) }] as const;
    const conditions = [{ lock: lock.name, token: lock.token }];
    if (!(await store.transaction({ conditions, changes, ttlMs: intervalMs })).applied)
      throw new RaftError('lease-lost', `The lock ${JSON.stringify(lock.name)} was lost. The command was not run.`);
  }
  return isDue ? undefined : lastRunMs;
}

/** Deletes the record of a run whose command did not start, so that another host can try. */
export async function unclaimRun(store: Store, lock: Lock): Promise<void> {
  const key = formatLastRunKey(lock.name);
  const conditions = [{ lock: lock.name, token: lock.token }];
  await store.transaction({ conditions, changes: [{ op: 'delete', key }] });
}
