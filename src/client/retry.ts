import type { RaftError } from '../lib/errors.ts';
import { type CallKind, createCancelledCallError, createDeadlineError, type Deadline } from './deadline.ts';
import type { AttemptOutcome } from './response-outcome.ts';

/** Pauses between attempts. The last one repeats. */
const RETRY_BACKOFF_MS: readonly number[] = [20, 50, 100, 200];

/**
 * Repeats `attempt` until it succeeds or the deadline passes. `attempt` returns undefined if no server knows a
 * leader.
 */
export async function retryUntilDone<T>(
  call: CallKind,
  deadline: Deadline,
  attempt: () => Promise<AttemptOutcome<T> | undefined>,
): Promise<T> {
  let lastError: RaftError | undefined;
  for (let round = 0; ; round++) {
    const outcome = await attempt();
    if (outcome?.type === 'done') return outcome.value;
    lastError = outcome?.error ?? lastError;
    const pauseMs = RETRY_BACKOFF_MS[Math.min(round, RETRY_BACKOFF_MS.length - 1)] ?? 0;
    if (deadline.getRemainingMs() <= pauseMs) throw createDeadlineError(call, deadline, lastError);
    await deadline.sleep(pauseMs);
    if (deadline.isCancelled) throw createCancelledCallError(call);
  }
}
