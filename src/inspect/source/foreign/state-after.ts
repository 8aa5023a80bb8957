import { dirname } from 'node:path';
import { RaftError } from '../../../lib/errors.ts';
import { quoteShellArg } from '../../../lib/text/shell-word.ts';
import type { LogReplay, ReplayedEntry, StateRequest } from '../../replay/log-replay.ts';
import type { ForeignEffect, SavedReplay } from '../../systems/foreign-replay.ts';
import type { ForeignFormat, ForeignReader } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import { ForeignRecorder } from './key-history.ts';
import type { LastEntry } from './log-times.ts';
import { readForeignPieces } from './read.ts';
import { readTimes } from './read-times.ts';
import { serverFiles } from './server-files.ts';

/**
 * Starts a replay of the log of another system for the goal `state`, from the newest saved state that is not after the
 * requested entry. Its batches fail with `unsupported` if the log begins later and there is no such state.
 */
export async function openStateReplay(
  location: LogLocation,
  format: ForeignFormat,
  { at: until, isWanted, progress }: StateRequest,
): Promise<LogReplay<ForeignEffect>> {
  const last = until instanceof Date ? await lastBy(location, until) : undefined;
  const at = until instanceof Date ? last?.index : until;
  const { saved, newer } = await savedBefore(location, at, isWanted);
  const start = { index: saved?.index ?? 0n, term: saved?.term ?? 0n };
  const replay = saved?.replay ?? format.replay({ isWhole: true, isWanted });
  let hasEarlierState = false;
  const learn = (reader: ForeignReader) => {
    hasEarlierState = reader.hasEarlierState === true;
  };
  async function* applyEntries(): AsyncGenerator<readonly ReplayedEntry<ForeignEffect>[], void> {
    let { index } = start;
    for await (const piece of readForeignPieces(location, learn)) {
      for (const found of piece) {
        progress?.(found);
        const { item } = found;
        if (item.type === 'problem' || item.isOverwritten === true || item.frame.index <= index) continue;
        const { frame } = item;
        if (index === at) return;
        const isNext = frame.index === index + 1n;
        if (index === start.index && (!isNext || (saved === undefined && hasEarlierState)))
          throw unknownState(location, newer.filter((each) => each >= frame.index - 1n).at(-1));
        if (!isNext) throw notWhole(location, index);
        index = frame.index;
        yield [{ found, frame, effect: replay.apply(frame) }];
      }
    }
  }
  return {
    start,
    note: last && noteOn(last),
    gaps: { startIndex: start.index, isStartUnknown: false, resumptions: [] },
    batches: applyEntries(),
    listItems: () => replay.items(),
    createRecorder: (options) => new ForeignRecorder(format, options),
  };
}

function noteOn({ index, mayBeThrough = index }: LastEntry): string | undefined {
  return mayBeThrough <= index
    ? undefined
    : `Entries of this log have no times. Those up to index ${mayBeThrough} may be from before that time, too.`;
}

/** The state to begin with, if there is one, and what the newer ones have, the newest first. */
async function savedBefore(
  { segments: [{ path, format }] }: LogLocation,
  at: bigint | undefined,
  isWanted: StateRequest['isWanted'],
): Promise<{ readonly saved?: SavedReplay; readonly newer: readonly bigint[] }> {
  const newer: bigint[] = [];
  for (const state of (await format?.savedKeys?.(serverFiles(dirname(path)))) ?? []) {
    const isNewer = at !== undefined && state.index !== undefined && state.index > at;
    const saved = isNewer ? undefined : await state.read(isWanted);
    const index = saved?.index ?? state.index;
    if (saved !== undefined && (at === undefined || saved.index <= at)) return { saved, newer };
    if (index !== undefined) newer.push(index);
  }
  return { newer };
}

function notWhole(location: LogLocation, index: bigint): RaftError {
  return new RaftError('damaged', `${location.path} cannot be replayed beyond index ${index}.`, {
    suggestions: [`raft log verify ${quoteShellArg(location.path)}`],
  });
}

function unknownState(location: LogLocation, knownFrom: bigint | undefined): RaftError {
  const first = 'The log does not begin with its first entry';
  return knownFrom === undefined
    ? new RaftError('unsupported', `${first}, and there is no whole state beside it.`, {
        suggestions: [`raft log verify ${quoteShellArg(location.path)}`],
      })
    : new RaftError('unsupported', `${first}, so the state is known from index ${knownFrom} on.`, {
        suggestions: ['Use a later index or time, or a backup from before.'],
      });
}

/** The last entry that was written before a time, as far as the entries tell. */
async function lastBy(location: LogLocation, time: Date): Promise<LastEntry> {
  const { times, lastIndex } = await readTimes(location);
  const last = times.lastBy(time.getTime(), lastIndex);
  if (last !== undefined) return last;
  throw new RaftError(
    'usage',
    `Nothing in ${location.path} tells which entries are older than ${time.toISOString()}.`,
    {
      suggestions: ['Use an index: --at INDEX'],
    },
  );
}
