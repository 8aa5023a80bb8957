import { dirname } from 'node:path';
import { RaftError } from '../../../lib/errors.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import type { LogReplay, ReplayedEntry, StateRequest } from '../../replay/log-replay.ts';
import type { ForeignEffect, SavedReplay, SavedStateSource } from '../../systems/foreign-replay.ts';
import type { ForeignFormat } from '../../systems/log-format.ts';
import { getIndexName, isRevisionLog, type LogLocation } from '../locate.ts';
import { createEntryRereader, throwIfHeapIsFull } from './bounded-memory.ts';
import { EtcdPast, reachesDatabase, readDatabaseIndex } from './etcd-past.ts';
import { ForeignRecorder } from './key-history.ts';
import type { LastEntryEstimate } from './log-times.ts';
import { readLogTimes } from './log-times.ts';
import { beginsWithEmptyState, readForeignBatches } from './read.ts';
import { createServerFiles } from './server-files.ts';

/**
 * Starts a replay that rebuilds the keys of etcd, Consul, Nomad or Vault as of the requested entry or time. It starts
 * from the newest saved state (a snapshot or database) at or before that entry. Reading `batches` throws
 * `unsupported` if the log's start was compacted and there is no such state. `base` chooses the state to start from.
 */
export async function openStateReplay(
  location: LogLocation,
  format: ForeignFormat,
  { at: target, needsValue, progress }: Omit<StateRequest, 'goal'>,
  base?: { readonly past: EtcdPast; readonly index: bigint },
): Promise<LogReplay<ForeignEffect>> {
  const estimate = target instanceof Date ? await findLastEntryByTime(location, target) : undefined;
  const targetIndex = target instanceof Date ? estimate?.index : target;
  const past = base?.past ?? (await openPastIfNeeded(location, targetIndex));
  const candidates =
    (await past?.listStarts(targetIndex ?? BigInt(Number.MAX_SAFE_INTEGER))) ??
    (await format.listSavedStates(createServerFiles(dirname(location.segments[0].path))));
  const { saved, skippedIndexes } = await findSavedState(candidates, base?.index ?? targetIndex, needsValue);
  const start = { index: saved?.index ?? 0n, term: saved?.term ?? 0n };
  const replay = saved?.replay ?? format.createReplay({ isComplete: true, needsValue });
  // Whether the server had data before the log's first entry, as after a restore.
  let startsFromNonEmptyState = false;
  const onInitialState = (isNonEmpty: boolean) => {
    startsFromNonEmptyState = isNonEmpty;
  };
  const createError = async (firstKnownIndex: bigint | undefined) =>
    past === undefined
      ? createUnknownStateError(location, firstKnownIndex)
      : await UnknownStateError.create(
          location,
          past,
          `after ${targetIndex === undefined ? 'the last entry' : `index ${targetIndex}`}`,
        );
  async function* applyEntries(): AsyncGenerator<readonly ReplayedEntry<ForeignEffect>[], void> {
    let { index: appliedIndex } = start;
    for await (const batch of readForeignBatches(location, { onInitialState })) {
      throwIfHeapIsFull();
      for (const segmentItem of batch) {
        progress?.(segmentItem);
        const { item } = segmentItem;
        if (item.type === 'problem' || item.isOverwritten === true || item.frame.index <= appliedIndex) continue;
        const { frame } = item;
        if (appliedIndex === targetIndex) return;
        const isContiguous = frame.index === appliedIndex + 1n;
        // The first entry to apply must directly follow the saved state or, if there is none, an empty state.
        if (appliedIndex === start.index && (!isContiguous || (saved === undefined && startsFromNonEmptyState)))
          throw await createError(skippedIndexes.filter((each) => each >= frame.index - 1n).at(-1));
        if (!isContiguous) throw await createLogGapError(location, appliedIndex, past);
        appliedIndex = frame.index;
        const effect = replay.apply(frame, false, createEntryRereader(segmentItem.segment.path, format, frame));
        if (effect.isUncertain === true) throw createUncertainEntryError(frame.index);
        yield [{ segmentItem, frame, effect }];
      }
    }
    // The database has applied the requested entry, so the log has lost its end.
    if (targetIndex !== undefined && appliedIndex < targetIndex && targetIndex <= (past?.database?.index ?? 0n))
      throw await createLogGapError(location, appliedIndex, past);
  }
  return {
    startPosition: start,
    note: estimate && describeTimeUncertainty(estimate, getIndexName(location)),
    gaps: { startIndex: start.index, isInitialStateUnknown: false, indexesAfterGaps: [] },
    batches: applyEntries(),
    listItems: () => replay.listItems(),
    listObjects: () => replay.listObjects?.() ?? [],
    createRecorder: (options) => new ForeignRecorder(format, options),
  };
}

/** Searching etcd's past reads each file several times, so it is skipped if the log or the database suffices. */
async function openPastIfNeeded(location: LogLocation, upTo: bigint | undefined) {
  if (location.segments[0].format?.system !== 'etcd') return undefined;
  const isLogEnough =
    !isRevisionLog(location) &&
    location.backups === undefined &&
    (upTo === undefined || ((await beginsWithEmptyState(location)) && (await reachesDatabase(location, { upTo }))));
  return isLogEnough ? undefined : await EtcdPast.open(location);
}

