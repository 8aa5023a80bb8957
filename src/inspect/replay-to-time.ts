import { RaftError } from '../lib/errors.ts';
import { EntryClock } from './entry-clock.ts';
import type { LogLocation } from './locate.ts';
import { readLog } from './read-log.ts';
import { beginReplay, type Replay, type ReplayOptions } from './replay.ts';

/** A replay that has begun, and the index at which it has to end. */
export interface BoundedReplay {
  readonly replay: Replay;
  readonly at: bigint;
  /** A caveat if the last entries up to `at` have no time of their own. */
  readonly note: string | undefined;
}

const NOTHING = { at: 0n, timedIndex: 0n };

/**
 * Begins a replay that ends with the last entry before a later one. Errors: `usage` if the clock went back, so that
 * there are several such entries, or if no entry has a time; `unsupported` if a snapshot has replaced that part of the
 * log.
 */
export async function beginReplayToTime(
  location: LogLocation,
  time: Date,
  options: Omit<ReplayOptions, 'at'> = {},
): Promise<BoundedReplay> {
  const [{ at, timedIndex } = NOTHING, ...others] = await indexesAt(location, time, options);
  if (others.length > 0)
    throw new RaftError(
      'usage',
      `The clock went back, so the log was at this time more than once: after index ${[at, ...others.map((other) => other.at)].join(', ')}.`,
      { suggestions: ['Choose one of them: --at INDEX'] },
    );
  const replay = await beginReplay(location, { at });
  const note =
    at > timedIndex
      ? `The entries from index ${timedIndex + 1n} to ${at} have no time of their own, and may be later.`
      : undefined;
  if (replay.startTimeMs <= time.getTime()) return { replay, at, note };
  throw new RaftError(
    'unsupported',
    `The state at this time is unknown: a snapshot has replaced the log up to index ${replay.startIndex}, which is later.`,
    { suggestions: ['Use a later time, or an index: --at INDEX'] },
  );
}

/** The indexes after which the log was at a time: the next entry is later, or there is none. */
async function indexesAt(
  location: LogLocation,
  time: Date,
  { progress, ...options }: Omit<ReplayOptions, 'at'>,
): Promise<readonly { at: bigint; timedIndex: bigint }[]> {
  const clock = new EntryClock();
  const indexes: { at: bigint; timedIndex: bigint }[] = [];
  let lastIndex = 0n;
  let timeMs: number | undefined;
  let isLater = false;
  for await (const found of readLog(location, options)) {
    progress?.(found);
    if (found.item.type === 'problem') continue;
    const wasLater = isLater;
    const { timedIndex } = clock;
    lastIndex = found.item.frame.index;
    timeMs = clock.see(found.item.frame);
    isLater = timeMs !== undefined && timeMs > time.getTime();
    if (isLater && !wasLater) indexes.push({ at: lastIndex - 1n, timedIndex });
  }
  if (timeMs === undefined)
    throw new RaftError('usage', `No entry of ${location.path} has a time.`, {
      suggestions: ['Use an index: --at INDEX'],
    });
  return isLater ? indexes : [...indexes, { at: lastIndex, timedIndex: clock.timedIndex }];
}
