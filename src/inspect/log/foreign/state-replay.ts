import { assert } from '../../../lib/assert.ts';
import { RaftError } from '../../../lib/errors.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import type { ForeignEffect, SavedReplay, SavedStateSource } from '../../model/foreign-replay.ts';
import type { AppliedBatches, StatePlan } from '../../model/history.ts';
import type { ForeignFormat, SegmentItem } from '../../model/log-format.ts';
import { getIndexName, type LogLocation, listLogArguments, openHistory } from '../locate.ts';
import { applyEntries, type ReplayBase, type ResumePoint } from '../replay/apply-entries.ts';
import type { LogReplay, StateRequest } from '../replay/log-replay.ts';
import { createEntryRereader } from './bounded-memory.ts';
import { ForeignRecorder } from './key-history.ts';
import { type LastEntryEstimate, readLogTimes } from './log-times.ts';
import { createLogFiles } from './server-files.ts';

/**
 * Starts a replay that rebuilds the keys of etcd, Consul, Nomad or Vault as of the requested entry or time. It starts
 * from the newest saved state (a snapshot or database) at or before that entry. Reading `batches` throws
 * `unsupported` if the log's start was compacted and there is no such state. `chosenPlan` limits the starts.
 */
export async function openStateReplay(
  location: LogLocation,
  format: ForeignFormat,
  { at: target, needsValue, progress, onDamage, onLoss }: Omit<StateRequest, 'goal'>,
  chosenPlan?: StatePlan,
): Promise<LogReplay<ForeignEffect>> {
  const estimate = target instanceof Date ? await findLastEntryByTime(location, target) : undefined;
  const targetIndex = target instanceof Date ? estimate?.index : target;
  const plan = chosenPlan ?? (await planState(location, format, targetIndex));
  const { saved, skippedIndexes } = await findSavedState(plan.starts, targetIndex, needsValue, onDamage);
  const start = { index: saved?.index ?? 0n, term: saved?.term ?? 0n };
  const replay = saved?.replay ?? format.createReplay({ isComplete: true, needsValue });
  let appliedIndex = start.index;
  const resume = async ({ index, hadInitialData }: ResumePoint): Promise<ReplayBase> => {
    // Each entry must directly follow the previous one, the saved state or, if there is none, an empty state.
    if (index === appliedIndex + 1n && (saved !== undefined || !hadInitialData)) return { replay, isExact: true };
    if (appliedIndex > start.index) throw await createLogGapError(location, appliedIndex, plan);
    const moment = `after ${targetIndex === undefined ? 'the last entry' : `index ${targetIndex}`}`;
    const firstKnownIndex = skippedIndexes.findLast((each) => each >= index - 1n);
    throw (await plan.createUnknownStateError?.(moment)) ?? createUnknownStateError(location, firstKnownIndex);
  };
  async function* applyUpToTarget(): AppliedBatches<SegmentItem> {
    yield* applyEntries(location, {
      range: { after: start.index, last: targetIndex },
      isStepwise: true,
      progress(segmentItem) {
        progress?.(segmentItem);
        if (segmentItem.item.type === 'problem' && segmentItem.item.problem.fatal) onDamage?.();
      },
      onLoss,
      resume,
      apply(_, frame, { path }) {
        assert(frame.index === appliedIndex + 1n, 'a state is never replayed across a gap');
        appliedIndex = frame.index;
        const effect = replay.apply(frame, false, createEntryRereader(path, format, frame));
        if (effect.isUncertain === true) throw createUncertainEntryError(frame.index);
        return effect;
      },
    });
    // The database has applied the requested entry, so the log has lost its end.
    if (targetIndex !== undefined && appliedIndex < targetIndex && targetIndex <= (plan.appliedIndex ?? 0n))
      throw await createLogGapError(location, appliedIndex, plan);
  }
  return {
    startPosition: start,
    note: estimate && describeTimeUncertainty(estimate, getIndexName(location)),
    gaps: { startIndex: start.index, isInitialStateUnknown: false, indexesAfterGaps: [] },
    batches: applyUpToTarget(),
    listItems: () => replay.listItems(),
    listObjects: () => replay.listObjects?.() ?? [],
    createRecorder: (options) => new ForeignRecorder(options),
  };
}

async function planState(location: LogLocation, format: ForeignFormat, index: bigint | undefined): Promise<StatePlan> {
  const plan = await format.openHistory?.(location).planState(index);
  return plan ?? { starts: (await format.listSavedStates?.(createLogFiles(location))) ?? [] };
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
  onUnreadable: StateRequest['onDamage'],
): Promise<{ readonly saved?: SavedReplay; readonly skippedIndexes: readonly bigint[] }> {
  const skippedIndexes: bigint[] = [];
  for (const candidate of candidates) {
    const isAfterTarget = targetIndex !== undefined && candidate.index !== undefined && candidate.index > targetIndex;
    const saved = isAfterTarget ? undefined : await candidate.read(needsValue, onUnreadable);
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

async function createLogGapError(location: LogLocation, lastIndex: bigint, plan: StatePlan): Promise<RaftError> {
  const alternatives = (await plan.suggestAlternatives?.()) ?? [];
  return new RaftError('damaged', `${location.path} cannot be replayed beyond index ${lastIndex}.`, {
    suggestions: [...alternatives, suggest('log verify', listLogArguments(location))],
  });
}

function createUnknownStateError(location: LogLocation, firstKnownIndex: bigint | undefined): RaftError {
  const reason = 'The log does not begin with its first entry';
  return firstKnownIndex === undefined
    ? new RaftError('unsupported', `${reason}, and there is no complete state next to it.`, {
        suggestions: [
          suggest('log verify', listLogArguments(location)),
          ...(openHistory(location) ? ['Or add a backup: --backup FILE'] : []),
        ],
      })
    : new RaftError('unsupported', `${reason}, so the state is only known from index ${firstKnownIndex} on.`, {
        suggestions: ['Use a later index or time, or an older backup.'],
      });
}

/** Finds the last entry written by `time`. Throws `usage` if the timestamps in the log do not determine it. */
export async function findLastEntryByTime(location: LogLocation, time: Date): Promise<LastEntryEstimate> {
  const databaseIndex = (await openHistory(location)?.readAppliedIndex()) ?? 0n;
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
