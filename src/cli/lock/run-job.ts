import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, constants, statSync } from 'node:fs';
import { join } from 'node:path';
import { describeSystemError, isNotFoundError, isPermissionError } from '../../lib/fs-errors.ts';
import { JOB_VARIABLE } from '../../operate/local/names.ts';
import { getUserEnvironment } from '../environment.ts';
import type { Output } from '../io/output.ts';
import { errorMessage } from '../io/paragraph.ts';
import { IS_UNDER_NOHUP } from '../io/signals.ts';
import type { Job } from './job.ts';
import { SignalRelay } from './signal-relay.ts';

const WAIT_NOTE_MS = 5_000;

/** The exit codes that shells use for a command that cannot be run. */
const EXIT_CODES = { notExecutable: 126, notFound: 127 } as const;

/** The exit code of a command, or the signal that killed it. */
export type ExitStatus = number | NodeJS.Signals;

export interface JobCommand {
  readonly argv: readonly string[];
  readonly extraEnv: NodeJS.ProcessEnv;
  note(output: Output): void;
  onStart(): void;
}

/** Runs the command. If it was killed or asked to stop, also stops its descendants, and waits until `lockLost`. */
export async function runJob(job: Job, command: JobCommand, lockLost?: AbortSignal): Promise<ExitStatus> {
  const { argv, note } = command;
  // Descendants inherit the job id, by which they can be found. With nested jobs, the variable lists several ids.
  const jobIds = `${process.env[JOB_VARIABLE] ?? ''} ${job.id}`.trim();
  const env: NodeJS.ProcessEnv = { ...getUserEnvironment(), [JOB_VARIABLE]: jobIds, ...command.extraEnv };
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
    if (((await relay.wasStopped(signal ?? code)) || signal !== null) && !lockLost?.aborted) {
      relay.stopRemainingProcesses();
      const activity = lockLost === undefined ? 'Waiting' : 'Holding the lock';
      const describeWait = () => `${activity} until these processes exit: ${job.scanPids().join(', ')}.`;
      const noteTimer = setTimeout(() => note(describeWait()), WAIT_NOTE_MS);
      await job.waitForExit(lockLost);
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

function reportSpawnFailure(file: string, error: unknown, note: JobCommand['note']): number {
  const reason = isPermissionError(error) ? 'it is not executable' : describeSystemError(error);
  note(
    errorMessage(
      `Could not run ${JSON.stringify(file)}: ${isNotFoundError(error) ? 'there is no such program' : reason}.`,
    ),
  );
  return isNotFoundError(error) ? EXIT_CODES.notFound : EXIT_CODES.notExecutable;
}