export const ASK_FOR_ONE_KEY = 'The value of a single key may still be known: raft log state … --value KEY';

/** The files of an etcd do not show its whole state at some moment. A single key may still be known. */
export class UnknownStateError extends RaftError {
  /** `moment` is a phrase such as `at revision 7`. */
  static async create(location: LogLocation, past: EtcdPast, moment: string): Promise<UnknownStateError> {
    const revisions = await past.describeKnownRevisions();
    const firstIndex = isRevisionLog(location) ? undefined : (await past.listStarts()).at(-1)?.index;
    const sentences = [
      `The state ${isRevisionLog(location) && !moment.includes('revision') ? 'at that time' : moment} is not known.`,
      revisions && `It is known for revisions ${revisions}.`,
      firstIndex !== undefined && `The oldest known index is ${firstIndex}.`,
      past.database === undefined && 'The database beside the log is missing or damaged, or etcd keeps writing to it.',
    ];
    const suggestions = [
      ...(past.database === undefined ? ['If etcd is up, save a backup and add it: etcdctl snapshot save FILE'] : []),
      'Add an older backup: --backup FILE',
      ASK_FOR_ONE_KEY,
    ];
    return new UnknownStateError('unsupported', sentences.filter(Boolean).join(' '), { suggestions });
  }
}

function describeTimeUncertainty(
  { index, latestPossibleIndex = index }: LastEntryEstimate,
  unit: string,
): string | undefined {
  return latestPossibleIndex <= index
    ? undefined
    : `Times in this log are estimates. At the requested time, the ${unit} was between ${index} and ${latestPossibleIndex}.`;
}

/** Finds the newest readable saved state up to `targetIndex`. Also returns the indexes of newer states, descending. */
async function findSavedState(
  candidates: readonly SavedStateSource[],
  targetIndex: bigint | undefined,
  needsValue: StateRequest['needsValue'],
): Promise<{ readonly saved?: SavedReplay; readonly skippedIndexes: readonly bigint[] }> {
  const skippedIndexes: bigint[] = [];
  for (const candidate of candidates) {
    const isAfterTarget = targetIndex !== undefined && candidate.index !== undefined && candidate.index > targetIndex;
    const saved = isAfterTarget ? undefined : await candidate.read(needsValue);
    const index = saved?.index ?? candidate.index;
    if (saved !== undefined && (targetIndex === undefined || saved.index <= targetIndex))
      return { saved, skippedIndexes };
    // An unreadable state must not be offered as a later starting point.
    if (index !== undefined && (isAfterTarget || saved !== undefined)) skippedIndexes.push(index);
  }
  return { skippedIndexes };
}

function createUncertainEntryError(index: bigint): RaftError {
  return new RaftError(
    'unsupported',
    `Entry ${index} is an OpenBao transaction that may have failed. Checking its reads is not supported.`,
    {
      suggestions: [`Read vault.db or a backup instead, or use an earlier index: --at ${index - 1n}`],
    },
  );
}

async function createLogGapError(location: LogLocation, lastIndex: bigint, past?: EtcdPast): Promise<RaftError> {
  const quotedPath = quoteShellArg(location.path);
  const revisions = isRevisionLog(location) ? undefined : await past?.describeKnownRevisions();
  const alternatives = revisions ? [`raft log state ${quotedPath} --revision N   # for revisions ${revisions}`] : [];
  return new RaftError('damaged', `${location.path} cannot be replayed beyond index ${lastIndex}.`, {
    suggestions: [...alternatives, `raft log verify ${quotedPath}`],
  });
}

function createUnknownStateError(location: LogLocation, firstKnownIndex: bigint | undefined): RaftError {
  const reason = 'The log does not begin with its first entry';
  return firstKnownIndex === undefined
    ? new RaftError('unsupported', `${reason}, and there is no complete state next to it.`, {
        suggestions: [
          `raft log verify ${quoteShellArg(location.path)}`,
          ...(location.segments[0].format?.system === 'etcd' ? ['Or add a backup: --backup FILE'] : []),
        ],
      })
    : new RaftError('unsupported', `${reason}, so the state is only known from index ${firstKnownIndex} on.`, {
        suggestions: ['Use a later index or time, or an older backup.'],
      });
}

/** Finds the last entry written by `time`. Throws `usage` if the timestamps in the log do not determine it. */
export async function findLastEntryByTime(location: LogLocation, time: Date): Promise<LastEntryEstimate> {
  const databaseIndex = await readDatabaseIndex(location);
  const { times, lastIndex } = await readLogTimes(location);
  const estimate = times.findLastEntryAt(time.getTime(), lastIndex);
  // If the log has lost its end, the entries that only the database has applied may be older than `time` too.
  if (
    estimate !== undefined &&
    databaseIndex > lastIndex &&
    (estimate.latestPossibleIndex ?? estimate.index) === lastIndex
  )
    return { ...estimate, latestPossibleIndex: databaseIndex };
  if (estimate !== undefined) return estimate;
  throw new RaftError('usage', `${location.path} does not show which entries are older than ${time.toISOString()}.`, {
    suggestions: ['Use an index: --at INDEX'],
  });
}
