import { dirname } from 'node:path';
import { TimeSlice } from '../../browse/time-slice.ts';
import type { ChangeHistoryRequest, LogReplay, ReplayedEntry } from '../../replay/log-replay.ts';
import type { ForeignEffect, ForeignReplay, SavedReplay } from '../../systems/foreign-replay.ts';
import type { ForeignFormat } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import { ForeignRecorder } from './key-history.ts';
import { readForeignBatches } from './read.ts';
import { createServerFiles } from './server-files.ts';

/** Lists the key changes in a log of etcd, Consul, Nomad or Vault, from its first entry and across gaps. */
export function openChangeReplay(
  location: LogLocation,
  format: ForeignFormat,
  {
    key,
    needsValue = (name) => key === undefined || name === key,
    needsRestoredItems = false,
    stateBytesMax,
    progress,
    signal,
  }: ChangeHistoryRequest,
): LogReplay<ForeignEffect> {
  const gaps = { startIndex: 0n, isInitialStateUnknown: false, indexesAfterGaps: [] as bigint[] };
  async function* applyEntries(): AsyncGenerator<readonly ReplayedEntry<ForeignEffect>[], void> {
    const [{ path }] = location.segments;
    const savedStates = await format.listSavedStates(createServerFiles(dirname(path), stateBytesMax));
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
      let entries: ReplayedEntry<ForeignEffect>[] = [];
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
        if (replay === undefined || index !== expectedIndex) {
          if (isFirstEntry) gaps.startIndex = index - 1n;
          else gaps.indexesAfterGaps.push(index);
          knowsAllKeys = index === 1n && !startsFromNonEmptyState;
          replay = format.createReplay({ isComplete: knowsAllKeys, needsValue });
        }
        // If a saved state ends just before this entry, continue from that state, because it contains all keys.
        const savedState: SavedReplay | undefined = knowsAllKeys ? undefined : await readSavedState(index - 1n);
        if (savedState !== undefined) [replay, knowsAllKeys] = [savedState.replay, true];
        const restoredItems =
          needsRestoredItems && savedState !== undefined ? [...savedState.replay.listItems()] : undefined;
        if (isFirstEntry) gaps.isInitialStateUnknown = !knowsAllKeys;
        expectedIndex = index + 1n;
        let effect = replay.apply(frame);
        // A Nomad job has a history under its name, but is not among all keys.
        if (key !== undefined && effect.jobChanges?.length) effect = { ...effect, changes: effect.jobChanges };
        entries.push({ segmentItem, frame, restored: restoredItems, effect });
        if (!timeSlice.isExpired) continue;
        yield entries;
        entries = [];
        timeSlice.restart();
      }
      yield entries;
    }
  }
  return {
    startPosition: { index: (location.segments[0].firstIndex ?? 1n) - 1n, term: 0n },
    gaps,
    batches: applyEntries(),
    listItems: () => [],
    createRecorder: (options) => new ForeignRecorder(format, options),
  };
}
