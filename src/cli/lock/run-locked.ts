import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { Lock } from '../../client/coordination/types.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { describeSystemError, isNotFoundError, isPermissionError } from '../../lib/fs-errors.ts';
import { JOB_VARIABLE } from '../../operate/local/names.ts';
import { getUserEnvironment } from '../environment.ts';
import { GUARD_HEARTBEAT_MS, Guard } from './guard.ts';
import { isInForeground, Job } from './job.ts';

const FORWARDED_SIGNALS = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;

/**
 * The job's grace period as a fraction of the lock's TTL. A lock counts as lost with a third of its TTL left: the job
 * gets half of that to exit, and the rest is a margin for delays.
 */
const GRACE_FRACTION = 1 / 6;

/** The exit codes that shells use for a command that cannot be run. */
const EXIT_CODES = { notExecutable: 126, notFound: 127 } as const;

/** The exit code of a command, or the signal that killed it. */
export type ExitStatus = number | NodeJS.Signals;

export interface LockedCommand {
  readonly argv: readonly string[];
  /** Additional environment variables for the command. */
  readonly variables: NodeJS.ProcessEnv;
  note(text: string): void;
}

/**
 * Runs a command while `lock` is held. If the lock is lost, kills the command and its descendants, and throws
 * `lease-lost`.
 */
export async function runLocked(
  lock: Lock,
  { argv: [file = '', ...args], variables, note }: LockedCommand,
): Promise<ExitStatus> {
  const mark = randomUUID();
  const job = new Job(mark);
  const graceMs = GRACE_FRACTION * lock.ttlMs;
  const computeKillInMs = () => lock.remainingMs() - graceMs;
  const isLost = () => lock.remainingMs() === 0 || lock.signal.aborted;
  const guard = new Guard(() => {
    if (!isLost()) note('The guard process has ended. If raft lock is killed now, the command goes on.');
  });
  const sendHeartbeat = () =>
    guard.sendHeartbeat({ mark, pids: job.listKnownPids(), graceMs, killInMs: computeKillInMs() });
  const lost = once(lock.signal, 'abort').then(() => undefined);
  const timer = setInterval(sendHeartbeat, GUARD_HEARTBEAT_MS);
  let child: ChildProcess | undefined;
  const signals = forwardSignals(job, (signal) => child?.kill(signal));
  const run = async (): Promise<ExitStatus> => {
    sendHeartbeat();
    child = spawn(file, args, {
      stdio: 'inherit',
      env: { ...buildJobEnvironment(lock, mark), ...variables },
    });
    if (child.pid !== undefined) job.add(child.pid);
    sendHeartbeat();
    const [code, signal] = await once(child, 'exit');
    return signal ?? code;
  };
  try {
    const exitStatus = await Promise.race([
      run().catch((error: unknown) => reportSpawnFailure(file, error, note)),
      lost,
    ]);
    // The guard may have killed the command before this process noticed the loss.
    const wasLost = exitStatus === undefined || isLost();
    // A shell that is killed by a signal leaves its children behind. One that exits normally may have started a
    // service on purpose.
    if (wasLost || typeof exitStatus === 'string' || signals.wasAskedToEnd())
      await job.terminate(Math.min(graceMs, computeKillInMs()));
    if (!wasLost) return exitStatus;
    const { message, suggestions } = toRaftError(lock.signal.reason);
    throw new RaftError('lease-lost', `${message} The command may not have finished.`, { suggestions });
  } finally {
    clearInterval(timer);
    signals.stop();
    guard.stop();
  }
}

function buildJobEnvironment({ name, token, slot }: Lock, mark: string): NodeJS.ProcessEnv {
  return {
    ...getUserEnvironment(),
    RAFT_LOCK_NAME: name,
    RAFT_LOCK_TOKEN: String(token),
    RAFT_LOCK_SLOT: String(slot),
    [JOB_VARIABLE]: `${process.env[JOB_VARIABLE] ?? ''} ${mark}`.trim(),
  };
}

function reportSpawnFailure(file: string, error: unknown, note: LockedCommand['note']): number {
  const other = isPermissionError(error) ? 'it is not executable' : describeSystemError(error);
  note(
    `Error: Could not run ${JSON.stringify(file)}: ${isNotFoundError(error) ? 'there is no such program' : other}.`,
  );
  return isNotFoundError(error) ? EXIT_CODES.notFound : EXIT_CODES.notExecutable;
}

function forwardSignals(
  job: Job,
  send: (signal: NodeJS.Signals) => void,
): { wasAskedToEnd(): boolean; stop(): void } {
  let wasAskedToEnd = false;
  const forward = (signal: NodeJS.Signals): void => {
    const isKeyboardSignal = signal === 'SIGINT' || signal === 'SIGQUIT';
    wasAskedToEnd ||= !signal.startsWith('SIGUSR');
    // Record the descendants now, while their parents still run.
    job.findPids();
    // The terminal has already sent Ctrl-C to the child, and many programs skip their cleanup on a second signal.
    if (!isKeyboardSignal || !isInForeground()) send(signal);
  };
  for (const signal of FORWARDED_SIGNALS) process.on(signal, forward);
  return {
    wasAskedToEnd: () => wasAskedToEnd,
    stop() {
      for (const signal of FORWARDED_SIGNALS) process.off(signal, forward);
    },
  };
}
