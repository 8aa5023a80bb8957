import type { KeyState, StateOptions } from './key-state.ts';
import type { LogLocation } from './locate.ts';
import { beginReplay, replayLog } from './replay.ts';
import { beginReplayToTime } from './replay-to-time.ts';

/** The keys after an entry in a log of this program. Errors: those of `beginReplay` and `beginReplayToTime`. */
export async function stateAfter(
  location: LogLocation,
  { at, isWanted: _, ...options }: StateOptions,
): Promise<KeyState> {
  const begun = at instanceof Date ? await beginReplayToTime(location, at, options) : undefined;
  const last = at instanceof Date ? begun?.at : at;
  const replay = begun?.replay ?? (await beginReplay(location, { at: last }));
  let [index, term] = [replay.startIndex, replay.startTerm];
  for await (const { frame } of replayLog(location, replay, { ...options, at: last }))
    ({ index, term } = frame);
  const items = [...replay.items()].map(([key, item]) => ({ key, ...item }));
  const isUntimed = begun !== undefined && begun.at > begun.timedIndex;
  const note = isUntimed
    ? `The entries from index ${begun.timedIndex + 1n} to ${begun.at} have no time of their own, and may be later.`
    : undefined;
  return { index, term, items, note };
}
