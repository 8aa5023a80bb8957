import { dirname } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { shellWord } from '../../lib/shell-word.ts';
import type { ForeignReplay, SavedReplay } from '../../systems/foreign-replay.ts';
import type { ForeignReader } from '../../systems/log-format.ts';
import type { KeyState, StateOptions } from '../key-state.ts';
import type { LogLocation } from '../locate.ts';
import type { LastEntry } from './log-times.ts';
import { readForeignLog } from './read.ts';
import { readTimes } from './read-times.ts';
import { serverFiles } from './server-files.ts';

/**
 * The keys after an entry in the log of another system, from the newest state beside it that is not newer. Errors: `unsupported`
 * if the log begins later and there is no such state.
 */
export async function stateAfter(location: LogLocation, options: StateOptions): Promise<KeyState> {
  const last = options.at instanceof Date ? await lastBy(location, options.at) : undefined;
  const at = last?.index ?? (options.at instanceof Date ? undefined : options.at);
  const { saved, newer } = await savedBefore(location, at, options.isWanted);
  let { index, term }: Pick<SavedReplay, 'index' | 'term'> = saved ?? { index: 0n, term: 0n };
  let replay: ForeignReplay | undefined = saved?.replay;
  let hasEarlierState = false;
  const learn = (reader: ForeignReader) => {
    hasEarlierState = reader.hasEarlierState === true;
  };
  for await (const found of readForeignLog(location, learn)) {
    options.progress?.(found);
    const { item } = found;
    if (item.type === 'problem' || item.isOverwritten === true || item.frame.index <= index) continue;
    const { frame } = item;
    if (index === at) break;
    const isNext = frame.index === index + 1n;
    const isFirst = index === (saved?.index ?? 0n);
    if (isFirst && (!isNext || (replay === undefined && hasEarlierState)))
      throw unknownState(location, newer.filter((each) => each >= frame.index - 1n).at(-1));
    if (!isNext) throw notWhole(location, index);
    replay ??= location.segments[0].format?.replay({ isWhole: true, isWanted: options.isWanted });
    replay?.apply(frame);
    ({ index, term } = frame);
  }
  return { index, term, items: replay?.items() ?? [], note: last && noteOn(last) };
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
  isWanted: StateOptions['isWanted'],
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
    suggestions: [`raft log verify ${shellWord(location.path)}`],
  });
}

function unknownState(location: LogLocation, knownFrom: bigint | undefined): RaftError {
  const first = 'The log does not begin with its first entry';
  return knownFrom === undefined
    ? new RaftError('unsupported', `${first}, and there is no whole state beside it.`, {
        suggestions: [`raft log verify ${shellWord(location.path)}`],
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
