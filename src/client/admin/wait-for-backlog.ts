import { BacklogError } from '../../lib/errors.ts';
import type { BacklogWait } from '../../raft/service.ts';
import type { Deadline } from '../deadline.ts';

/** How long one request for a transfer waits for its target to apply its log. */
const BACKLOG_WAIT_MS = 500;

/** The last request must leave time for its refusal to arrive, so it begins while this many would still fit. */
const LAST_REQUESTS = 3;

/**
 * Repeats a request for a transfer while its target has a backlog. A node cannot tell that its caller has left, so one
 * long request could move the leadership long after it was cancelled.
 */
export async function waitForBacklog<T>(
  send: (wait: BacklogWait, timeoutMs: number) => Promise<T>,
  deadline: Deadline,
  onBacklog?: (entries: number) => void,
): Promise<T> {
  let [wait, tookMs]: [BacklogWait, number] = [{}, BACKLOG_WAIT_MS];
  for (;;) {
    const timeoutMs = Math.ceil(deadline.getRemainingMs());
    const isLast = timeoutMs < LAST_REQUESTS * tookMs;
    try {
      return await send(isLast ? wait : { ...wait, waitMs: BACKLOG_WAIT_MS }, timeoutMs);
    } catch (error) {
      if (isLast || !(error instanceof BacklogError)) throw error;
      onBacklog?.(error.backlog.entries);
      wait = { throughIndex: error.backlog.throughIndex };
      tookMs = timeoutMs - deadline.getRemainingMs();
    }
  }
}
