// Runs the user's command for `raft lock`. The job is that command and its descendants. A watchdog process kills the
// job if `raft lock` has been killed or suspended and cannot do so.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { Lock } from '../../client/coordination/types.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { Job } from './job.ts';
import { type ExitStatus, type JobCommand, runJob } from './run-job.ts';
import { WATCHDOG_HEARTBEAT_MS, WatchdogProcess } from './watchdog.ts';

/**
 * The time between SIGTERM and SIGKILL, as a fraction of the lock's TTL. A lock counts as lost when TTL/3 remains:
 * the job gets TTL/6 to exit, and the other TTL/6 is a margin for delays.
 */
const GRACE_FRACTION = 1 / 6;

export interface LockedCommand extends JobCommand {
  /** If this is aborted before the command starts, its reason becomes the exit status. */
  readonly interrupted: AbortSignal;
}

/** Runs a command under `lock`. If the lock is lost, kills the job and throws `lease-lost`. */
export async function runLocked(lock: Lock, command: LockedCommand): Promise<ExitStatus> {
  const { note, interrupted } = command;
  const jobId = randomUUID();
  const job = new Job(jobId);
  const graceMs = GRACE_FRACTION * lock.ttlMs;
  const computeMsUntilKill = () => lock.remainingMs() - graceMs;
  const isLockLost = () => lock.remainingMs() === 0 || lock.signal.aborted;
  const watchdog = new WatchdogProcess(() => {
    if (!isLockLost()) note('The guard process has exited. If raft lock is killed now, the command keeps running.');
  });
  const sendHeartbeat = () =>
    watchdog.sendHeartbeat({ mark: jobId, pids: job.pruneExitedPids(), graceMs, killInMs: computeMsUntilKill() });
  const lockLost = once(lock.signal, 'abort').then(() => undefined);
  const heartbeatTimer = setInterval(sendHeartbeat, WATCHDOG_HEARTBEAT_MS);
  const run = async (): Promise<ExitStatus | undefined> => {
    const isGuarded = await Promise.race([watchdog.started, interrupted.aborted || once(interrupted, 'abort')]);
    if (interrupted.aborted) return interrupted.reason;
    if (!isGuarded) throw new RaftError('unexpected', 'The guard process did not start, so the command was not run.');
    if (isLockLost()) return undefined;
    sendHeartbeat();
    const onStart = () => {
      sendHeartbeat();
      command.onStart();
    };
    const lockEnv = { RAFT_LOCK_NAME: lock.name, RAFT_LOCK_TOKEN: `${lock.token}`, RAFT_LOCK_SLOT: `${lock.slot}` };
    return await runJob(job, { ...command, extraEnv: { ...lockEnv, ...command.extraEnv }, onStart }, lock.signal);
  };
  try {
    const exitStatus = await Promise.race([run(), lockLost]);
    // Check even if the command exited first: the watchdog may have killed it before this process saw the loss.
    if (exitStatus !== undefined && !isLockLost()) return exitStatus;
    const { message, suggestions } = toRaftError(lock.signal.reason);
    throw new RaftError('lease-lost', `${message} The command may not have finished.`, { suggestions });
  } catch (error) {
    await job.terminate(Math.min(graceMs, computeMsUntilKill()));
    throw error;
  } finally {
    clearInterval(heartbeatTimer);
    watchdog.stop();
  }
}
