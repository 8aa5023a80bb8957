import type { KeyState } from './key-state.ts';
import type { ReplaySource, StateRequest } from './log-replay.ts';

/** Replays a log and returns the keys after an entry or at a time. Errors: `usage`, `unsupported`, `damaged`. */
export async function readKeyState(
  source: ReplaySource,
  options: Omit<StateRequest, 'goal'>,
): Promise<KeyState> {
  const replay = await source.replay({ ...options, goal: 'state' });
  let last = replay.start;
  for await (const batch of replay.batches) last = batch.at(-1)?.frame ?? last;
  return { index: last.index, term: last.term, items: replay.listItems(), note: replay.note };
}
