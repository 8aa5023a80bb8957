import { once } from 'node:events';
import { linkSignals } from '../lib/abort.ts';
import { createUsageError, getErrorMessage, toRaftError } from '../lib/errors.ts';
import { checkCall } from '../lib/sys/known-options.ts';
import { sleep } from '../lib/sys/sleep.ts';
import type { RaftClient, Store } from './client-types.ts';
import { isCausedByAbort } from './coordination/kv-connection.ts';
import type { ElectOptions, Lock } from './coordination/types.ts';
import { ADVICE } from './option-names.ts';

/** Keeps a task that always fails from flooding the log with elections. */
const CAMPAIGN_PAUSE_MS = 1_000;

/**
 * Runs `task` whenever this client wins the election `name`. A task that returns keeps the election. After a loss or a
 * throw, it aborts the task's signal, waits for the task to settle, releases the election, and campaigns again a second
 * later. A throw also emits a process warning. When `options.signal` aborts or the client is closed, it stops the task
 * in the same way, and resolves. Errors: those of `elect`.
 */
export async function whileElected(
  client: RaftClient | Store,
  name: string,
  task: (signal: AbortSignal, lock: Lock) => unknown,
  options?: ElectOptions,
): Promise<void> {
  if (typeof task !== 'function') throw createUsageError(`whileElected got no function to run. ${ADVICE.whileElected}`);
  const known = ['ttlMs', 'owner', 'signal', 'onWait'];
  checkCall('whileElected', arguments, 3, known, ADVICE.whileElected);
  const signal = options?.signal;
  while (!signal?.aborted) {
    const lock = await client.elect(name, options).catch((error: unknown) => {
      // `elect` waits for a node that stops, so this code means that the signal aborted or the client was closed.
      if (toRaftError(error).code !== 'stopping') throw error;
    });
    if (!lock) return;
    const stop = new AbortController();
    const unlink = linkSignals(stop, lock.signal, signal);
    try {
      if (!stop.signal.aborted) await task(stop.signal, lock);
      if (!stop.signal.aborted) await once(stop.signal, 'abort');
    } catch (error) {
      const message = `The task of whileElected(${JSON.stringify(name)}) failed: ${getErrorMessage(error)}`;
      if (!isCausedByAbort(error, stop.signal)) process.emitWarning(message, 'RaftWarning');
    }
    stop.abort();
    unlink();
    await lock.release();
    await sleep(CAMPAIGN_PAUSE_MS, signal);
  }
}
