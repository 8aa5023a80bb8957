// Runs the user's command for `raft lock`. The job is that command and its descendants. A watchdog process kills the
// job if `raft lock` has been killed or suspended and cannot do so.

import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { accessSync, constants, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Lock } from '../../client/coordination/types.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { describeSystemError, isNotFoundError, isPermissionError } from '../../lib/fs-errors.ts';
import { JOB_VARIABLE } from '../../operate/local/names.ts';
import { getUserEnvironment } from '../environment.ts';
import type { Output } from '../io/output.ts';
import { errorMessage } from '../io/paragraph.ts';
import { IS_UNDER_NOHUP } from '../io/signals.ts';
import { Job } from './job.ts';
import { SignalRelay } from './signal-relay.ts';
import { WATCHDOG_HEARTBEAT_MS, WatchdogProcess } from './watchdog.ts';

/**
 * The time between SIGTERM and SIGKILL, as a fraction of the lock's TTL. A lock counts as lost when TTL/3 remains:
 * the job gets TTL/6 to exit, and the other TTL/6 is a margin for delays.
 */
const GRACE_FRACTION = 1 / 6;

const WAIT_NOTE_MS = 5_000;

/** The exit codes that shells use for a command that cannot be run. */
const EXIT_CODES = { notExecutable: 126, notFound: 127 } as const;

/** The exit code of a command, or the signal that killed it. */
export type ExitStatus = number | NodeJS.Signals;

export interface LockedCommand {
  readonly argv: readonly string[];
  readonly extraEnv: NodeJS.ProcessEnv;
  /** If this is aborted before the command starts, its reason becomes the exit status. */
  readonly interrupted: AbortSignal;
  note(output: Output): void;
  onStart(): void;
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
    const env = { ...buildJobEnvironment(lock, jobId), ...command.extraEnv };
    return await runJob(job, lock, env, { ...command, onStart });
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

/** Runs the command. If it was killed or asked to stop, also stops its descendants, and waits while the lock is held. */
async function runJob(job: Job, lock: Lock, env: NodeJS.ProcessEnv, command: LockedCommand): Promise<ExitStatus> {
  const { argv, note } = command;
  // Node cannot start a process with an ignored signal, but `nohup` can. It would also hide a failure to start.
  const needsNohup = IS_UNDER_NOHUP && isRunnable(argv[0] ?? '', env.PATH);
  const [file = '', ...args] = needsNohup ? ['nohup', '--', ...argv] : argv;
  let child: ChildProcess;
  try {
    child = spawn(file, args, { stdio: 'inherit', env });
    if (child.pid === undefined) throw (await once(child, 'error'))[0];
  } catch (error) {
    return reportSpawnFailure(file, error, note);
  }
  job.addPid(child.pid);
  command.onStart();
  const relay = new SignalRelay(job, child.pid);
  try {
    const [code, signal] = await once(child, 'exit');
    // A killed shell leaves its children behind. After a normal exit they stay: they may be a service.
    if (((await relay.wasStopped(signal ?? code)) || signal !== null) && !lock.signal.aborted) {
      relay.stopRemainingProcesses();
      const describeWait = () => `Holding the lock until these processes exit: ${job.scanPids().join(', ')}.`;
      const noteTimer = setTimeout(() => note(describeWait()), WAIT_NOTE_MS);
      await job.waitForExit(lock.signal);
      clearTimeout(noteTimer);
    }
    return signal ?? code;
  } finally {
    relay.close();
  }
}

/** Whether `execvp` would find an executable file. The default is its search path if PATH is not set. */
function isRunnable(program: string, searchPath = '/usr/bin:/bin'): boolean {
  const paths = program.includes('/') ? [program] : searchPath.split(':').map((directory) => join(directory, program));
  return paths.some((path) => {
    try {
      accessSync(path, constants.X_OK);
      return statSync(path).isFile();
    } catch {
      return false;
    }
  });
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
    errorMessage(
      `Could not run ${JSON.stringify(file)}: ${isNotFoundError(error) ? 'there is no such program' : reason}.`,
    ),
  );
  return isNotFoundError(error) ? EXIT_CODES.notFound : EXIT_CODES.notExecutable;
}
