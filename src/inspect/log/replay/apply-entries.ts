// The loop that applies the entries of a foreign log. Its caller decides what happens at the start and at each gap.

import { assert } from '../../../lib/assert.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import type { ForeignEffect, ForeignReplay } from '../../model/foreign-replay.ts';
import type { AppliedBatches, AppliedEntry } from '../../model/history.ts';
import type { KeyStateItem } from '../../model/key-state.ts';
import type { LogLocation, SegmentFile, SegmentItem } from '../../model/log-format.ts';
import { throwIfHeapIsFull } from '../foreign/bounded-memory.ts';
import { readForeignBatches } from '../foreign/read.ts';
import { TimeSlice } from '../index/time-slice.ts';
import type { ReplayReadOptions } from './log-replay.ts';

export interface ReplayBase {
  readonly replay: ForeignReplay;
  /** Whether `replay` knows every key. */
  readonly isExact: boolean;
  readonly restored?: readonly KeyStateItem[] | undefined;
}

export interface ResumePoint {
  /** The entry to apply next. */
  readonly index: bigint;
  /** Whether the server had data before the log's first entry, as after a restore. */
  readonly hadInitialData: boolean;
  /** The replay so far; undefined at the first entry, and after damaged or missing ones. */
  readonly current: ReplayBase | undefined;
}

interface ReplayDriver extends Pick<ReplayReadOptions, 'progress' | 'onLoss'> {
  /** The entries to apply. Default: all. */
  readonly range?: { readonly after: bigint; readonly last: bigint | undefined };
  /** Puts each entry in a batch of its own, so that the consumer can stop at the state after it. */
  readonly isStepwise?: boolean;
  readonly signal?: AbortSignal | undefined;
  /** Called before each entry that does not continue an exact replay. Returns the replay to apply it to. */
  resume(point: ResumePoint): Promise<ReplayBase>;
  apply(replay: ForeignReplay, frame: LogEntry, segment: SegmentFile): ForeignEffect;
}

export async function* applyEntries(location: LogLocation, driver: ReplayDriver): AppliedBatches<SegmentItem> {
  const { range, isStepwise, progress, onLoss, signal } = driver;
  const timeSlice = new TimeSlice();
  let current: ReplayBase | undefined;
  let lastIndex = range?.after ?? 0n;
  let hadInitialData = false;
  let isAfterDamage = false;
  const onInitialState = (isNonEmpty: boolean) => {
    hadInitialData = isNonEmpty;
  };
  for await (const batch of readForeignBatches(location, { onInitialState, signal })) {
    throwIfHeapIsFull();
    let entries: AppliedEntry<SegmentItem>[] = [];
    timeSlice.restart();
    for (const segmentItem of batch) {
      progress?.(segmentItem);
      const { item, segment } = segmentItem;
      if (item.type === 'problem' && item.problem.fatal) {
        [current, isAfterDamage] = [undefined, true];
        if (range === undefined) onLoss?.(lastIndex);
      }
      if (item.type === 'problem' || item.isOverwritten === true) continue;
      isAfterDamage = false;
      const { frame } = item;
      const { index } = frame;
      if (range !== undefined && index <= lastIndex) continue;
      if (lastIndex === range?.last) {
        yield entries;
        return;
      }
      if (index !== lastIndex + 1n) current = undefined;
      const followsGap = current === undefined && index > 1n;
      const base: ReplayBase = current?.isExact ? current : await driver.resume({ index, hadInitialData, current });
      const { replay, isExact, restored } = base;
      assert(restored === undefined || isExact, 'a saved state has every key');
      current = { replay, isExact };
      lastIndex = index;
      entries.push({ segmentItem, frame, effect: driver.apply(replay, frame, segment), restored, followsGap, isExact });
      if (!isStepwise && !timeSlice.isExpired) continue;
      yield entries;
      entries = [];
      timeSlice.restart();
    }
    yield entries;
  }
  // In a range, `resume` sees each missing entry, except those at the end of the log.
  if (isAfterDamage && range !== undefined && lastIndex !== range.last) onLoss?.(lastIndex);
}
