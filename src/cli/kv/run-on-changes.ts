import { randomUUID } from 'node:crypto';
import type { RaftClient } from '../../client/client-types.ts';
import type { WatchNotice, WatchOptions } from '../../client/watch.ts';
import { RollbackError } from '../../client/watch-rollback.ts';
import { type RaftErrorCode, toRaftError } from '../../lib/errors.ts';
import { requireSignals } from '../../lib/sys/platform/signals.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { getSignalExitCode } from '../io/signals.ts';
import { rejectAlteredBytes } from '../lock/inheritance.ts';
import { Job } from '../lock/job.ts';
import { type JobCommand, runJob } from '../lock/run-job.ts';
import { onRelayedSignal } from '../lock/signal-relay.ts';
import { RunSchedule } from './run-schedule.ts';

const REWATCH_PAUSE_MS = 500;

/** A new watch would fail in the same way. */
const FATAL_CODES: readonly RaftErrorCode[] = ['not-permitted', 'configuration', 'unsupported', 'bad-request'];

/** Runs the command of `raft kv watch` until a signal stops it, and returns raft's exit code. */
export async function runOnChanges(client: RaftClient, watch: WatchOptions, command: Omit<JobCommand, 'onStart'>) {
  requireSignals('To stop its command, raft kv watch');
  rejectAlteredBytes();
  const stop = new AbortController();
  onRelayedSignal((signal) => signal.startsWith('SIGUSR') || stop.abort(getSignalExitCode(signal)));
  let hasEverStarted = false;
  const tryRun = async (pauseMs: number): Promise<boolean> => {
    const status = await runJob(new Job(randomUUID()), { ...command, onStart: () => (hasEverStarted = true) });
    if (!hasEverStarted) stop.abort(status);
    if (status !== 0 && !stop.signal.aborted)
      command.note(`The command failed (${status}). It runs again within ${pauseMs / 1_000}s.`);
    return status === 0;
  };
  const schedule = new RunSchedule();
  keepWatching(client, { ...watch, signal: stop.signal }, schedule.request).catch((error) => stop.abort(error));
  await schedule.serve(tryRun, stop.signal);
  if (typeof stop.signal.reason !== 'number') throw stop.signal.reason;
  return stop.signal.reason;
}

/** Calls `onChange` after each change, and whenever a new watch has begun, because it cannot tell what came before. */
async function keepWatching(client: RaftClient, watch: WatchOptions, onChange: () => void): Promise<void> {
  let hasEverBegun = false;
  while (!watch.signal?.aborted) {
    let hasBegun = false;
    const onNotice = (notice: WatchNotice): void => {
      watch.onNotice?.(notice);
      // The first notice is always `watching`.
      if (!hasBegun) onChange();
      hasBegun = hasEverBegun = true;
    };
    try {
      for await (const _ of client.watchBatches({ ...watch, onNotice })) onChange();
    } catch (error) {
      const reason = toRaftError(error);
      if (!hasEverBegun || (FATAL_CODES.includes(reason.code) && !(error instanceof RollbackError))) throw error;
      if (hasBegun) watch.onNotice?.({ type: 'waiting', reason });
    }
    await sleep(REWATCH_PAUSE_MS, watch.signal);
  }
}
