import { sleep } from '../../lib/sys/sleep.ts';
import { createLogSource } from './create-source.ts';
import type { LogLocation } from './locate.ts';
import type { TailEvent } from './native-tailer.ts';
import type { ReadOptions } from './read-log.ts';

export interface TailLogOptions extends ReadOptions {
  /** Ends the iteration without an error. */
  readonly signal?: AbortSignal;
  readonly pollMs?: number;
  /** Called whenever all that the log has so far has been yielded. */
  readonly onCaughtUp?: () => Promise<void> | void;
}

/** The default polling interval: responsive for a user, and negligible load for the node. */
export const TAIL_POLL_INTERVAL_MS = 100;

/**
 * Yields all entries and damage of a log, then follows it like `tail -f`, across segments and truncations. Damage at
 * the tail may be a write in progress, so it is reported only if it is unchanged between two polls.
 */
export async function* tailLog(
  location: LogLocation,
  { signal, pollMs = TAIL_POLL_INTERVAL_MS, onCaughtUp, ...options }: TailLogOptions = {},
): AsyncGenerator<TailEvent, void> {
  const tailer = createLogSource(location).createTailer(options);
  const isAborted = () => signal?.aborted === true;
  while (!isAborted()) {
    for await (const event of tailer.poll()) {
      if (isAborted()) return;
      yield event;
    }
    await onCaughtUp?.();
    await sleep(pollMs, signal);
  }
}
