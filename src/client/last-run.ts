// The record behind `--at-most-every`: a key that holds the time at which the last run got its lock.
//
// All times come from the leader, so the clients' clocks do not matter. The key's TTL only cleans up after a job that
// is no longer run.

import { createUsageError, RaftError } from '../lib/errors.ts';
import { LEASE_TTL_MS_MAX } from '../lib/limits.ts';
import { formatUtcTime } from '../lib/sys/format-time.ts';
import { DAY_MS, MINUTE_MS } from '../lib/time.ts';
import { LAST_RUN_PREFIX } from '../raft/model/lock.ts';
import type { RaftClient } from './client-types.ts';
import type { Lock } from './coordination/types.ts';

type LastRunStore = Pick<RaftClient, 'get' | 'transaction'>;

export function formatLastRunKey(lockName: string): string {
  return `${LAST_RUN_PREFIX}${lockName}`;
}

/** The record must outlast a run that takes longer than the interval, for those that wait for it. */
const SLOW_RUN_MS_MAX = 7 * DAY_MS;

/**
 * Records a run that starts now. If none was due when the caller asked for the lock, `waitedMs` earlier, returns the
 * time of the last one instead. So a slow run does not make those that waited for it due.
 */
export async function claimRun(
  store: LastRunStore,
  lock: Lock,
  intervalMs: number,
  waitedMs: number,
): Promise<number | undefined> {
  const key = formatLastRunKey(lock.name);
  const record = await store.get(key);
  const lastRunMs = record === undefined ? Number.NEGATIVE_INFINITY : Date.parse(record);
  if (Number.isNaN(lastRunMs))
    throw createUsageError(`The value of ${JSON.stringify(key)} is not a time. Delete the key.`);
  // Schedulers jitter, and the last run got its lock after its tick. A minute is the accuracy of a systemd timer.
  const earlyMsMax = Math.min(intervalMs / 10, MINUTE_MS);
  const isDue = lock.sinceMs - waitedMs - lastRunMs >= intervalMs - earlyMsMax;
  // A time in the future is replaced too, or one wrong clock could postpone the job for years.
  if (isDue || lastRunMs > lock.sinceMs) {
    const changes = [{ op: 'put', key, value: formatUtcTime(lock.sinceMs) }] as const;
    const conditions = [{ lock: lock.name, token: lock.token }];
    const ttlMs = Math.min(intervalMs + SLOW_RUN_MS_MAX, LEASE_TTL_MS_MAX);
    if (!(await store.transaction({ conditions, changes, ttlMs })).applied)
      throw new RaftError('lease-lost', `The lock ${JSON.stringify(lock.name)} was lost. The command was not run.`);
  }
  return isDue ? undefined : lastRunMs;
}

/** Deletes the record of a run whose command did not start, so that another host can try. */
export async function unclaimRun(store: LastRunStore, lock: Lock): Promise<void> {
  const key = formatLastRunKey(lock.name);
  const conditions = [{ lock: lock.name, token: lock.token }];
  await store.transaction({ conditions, changes: [{ op: 'delete', key }] });
}
