import { RaftError } from '../../../lib/errors.ts';
import { decodeEntryPayload, getPayloadTimeMs } from '../entry/payload.ts';
import type { LogLocation } from '../locate.ts';
import { readLog } from '../read-log.ts';
import { type Replay, type ReplayOptions, type ReplayStartOptions, startReplay } from './replay.ts';
import { TimeSearch } from './time-search.ts';

export interface BoundedReplay {
  readonly replay: Replay;
  /** The index of the last entry to apply; undefined for the end of the log. */
  readonly at: bigint | undefined;
  /** A caveat for the user if the last entries up to `at` have no timestamp. */
  readonly note: string | undefined;
}

/** Starts a replay that stops at the index or time `at`. By default, it runs to the end of the log. */
export async function startBoundedReplay(
  location: LogLocation,
  { at, ...options }: Omit<ReplayOptions & ReplayStartOptions, 'at'> & { readonly at?: bigint | Date | undefined },
): Promise<BoundedReplay> {
  if (at instanceof Date) return await startReplayToTime(location, at, options);
  return { replay: await startReplay(location, { ...options, at }), at, note: undefined };
}

/**
 * Starts a replay that stops just before the first entry that is later than `time`. Errors: `usage` if no entry has a
 * timestamp, or if the clock went backwards and passed `time` more than once; `unsupported` if a snapshot has replaced
 * the entries at that time.
 */
export async function startReplayToTime(
  location: LogLocation,
  time: Date,
  { machine, ...options }: Omit<ReplayOptions & ReplayStartOptions, 'at'> = {},
): Promise<BoundedReplay> {
  const search = await searchLogByTime(location, time, options);
  const stopIndex = search.findIndex(/* suggestedIndexFlag */ '--at') ?? 0n;
  const { lastTimestampedIndex } = search;
  const replay = await startReplay(location, { at: stopIndex, machine });
  const timeCaveat =
    stopIndex > lastTimestampedIndex
      ? `The entries from index ${lastTimestampedIndex + 1n} to ${stopIndex} have no timestamp, and may be after this time.`
      : undefined;
  // A snapshot records the highest timestamp so far, which stays too high if a leader's clock was ever ahead.
  const isAfterSnapshot = replay.startTimeMs <= time.getTime() || lastTimestampedIndex >= replay.startIndex;
  if (isAfterSnapshot) return { replay, at: stopIndex, note: timeCaveat };
  throw new RaftError(
    'unsupported',
    `The state at this time is unknown: a snapshot has replaced the log up to index ${replay.startIndex}, which is later.`,
    { suggestions: ['Use a later time, or an index: --at INDEX'] },
  );
}

async function searchLogByTime(
  location: LogLocation,
  time: Date,
  { progress, ...options }: Omit<ReplayOptions, 'at'>,
): Promise<TimeSearch> {
  const search = new TimeSearch(time.getTime());
  let lastIndex = 0n;
  let hasSeenTimestamp = false;
  for await (const segmentItem of readLog(location, options)) {
    progress?.(segmentItem);
    if (segmentItem.item.type === 'problem') continue;
    lastIndex = segmentItem.item.frame.index;
    const entryTimeMs = getPayloadTimeMs(decodeEntryPayload(segmentItem.item.frame));
    if (entryTimeMs === undefined) continue;
    hasSeenTimestamp = true;
    search.observe(lastIndex, entryTimeMs);
  }
  if (!hasSeenTimestamp)
    throw new RaftError('usage', `No entry in ${location.path} has a timestamp.`, {
      suggestions: ['Use an index: --at INDEX'],
    });
  search.observeEnd(lastIndex);
  return search;
}
