import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { Lock } from '../../client/coordination/types.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { describeSystemError, isNotFoundError, isPermissionError } from '../../lib/fs-errors.ts';
import { JOB_VARIABLE } from '../../operate/local/names.ts';
import { getUserEnvironment } from '../environment.ts';
import { Guard, ORDER_MS } from './guard.ts';
import { isInForeground, Job } from './job.ts';

const PASSED_SIGNALS = ['SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const;

/** A lock is given up with a third of its time left. The job may use half of that to end. The rest is for delays. */
const GRACE_PART = 1 / 6;

/** As shells have them. */
const EXIT_CODES = { notExecutable: 126, notFound: 127 } as const;

/** How a command has ended: its exit code, or the signal. */
export type Ending = number | NodeJS.Signals;

export interface LockedCommand {
  readonly words: readonly string[];
  /** More variables for it. */
  readonly variables: NodeJS.ProcessEnv;
  note(text: string): void;
}

/** Runs a command while a lock is held. If that is lost, it ends the command and its processes, and throws `lease-lost`. */
export async function runLocked(
  lock: Lock,
  { words: [file = '', ...words], variables, note }: LockedCommand,
): Promise<Ending> {
  const mark = randomUUID();
  const job = new Job(mark);
  const graceMs = GRACE_PART * lock.ttlMs;
  const killInMs = () => lock.remainingMs() - graceMs;
  const isLost = () => lock.remainingMs() === 0 || lock.signal.aborted;
  const guard = new Guard(() => {
    if (!isLost()) note('The guard process has ended. If raft lock is killed now, the command goes on.');
  });
  const order = () => guard.order({ mark, pids: job.known(), graceMs, killInMs: killInMs() });
  const lost = once(lock.signal, 'abort').then(() => undefined);
  const timer = setInterval(order, ORDER_MS);
  let child: ChildProcess | undefined;
  const signals = passSignals(job, (signal) => child?.kill(signal));
  const run = async (): Promise<Ending> => {
    order();
    child = spawn(file, words, { stdio: 'inherit', env: { ...environmentOf(lock, mark), ...variables } });
    if (child.pid !== undefined) job.add(child.pid);
    order();
    const [code, signal] = await once(child, 'exit');
    return signal ?? code;
  };
  try {
    const ending = await Promise.race([run().catch((error: unknown) => notStarted(file, error, note)), lost]);
    // The guard may have been first.
    const wasLost = ending === undefined || isLost();
    // A shell that a signal ends leaves its children behind. One that ends by itself may have started a service on purpose.
    if (wasLost || typeof ending === 'string' || signals.wasAskedToEnd())
      await job.end(Math.min(graceMs, killInMs()));
    if (!wasLost) return ending;
    const { message, suggestions } = toRaftError(lock.signal.reason);
    throw new RaftError('lease-lost', `${message} The command may not have finished.`, { suggestions });
  } finally {
    clearInterval(timer);
    signals.stop();
    guard.dismiss();
  }
}

function environmentOf({ name, token, slot }: Lock, mark: string): NodeJS.ProcessEnv {
  return {
    ...getUserEnvironment(),
    RAFT_LOCK_NAME: name,
    RAFT_LOCK_TOKEN: String(token),
    RAFT_LOCK_SLOT: String(slot),
    [JOB_VARIABLE]: `${process.env[JOB_VARIABLE] ?? ''} ${mark}`.trim(),
  };
}

function notStarted(file: string, error: unknown, note: LockedCommand['note']): number {
  const other = isPermissionError(error) ? 'it is not executable' : describeSystemError(error);
  note(
    `Error: Could not run ${JSON.stringify(file)}: ${isNotFoundError(error) ? 'there is no such program' : other}.`,
  );
  return isNotFoundError(error) ? EXIT_CODES.notFound : EXIT_CODES.notExecutable;
}

function passSignals(
  job: Job,
  send: (signal: NodeJS.Signals) => void,
): { wasAskedToEnd(): boolean; stop(): void } {
  let wasAskedToEnd = false;
  const pass = (signal: NodeJS.Signals): void => {
    const isKey = signal === 'SIGINT' || signal === 'SIGQUIT';
    wasAskedToEnd ||= !signal.startsWith('SIGUSR');
    // While their parents still run.
    job.find();
    // The terminal has sent it to both, and many programs skip their cleanup at a second one.
    if (!isKey || !isInForeground()) send(signal);
  };
  for (const signal of PASSED_SIGNALS) process.on(signal, pass);
  return {
    wasAskedToEnd: () => wasAskedToEnd,
    stop() {
      for (const signal of PASSED_SIGNALS) process.off(signal, pass);
    },
  };
}
