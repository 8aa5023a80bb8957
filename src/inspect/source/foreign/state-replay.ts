import { dirname } from 'node:path';
import { RaftError } from '../../../lib/errors.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import type { LogReplay, ReplayedEntry, StateRequest } from '../../replay/log-replay.ts';
import type { ForeignEffect, SavedReplay } from '../../systems/foreign-replay.ts';
import type { ForeignFormat, ForeignReader } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import { ForeignRecorder } from './key-history.ts';
import type { LastEntryEstimate } from './log-times.ts';
import { readForeignBatches } from './read.ts';
import { readLogTimes } from './read-times.ts';
import { createServerFiles } from './server-files.ts';

/**
 * Starts a replay of a foreign log for the goal `state`, from the newest saved state at or before the requested
 * entry. The batches throw `unsupported` if the log's start was compacted and there is no such state.
 */
export async function openStateReplay(
  location: LogLocation,
  format: ForeignFormat,
  { at: until, isWanted, progress }: StateRequest,
): Promise<LogReplay<ForeignEffect>> {
  const last = until instanceof Date ? await findLastEntryByTime(location, until) : undefined;
  const at = until instanceof Date ? last?.index : until;
  const { saved, newer } = await findSavedState(location, at, isWanted);
  const start = { index: saved?.index ?? 0n, term: saved?.term ?? 0n };
  const replay = saved?.replay ?? format.createReplay({ isWhole: true, isWanted });
  let hasEarlierState = false;
  const onStartKnown = (reader: ForeignReader) => {
    hasEarlierState = reader.hasEarlierState === true;
  };
  async function* applyEntries(): AsyncGenerator<readonly ReplayedEntry<ForeignEffect>[], void> {
    let { index } = start;
    for await (const batch of readForeignBatches(location, onStartKnown)) {
      for (const found of batch) {
        progress?.(found);
        const { item } = found;
        if (item.type === 'problem' || item.isOverwritten === true || item.frame.index <= index) continue;
        const { frame } = item;
        if (index === at) return;
        const isNext = frame.index === index + 1n;
        if (index === start.index && (!isNext || (saved === undefined && hasEarlierState)))
          throw createUnknownStateError(location, newer.filter((each) => each >= frame.index - 1n).at(-1));
        if (!isNext) throw createLogGapError(location, index);
        index = frame.index;
        yield [{ found, frame, effect: replay.apply(frame) }];
      }
    }
  }
  return {
    start,
    note: last && describeTimeUncertainty(last),
    gaps: { startIndex: start.index, isStartUnknown: false, resumptions: [] },
    batches: applyEntries(),
    listItems: () => replay.listItems(),
    createRecorder: (options) => new ForeignRecorder(format, options),
  };
}

function describeTimeUncertainty({ index, mayBeThrough = index }: LastEntryEstimate): string | undefined {
  return mayBeThrough <= index
    ? undefined
    : `Entries of this log have no times. Those up to index ${mayBeThrough} may be from before that time, too.`;
}

/**
 * Finds the newest saved state at or before `at`, if any. `newer` lists the indexes of the saved states that were
 * skipped, newest first.
 */
async function findSavedState(
  { segments: [{ path, format }] }: LogLocation,
  at: bigint | undefined,
  isWanted: StateRequest['isWanted'],
): Promise<{ readonly saved?: SavedReplay; readonly newer: readonly bigint[] }> {
  const newer: bigint[] = [];
  for (const state of (await format?.listSavedStates?.(createServerFiles(dirname(path)))) ?? []) {
    const isNewer = at !== undefined && state.index !== undefined && state.index > at;
    const saved = isNewer ? undefined : await state.read(isWanted);
    const index = saved?.index ?? state.index;
    if (saved !== undefined && (at === undefined || saved.index <= at)) return { saved, newer };
    if (index !== undefined) newer.push(index);
  }
  return { newer };
}

function createLogGapError(location: LogLocation, index: bigint): RaftError {
  return new RaftError('damaged', `${location.path} cannot be replayed beyond index ${index}.`, {
    suggestions: [`raft log verify ${quoteShellArg(location.path)}`],
  });
}

function createUnknownStateError(location: LogLocation, knownFrom: bigint | undefined): RaftError {
  const first = 'The log does not begin with its first entry';
  return knownFrom === undefined
    ? new RaftError('unsupported', `${first}, and there is no whole state beside it.`, {
        suggestions: [`raft log verify ${quoteShellArg(location.path)}`],
      })
    : new RaftError('unsupported', `${first}, so the state is known from index ${knownFrom} on.`, {
        suggestions: ['Use a later index or time, or a backup from before.'],
      });
}

/** Finds the last entry written by `time`. Throws `usage` if the log's time hints do not determine it. */
async function findLastEntryByTime(location: LogLocation, time: Date): Promise<LastEntryEstimate> {
  const { times, lastIndex } = await readLogTimes(location);
  const last = times.findLastEntryBy(time.getTime(), lastIndex);
  if (last !== undefined) return last;
  throw new RaftError(
    'usage',
    `Nothing in ${location.path} tells which entries are older than ${time.toISOString()}.`,
    {
      suggestions: ['Use an index: --at INDEX'],
    },
  );
}
