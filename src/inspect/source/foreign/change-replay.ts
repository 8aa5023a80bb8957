import { dirname } from 'node:path';
import type { Position } from '../../../logfmt/frame.ts';
import { TimeSlice } from '../../browse/time-slice.ts';
import type { ChangeHistoryRequest, LogReplay, RecorderOptions, ReplayedEntry } from '../../replay/log-replay.ts';
import type { ForeignEffect, ForeignReplay, SavedReplay } from '../../systems/foreign-replay.ts';
import type { ForeignFormat, ForeignReader } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import { ForeignRecorder } from './key-history.ts';
import { readForeignBatches } from './read.ts';
import { createServerFiles } from './server-files.ts';

/** Lists the key changes in a log of etcd, Consul, Nomad or Vault, from its first entry and across gaps. */
export class ForeignChangeReplay implements LogReplay<ForeignEffect> {
  readonly startPosition: Position;
  readonly gaps = { startIndex: 0n, isInitialStateUnknown: false, indexesAfterGaps: [] as bigint[] };
  readonly batches: LogReplay<ForeignEffect>['batches'];
  readonly #format: ForeignFormat;

  constructor(location: LogLocation, format: ForeignFormat, request: ChangeHistoryRequest) {
    this.startPosition = { index: (location.segments[0].firstIndex ?? 1n) - 1n, term: 0n };
    this.#format = format;
    this.batches = this.#applyEntries(location, request);
  }

  listItems(): readonly never[] {
    return [];
  }

  createRecorder(options: RecorderOptions): ForeignRecorder {
    return new ForeignRecorder(this.#format, options);
  }

  async *#applyEntries(
    location: LogLocation,
    { key, needsRestored = false, stateBytesMax, progress, signal }: ChangeHistoryRequest,
  ): AsyncGenerator<readonly ReplayedEntry<ForeignEffect>[], void> {
    const format = this.#format;
    const [{ path }] = location.segments;
    const isRequested = (name: string) => key === undefined || name === key;
    const savedStates = (await format.listSavedStates?.(createServerFiles(dirname(path), stateBytesMax))) ?? [];
    const timeSlice = new TimeSlice();
    const readSavedState = async (index: bigint) =>
      await savedStates.find((savedState) => savedState.index === index)?.read(isRequested);
    let replay: ForeignReplay | undefined;
    let expectedIndex: bigint | undefined;
    let knowsAllKeys = false;
    let startsFromNonEmptyState = false;
    const onInitialStateChecked = (reader: ForeignReader) => {
      startsFromNonEmptyState = reader.startsFromNonEmptyState === true;
    };
    for await (const batch of readForeignBatches(location, onInitialStateChecked, { signal })) {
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
          if (isFirstEntry) this.gaps.startIndex = index - 1n;
          else this.gaps.indexesAfterGaps.push(index);
          knowsAllKeys = index === 1n && !startsFromNonEmptyState;
          replay = format.createReplay({ isComplete: knowsAllKeys, isRequested });
        }
        // If a snapshot ends just before this entry, continue from it, because it knows all keys.
        const savedState: SavedReplay | undefined = knowsAllKeys ? undefined : await readSavedState(index - 1n);
        if (savedState !== undefined) [replay, knowsAllKeys] = [savedState.replay, true];
        const restoredItems =
          needsRestored && savedState !== undefined ? [...savedState.replay.listItems()] : undefined;
        if (isFirstEntry) this.gaps.isInitialStateUnknown = !knowsAllKeys;
        expectedIndex = index + 1n;
        entries.push({ segmentItem, frame, restored: restoredItems, effect: replay.apply(frame) });
        if (!timeSlice.isExpired) continue;
        yield entries;
        entries = [];
        timeSlice.restart();
      }
      yield entries;
    }
  }
}
