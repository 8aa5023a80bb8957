import { randomUUID } from 'node:crypto';
import type { RaftClient } from '../../client/client-types.ts';
import { canWatchAgain } from '../../client/follow-prefix.ts';
import type { WatchNotice, WatchOptions } from '../../client/watch.ts';
import { RaftError } from '../../lib/errors.ts';
import { requireSignals } from '../../lib/sys/platform/signals.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { getSignalExitCode } from '../io/signals.ts';
import { rejectAlteredBytes } from '../lock/inheritance.ts';
import { Job } from '../lock/job.ts';
import { type ExitStatus, type JobCommand, runJob } from '../lock/run-job.ts';
import { onRelayedSignal } from '../lock/signal-relay.ts';
import { WatchdogProcess } from '../lock/watchdog.ts';
import { RunSchedule } from './run-schedule.ts';

const REWATCH_PAUSE_MS = 500;

/** No lock can expire here, so the watchdog acts only when raft has died. A successor may start at once. */
const GUARD = { killInMs: Number.MAX_SAFE_INTEGER, graceMs: 1_000 };

/**
 * Runs the command of `raft kv watch` until a signal stops it, and returns raft's exit code. Waits for the cluster
 * without end, or at the start for `watch.timeoutMs`.
 */
export async function runOnChanges(client: RaftClient, watch: WatchOptions, command: Omit<JobCommand, 'onStart'>) {
  requireSignals('To stop its command, raft kv watch');
  rejectAlteredBytes();
  const stop = new AbortController();
  let exitCode: number | undefined;
  const exitWith = (status: ExitStatus) => {
    exitCode ??= typeof status === 'string' ? getSignalExitCode(status) : status;
    stop.abort();
  };
  onRelayedSignal((signal) => signal.startsWith('SIGUSR') || exitWith(signal));
  const watchdog = new WatchdogProcess(() =>
    command.note('The guard process has exited. If raft is killed now, the command keeps running.'),
  );
  let hasEverStarted = false;
  const tryRun = async (pauseMs: number): Promise<boolean> => {
    const isGuarded = await watchdog.started;
    if (stop.signal.aborted) return true;
    if (!isGuarded) throw new RaftError('unexpected', 'The guard process did not start, so the command was not run.');
    const status = await runGuarded(watchdog, { ...command, onStart: () => (hasEverStarted = true) });
    if (!hasEverStarted) exitWith(status);
    if (status !== 0 && !stop.signal.aborted)
      command.note(`The command failed (${status}). It runs again within ${pauseMs / 1_000}s.`);
    return status === 0;
  };
  const schedule = new RunSchedule((waitedMs) =>
    command.note(`A change has waited ${waitedMs / 1_000}s for the command to end. Runs never overlap.`),
  );
  const tasks = [
    keepWatching(client, { ...watch, signal: stop.signal }, schedule.request),
    schedule.serve(tryRun, stop.signal),
  ];
  const results = await Promise.allSettled(tasks.map((task) => task.finally(() => stop.abort())));
  watchdog.stop();
  for (const result of results) if (result.status === 'rejected') throw result.reason;
  return exitCode;
}

async function runGuarded(watchdog: WatchdogProcess, command: JobCommand): Promise<ExitStatus> {
  const guard = (job: Job) => watchdog.sendHeartbeat({ mark: job.id, pids: job.pruneExitedPids(), ...GUARD });
  const job = new Job(randomUUID());
  const onStart = () => {
    guard(job);
    command.onStart();
  };
  guard(job);
  // What a finished run leaves behind may be a service, so the watchdog forgets it.
  return await runJob(job, { ...command, onStart }).finally(() => guard(new Job(randomUUID())));
}

/** Calls `onChange` after each change, and whenever a new watch has begun, because it cannot tell what came before. */
async function keepWatching(client: RaftClient, watch: WatchOptions, onChange: () => void): Promise<void> {
  let startDeadlineMs = performance.now() + (watch.timeoutMs ?? Infinity);
  for (let isFirst = true; !watch.signal?.aborted; isFirst = false) {
    let hasBegun = false;
    const onNotice = (notice: WatchNotice): void => {
      watch.onNotice?.(notice);
      // The first notice is always `watching`.
      if (!hasBegun) onChange();
      hasBegun = true;
      startDeadlineMs = Infinity;
    };
    try {
      for await (const _ of client.watchBatches({ ...watch, onNotice })) onChange();
    } catch (error) {
      if (watch.signal?.aborted) return;
      if (!canWatchAgain(error) || performance.now() >= startDeadlineMs) throw error;
      if (hasBegun || isFirst) watch.onNotice?.({ type: 'waiting', reason: error });
    }
    await sleep(REWATCH_PAUSE_MS, watch.signal);
  }
}
