// Lets simultaneous calls of `raft cluster up --if-needed` take turns. The directory's own lock would not do: each
// edit of `cluster.json` takes it, and it needs a cluster that exists.

import { rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { isNotFoundError } from '../../lib/fs-errors.ts';
import { makeDirectories } from '../../lib/sys/owner.ts';
import { formatDuration } from '../../lib/text/format.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { MINUTE_MS } from '../../lib/time.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { LOCK_FILE } from '../../raft/storage/layout.ts';
import { acquireLock, type HeldLock } from '../../raft/storage/lock.ts';
import { readCluster } from './cluster-file.ts';
import { START_LOCK_DIR } from './names.ts';
import { pollUntil } from './poll-until.ts';

/** Longer than a start, unless the command that holds the lock is paused. */
const WAIT_MS = 10 * MINUTE_MS;
const POLL_MS = 100;

/** Runs `start` once no other command does. If the directory cannot be locked, `start` finds out whether that matters. */
export async function withStartLock<T>(
  dir: string,
  note: (message: string) => void,
  start: () => Promise<T>,
): Promise<T> {
  // Throws for a directory of other files, in which nothing must be created.
  await readCluster(dir);
  const lockDir = join(dir, START_LOCK_DIR);
  const createdDir = await makeDirectories(dir).catch(() => undefined);
  let lock = await tryLock(lockDir);
  if (lock === undefined) {
    note(`Waiting for another command that is starting the cluster in ${dir}.`);
    lock = await pollUntil(() => tryLock(lockDir), WAIT_MS, POLL_MS);
  }
  if (lock === undefined)
    throw new RaftError(
      'already-running',
      `Another command has been starting the cluster in ${dir} for ${formatDuration(WAIT_MS)}.`,
      {
        suggestions: [`cat ${quoteShellArg(join(lockDir, LOCK_FILE))}   # shows its process`],
      },
    );
  try {
    return await start();
  } finally {
    await lock?.release();
    // Either fails unless the directory is empty.
    for (const path of createdDir === undefined ? [lockDir] : [lockDir, dir]) await rmdir(path).catch(() => {});
  }
}

/** Returns undefined if another attempt may succeed, and null if none can. */
async function tryLock(lockDir: string): Promise<HeldLock | null | undefined> {
  try {
    await makeDirectories(lockDir);
    return await acquireLock(lockDir, createSystemProcessTable(), { id: START_LOCK_DIR });
  } catch (error) {
    // The last holder removes the directory, perhaps in the middle of this attempt.
    const wasRemoved = error instanceof RaftError && isNotFoundError(error.cause);
    return wasRemoved || toRaftError(error).code === 'already-running' ? undefined : null;
  }
}
