// Runs the user's command for `raft lock`. The job is that command and its descendants. A watchdog process kills the
// job if `raft lock` has been killed or suspended and cannot do so.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { Lock } from '../../client/coordination/types.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { describeSystemError, isNotFoundError, isPermissionError } from '../../lib/fs-errors.ts';
import { JOB_VARIABLE } from '../../operate/local/names.ts';
import { getUserEnvironment } from '../environment.ts';
import { isInForeground, Job } from './job.ts';
import { WATCHDOG_HEARTBEAT_MS, WatchdogProcess } from './watchdog.ts';

const FORWARDED_SIGNALS = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;

/**
 * The time between SIGTERM and SIGKILL, as a fraction of the lock's TTL. A lock counts as lost when TTL/3 remains:
 * the job gets TTL/6 to exit, and the other TTL/6 is a margin for delays.
 */
const GRACE_FRACTION = 1 / 6;

/** The exit codes that shells use for a command that cannot be run. */
const EXIT_CODES = { notExecutable: 126, notFound: 127 } as const;

/** The exit code of a command, or the signal that killed it. */
export type ExitStatus = number | NodeJS.Signals;

export interface LockedCommand {
  readonly argv: readonly string[];
  readonly extraEnv: NodeJS.ProcessEnv;
  note(text: string): void;
}

/** Runs a command under `lock`. If the lock is lost, kills the job and throws `lease-lost`. */
export async function runLocked(
  lock: Lock,
  { argv: [file = '', ...args], extraEnv, note }: LockedCommand,
): Promise<ExitStatus> {
  const jobId = randomUUID();
  const job = new Job(jobId);
  const graceMs = GRACE_FRACTION * lock.ttlMs;
  const computeMsUntilKill = () => lock.remainingMs() - graceMs;
  const isLockLost = () => lock.remainingMs() === 0 || lock.signal.aborted;
  const watchdog = new WatchdogProcess(() => {
    if (!isLockLost()) note('The guard process has ended. If raft lock is killed now, the command goes on.');
  });
  const sendHeartbeat = () =>
    watchdog.sendHeartbeat({ mark: jobId, pids: job.pruneExitedPids(), graceMs, killInMs: computeMsUntilKill() });
  const lockLost = once(lock.signal, 'abort').then(() => undefined);
  const heartbeatTimer = setInterval(sendHeartbeat, WATCHDOG_HEARTBEAT_MS);
  let child: ChildProcess | undefined;
  const signalForwarder = forwardSignals(job, (signal) => child?.kill(signal));
  const spawnAndWait = async (): Promise<ExitStatus> => {
    sendHeartbeat();
    child = spawn(file, args, { stdio: 'inherit', env: { ...buildJobEnvironment(lock, jobId), ...extraEnv } });
    if (child.pid !== undefined) job.addPid(child.pid);
    sendHeartbeat();
    const [code, signal] = await once(child, 'exit');
    return signal ?? code;
  };
  try {
    const exitStatus = await Promise.race([
      spawnAndWait().catch((error: unknown) => reportSpawnFailure(file, error, note)),
      lockLost,
    ]);
    // Check even if the command exited first: the watchdog may have killed it before this process saw the loss.
    const wasLost = exitStatus === undefined || isLockLost();
    // Also kill the descendants after a signal, because a killed shell leaves its children behind. After a normal
    // exit they stay: the command may have started a service on purpose.
    if (wasLost || typeof exitStatus === 'string' || signalForwarder.wasTerminationRequested())
      await job.terminate(Math.min(graceMs, computeMsUntilKill()));
    if (!wasLost) return exitStatus;
    const { message, suggestions } = toRaftError(lock.signal.reason);
    throw new RaftError('lease-lost', `${message} The command may not have finished.`, { suggestions });
  } finally {
    clearInterval(heartbeatTimer);
    signalForwarder.stop();
    watchdog.stop();
  }
}

function buildJobEnvironment({ name, token, slot }: Lock, jobId: string): NodeJS.ProcessEnv {
  return {
    ...getUserEnvironment(),
    RAFT_LOCK_NAME: name,
    RAFT_LOCK_TOKEN: String(token),
    RAFT_LOCK_SLOT: String(slot),
    // Descendants inherit the job id, by which they can be found. With nested locks, the variable lists several ids.
    [JOB_VARIABLE]: `${process.env[JOB_VARIABLE] ?? ''} ${jobId}`.trim(),
  };
}

function reportSpawnFailure(file: string, error: unknown, note: LockedCommand['note']): number {
  const reason = isPermissionError(error) ? 'it is not executable' : describeSystemError(error);
  note(
    `Error: Could not run ${JSON.stringify(file)}: ${isNotFoundError(error) ? 'there is no such program' : reason}.`,
  );
  return isNotFoundError(error) ? EXIT_CODES.notFound : EXIT_CODES.notExecutable;
}

function forwardSignals(
  job: Job,
  signalChild: (signal: NodeJS.Signals) => void,
): { wasTerminationRequested(): boolean; stop(): void } {
  let wasTerminationRequested = false;
  const forward = (signal: NodeJS.Signals): void => {
    const isKeyboardSignal = signal === 'SIGINT' || signal === 'SIGQUIT';
    wasTerminationRequested ||= !signal.startsWith('SIGUSR');
    // Scan for descendants first: some cannot be found once the signal has killed their parents.
    job.scanPids();
    // The terminal has already sent Ctrl-C to the child, and many programs skip their cleanup on a second signal.
    if (!isKeyboardSignal || !isInForeground()) signalChild(signal);
  };
  for (const signal of FORWARDED_SIGNALS) process.on(signal, forward);
  return {
    wasTerminationRequested: () => wasTerminationRequested,
    stop() {
      for (const signal of FORWARDED_SIGNALS) process.off(signal, forward);
    },
  };
}
