import { sleep } from '../../lib/sys/sleep.ts';
import type { LogLocation } from './locate.ts';
import type { FollowEvent } from './own-follower.ts';
import { sourceOf } from './source-of.ts';

export interface FollowOptions {
  /** Ends the iteration without an error. */
  readonly signal?: AbortSignal;
  /** Time between two looks at the file, in milliseconds. */
  readonly pollMs?: number;
}

/** Soon enough for a person, and no load for the node. */
export const FOLLOW_POLL_MS = 100;

/**
 * All items of a log, then what is appended, like `tail -f`. It continues in the next segment, and after a node
 * replaced entries. It waits for unfinished writes. Other damage at the end is reported once it stays the same between
 * two looks, because it can be an unfinished write too.
 */
export async function* followLog(
  location: LogLocation,
  { signal, pollMs = FOLLOW_POLL_MS }: FollowOptions = {},
): AsyncGenerator<FollowEvent, void> {
  const follower = sourceOf(location).follower();
  const isOver = () => signal?.aborted === true;
  while (!isOver()) {
    for await (const event of follower.look()) {
      if (isOver()) return;
      yield event;
    }
    await sleep(pollMs, signal);
  }
}
