import { dirname } from 'node:path';
import { TimeSlice } from '../../browse/time-slice.ts';
import type { ChangeHistoryRequest, LogReplay, ReplayGaps } from '../../replay/log-replay.ts';
import type { ForeignEffect, ForeignReplay, SavedReplay, SavedStateSource } from '../../systems/foreign-replay.ts';
import type { ForeignFormat } from '../../systems/log-format.ts';
import { isRevisionLog, type LogLocation } from '../locate.ts';
import { collectItems, throwIfHeapIsFull } from './bounded-memory.ts';
import { EtcdPast, reachesDatabase } from './etcd-past.ts';
import { ForeignRecorder } from './key-history.ts';
import { beginsWithEmptyState, readForeignBatches } from './read.ts';
import { type ChangeEntry, weaveSavedRevisions } from './saved-revisions.ts';
import { createServerFiles } from './server-files.ts';

type Gaps = { -readonly [Field in keyof ReplayGaps]: ReplayGaps[Field] } & { readonly indexesAfterGaps: bigint[] };

interface ChangeReplay extends ChangeHistoryRequest {
  readonly location: LogLocation;
  readonly format: ForeignFormat;
  readonly needsValue: (key: string) => boolean;
  readonly gaps: Gaps;
}

/** Joining the sources reads each file twice, so a command that replays them again reuses the result. */
const pastsByLocation = new WeakMap<LogLocation, EtcdPast>();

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
    createRecorder: (options) => new ForeignRecorder(format, options),
  };
}

async function* applyAllSources(options: ChangeReplay): AsyncGenerator<readonly ChangeEntry[], void> {
  const { location, format, gaps, stateBytesMax, includesSavedRevisions } = options;
  const isLogEnough = async () =>
    location.backups === undefined &&
    (await beginsWithEmptyState(location)) &&
    (await reachesDatabase(location, { signal: options.signal }));
  if (format.system !== 'etcd' || (await isLogEnough())) {
    const files = createServerFiles(dirname(location.segments[0].path), stateBytesMax);
    return yield* applyEntries(options, await format.listSavedStates(files));
  }
  // The inspector reads no saved revisions. It needs a fresh view each time, because it follows a growing log.
  const past = (includesSavedRevisions && pastsByLocation.get(location)) || (await EtcdPast.open(location, options));
  if (includesSavedRevisions) pastsByLocation.set(location, past);
  const log = applyEntries(options, await past.listStarts());
  if (includesSavedRevisions !== true) return yield* log;
  const revisions = await past.describeKnownRevisions();
  if (revisions !== '')
    gaps.note = `The files contain every change in revisions ${revisions}. Other changes may be missing.`;
  yield* weaveSavedRevisions(await past.placeFiles(), isRevisionLog(location) ? undefined : log, options);
}

async function* applyEntries(
  options: ChangeReplay,
  savedStates: readonly SavedStateSource[],
): AsyncGenerator<readonly ChangeEntry[], void> {
  const { location, format, gaps, key, needsValue, needsRestoredItems = false, progress, signal } = options;
  const timeSlice = new TimeSlice();
  const readSavedState = async (index: bigint) =>
    await savedStates.find((savedState) => savedState.index === index)?.read(needsValue);
  let replay: ForeignReplay | undefined;
  let expectedIndex: bigint | undefined;
  let knowsAllKeys = false;
  // Whether the server had data before the log's first entry, as after a restore.
  let startsFromNonEmptyState = false;
  const onInitialState = (isNonEmpty: boolean) => {
    startsFromNonEmptyState = isNonEmpty;
  };
  for await (const batch of readForeignBatches(location, { onInitialState, signal })) {
    throwIfHeapIsFull();
    let entries: ChangeEntry[] = [];
    timeSlice.restart();
    for (const segmentItem of batch) {
      progress?.(segmentItem);
      const { item } = segmentItem;
      // The effects of damaged or missing entries are unknown, so the replay restarts after them.
      if (item.type === 'problem' && item.problem.fatal) expectedIndex = undefined;
      if (item.type === 'problem' || item.isOverwritten === true) continue;
      const { frame } = item;
      const { index } = frame;
      const isFirstEntry = replay === undefined;
      const isAfterBreak = index !== expectedIndex;
      if (replay === undefined || isAfterBreak) {
        if (isFirstEntry) gaps.startIndex = index - 1n;
        else gaps.indexesAfterGaps.push(index);
        knowsAllKeys = index === 1n && !startsFromNonEmptyState;
        replay = format.createReplay({ isComplete: knowsAllKeys, needsValue });
      }
      // If a saved state ends just before this entry, continue from that state, because it contains all keys.
      const savedState: SavedReplay | undefined = knowsAllKeys ? undefined : await readSavedState(index - 1n);
      if (savedState !== undefined) [replay, knowsAllKeys] = [savedState.replay, true];
      const restoredItems =
        needsRestoredItems && savedState !== undefined ? collectItems(savedState.replay.listItems()) : undefined;
      if (isFirstEntry) gaps.isInitialStateUnknown = !knowsAllKeys;
      expectedIndex = index + 1n;
      let effect = replay.apply(frame, options.includesAllKeys);
      // A Nomad job has a history under its name, but is not among all keys.
      if (key !== undefined && effect.jobChanges?.length) effect = { ...effect, changes: effect.jobChanges };
      entries.push({
        segmentItem,
        frame,
        restored: restoredItems,
        effect,
        followsGap: isAfterBreak && index > 1n,
        isExact: knowsAllKeys,
      });
      if (!timeSlice.isExpired) continue;
      yield entries;
      entries = [];
      timeSlice.restart();
    }
    yield entries;
  }
}
