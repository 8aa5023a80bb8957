import type { ForeignEffect, SavedStateSource } from '../../model/foreign-replay.ts';
import type { AppliedBatches } from '../../model/history.ts';
import type { ForeignFormat, SegmentItem } from '../../model/log-format.ts';
import type { LogLocation } from '../locate.ts';
import { applyEntries, type ReplayBase, type ResumePoint } from '../replay/apply-entries.ts';
import type { ChangeHistoryRequest, LogReplay, ReplayGaps } from '../replay/log-replay.ts';
import { collectItems } from './bounded-memory.ts';
import { ForeignRecorder } from './key-history.ts';
import { createLogFiles } from './server-files.ts';

type Gaps = { -readonly [Field in keyof ReplayGaps]: ReplayGaps[Field] } & { readonly indexesAfterGaps: bigint[] };

interface ChangeReplay extends ChangeHistoryRequest {
  readonly location: LogLocation;
  readonly format: ForeignFormat;
  readonly needsValue: (key: string) => boolean;
  readonly gaps: Gaps;
}

/** Lists the key changes in a log of etcd, Consul, Nomad or Vault, from its first entry and across gaps. */
export function openChangeReplay(
  location: LogLocation,
  format: ForeignFormat,
  request: ChangeHistoryRequest,
): LogReplay<ForeignEffect> {
  const { key, needsValue = (name) => key === undefined || name === key } = request;
  const gaps: Gaps = { startIndex: 0n, isInitialStateUnknown: false, indexesAfterGaps: [] };
  return {
    startPosition: { index: (location.segments[0].firstIndex ?? 1n) - 1n, term: 0n },
    gaps,
    batches: applyAllSources({ ...request, location, format, needsValue, gaps }),
    listItems: () => [],
    createRecorder: (options) => new ForeignRecorder(options),
  };
}

async function* applyAllSources(options: ChangeReplay): AppliedBatches<SegmentItem> {
  const { location, format, gaps, stateBytesMax } = options;
  const plan = (await format.openHistory?.(location).planChanges(options)) ?? {
    starts: (await format.listSavedStates?.(createLogFiles(location, stateBytesMax))) ?? [],
  };
  if (plan.note !== undefined) gaps.note = plan.note;
  const log = applyAcrossGaps(options, plan.starts);
  yield* plan.addSavedChanges?.(log) ?? log;
}

function applyAcrossGaps(options: ChangeReplay, starts: readonly SavedStateSource[]): AppliedBatches<SegmentItem> {
  const { location, format, gaps, key, needsValue, needsRestoredItems, includesAllKeys, progress, signal } = options;
  const findBase = async ({ index, hadInitialData, current }: ResumePoint): Promise<ReplayBase> => {
    const isComplete = index === 1n && !hadInitialData;
    // If a saved state ends just before this entry, continue from that state, because it contains all keys.
    const saved = isComplete ? undefined : await starts.find((start) => start.index === index - 1n)?.read(needsValue);
    if (saved === undefined)
      return current ?? { replay: format.createReplay({ isComplete, needsValue }), isExact: isComplete };
    const restored = needsRestoredItems ? collectItems(saved.replay.listItems()) : undefined;
    return { replay: saved.replay, isExact: true, restored };
  };
  let isFirstEntry = true;
  return applyEntries(location, {
    progress,
    onLoss: options.onLoss,
    signal,
    async resume(point) {
      const base = await findBase(point);
      if (isFirstEntry) [gaps.startIndex, gaps.isInitialStateUnknown] = [point.index - 1n, !base.isExact];
      else if (point.current === undefined) gaps.indexesAfterGaps.push(point.index);
      if (point.index === 1n && !base.isExact)
        gaps.note ??= 'The log begins with a restore from a backup. Earlier changes are missing.';
      isFirstEntry = false;
      return base;
    },
    apply(replay, frame) {
      const effect = replay.apply(frame, includesAllKeys);
      // A Nomad job has a history under its name, but is not among all keys.
      return key !== undefined && effect.jobChanges?.length ? { ...effect, changes: effect.jobChanges } : effect;
    },
  });
}
