import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { Lock } from '../../client/coordination/types.ts';
import { asRaftError, RaftError } from '../../lib/errors.ts';
import { systemCodeOf } from '../../lib/fs-errors.ts';
import { userEnvironment } from '../environment.ts';
import { signalExitCode } from '../signals.ts';
import { Guard } from './guard.ts';
import { isInForeground, JOB_VARIABLE, Job } from './job.ts';

const PASSED_SIGNALS = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;

/** A lock is given up with a third of its time left. The job may use half of that to end. The rest is for delays. */
const GRACE_PART = 1 / 6;

/** How often the guard is told that the lock is still held, in milliseconds. */
const ORDER_MS = 100;

/** As shells have them. */
const EXIT_CODES = { notExecutable: 126, notFound: 127 } as const;

/**
 * Runs a command while a lock is held, and returns its exit code. If the lock is lost, it ends the command and all that it has
 * started, and throws `lease-lost`.
 */
export async function runLocked(
  lock: Lock,
  [file = '', ...words]: readonly string[],
  note: (text: string) => void,
): Promise<number> {
  const mark = randomUUID();
  const job = new Job(mark);
  const graceMs = GRACE_PART * lock.ttlMs;
  const killInMs = () => lock.remainingMs() - graceMs;
  const guard = new Guard(() => {
    if (killInMs() > 0) note('The guard process has ended. If raft lock is killed now, the command goes on.');
  });
  const order = (pid?: number) => guard.order({ mark, pid, graceMs, killInMs: killInMs() });
  const lost = once(lock.signal, 'abort').then(() => undefined);
  order();
  const child = spawn(file, words, { stdio: 'inherit', env: environmentOf(lock, mark) });
  const timer = setInterval(() => order(child.pid), ORDER_MS);
  const signals = passSignals(child);
  try {
    const exitCode = await Promise.race([exitCodeOf(child, note), lost]);
    if (exitCode === undefined && child.pid !== undefined) job.add(child.pid);
    // The guard may have been first.
    const isLost = exitCode === undefined || killInMs() <= 0;
    // A shell that a signal ends leaves its children behind. One that ends by itself may have started a service on purpose.
    if (isLost || child.signalCode !== null || signals.wasAskedToEnd())
      await job.end(Math.min(graceMs, killInMs()));
    if (!isLost) return exitCode;
    const { message, suggestions } = asRaftError(lock.signal.reason);
    throw new RaftError('lease-lost', `${message} The command may not have finished.`, { suggestions });
  } finally {
    clearInterval(timer);
    signals.stop();
    guard.dismiss();
  }
}

function environmentOf({ name, token, slot }: Lock, mark: string): NodeJS.ProcessEnv {
  return {
    ...userEnvironment(),
    RAFT_LOCK_NAME: name,
    RAFT_LOCK_TOKEN: String(token),
    RAFT_LOCK_SLOT: String(slot),
    [JOB_VARIABLE]: `${process.env[JOB_VARIABLE] ?? ''} ${mark}`.trim(),
  };
}

async function exitCodeOf(child: ChildProcess, note: (text: string) => void): Promise<number> {
  try {
    await once(child, 'exit');
    return child.signalCode === null ? (child.exitCode ?? 0) : signalExitCode(child.signalCode);
  } catch (error) {
    const code = systemCodeOf(error);
    const isMissing = code === 'ENOENT';
    note(
      `Error: Could not run ${JSON.stringify(child.spawnfile)}: ${isMissing ? 'there is no such program' : code === 'EACCES' ? 'it is not executable' : code}.`,
    );
    return isMissing ? EXIT_CODES.notFound : EXIT_CODES.notExecutable;
  }
}

function passSignals(child: ChildProcess): { wasAskedToEnd(): boolean; stop(): void } {
  let wasAskedToEnd = false;
  const pass = (signal: NodeJS.Signals): void => {
    const isKey = signal === 'SIGINT' || signal === 'SIGQUIT';
    wasAskedToEnd ||= isKey || signal === 'SIGTERM';
    // The terminal has sent it to both, and many programs skip their cleanup at a second one.
    if (!isKey || !isInForeground()) child.kill(signal);
  };
  for (const signal of PASSED_SIGNALS) process.on(signal, pass);
  return {
    wasAskedToEnd: () => wasAskedToEnd,
    stop() {
      for (const signal of PASSED_SIGNALS) process.off(signal, pass);
    },
  };
}
