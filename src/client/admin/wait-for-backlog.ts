import { BacklogError } from '../../lib/errors.ts';
import type { Deadline } from '../deadline.ts';

/** How long one request for a transfer waits for its target to apply its log. */
export const BACKLOG_WAIT_MS = 1_000;

/**
 * Repeats a request for a transfer while its target has a backlog. A node cannot tell that its caller has left, so one
 * long request could move the leadership long after it was cancelled.
 */
export async function waitForBacklog<T>(
  send: (timeoutMs: number) => Promise<T>,
  deadline: Deadline,
  onBacklog?: (entries: number) => void,
): Promise<T> {
  for (;;) {
    const timeoutMs = Math.ceil(deadline.getRemainingMs());
    try {
      return await send(timeoutMs);
    } catch (error) {
      const tookMs = timeoutMs - deadline.getRemainingMs();
      // A last attempt that runs out of time would turn a certain refusal into an unknown outcome.
      if (!(error instanceof BacklogError) || deadline.getRemainingMs() < 2 * tookMs) throw error;
      onBacklog?.(error.backlog);
    }
  }
}
