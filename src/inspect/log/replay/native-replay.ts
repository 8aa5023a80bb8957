// Implements `LogReplay` for a native log, on top of `Replay`, which rebuilds the key-value state.

import { formatUtcTime } from '../../../lib/sys/format-time.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import { EntryVariables } from '../entry/expression/entry-values.ts';
import { findEntryCaller, getPayloadTimeMs } from '../entry/payload.ts';
import { TimeSlice } from '../index/time-slice.ts';
import type { LogLocation } from '../locate.ts';
import type { SegmentItem } from '../log-file.ts';
import { NativeTailer } from '../native-tailer.ts';
import type { LockChange } from './lock-changes.ts';
import {
  type ChangeRecorder,
  type KeyChange,
  type LogReplay,
  LogTruncatedError,
  type RecorderOptions,
  type ReplayRequest,
} from './log-replay.ts';
import { type ReplayedEffect, type ReplayStep, replayItems, replayLog } from './replay.ts';
import { startBoundedReplay } from './replay-to-time.ts';

/** Batches are small so that they are short-lived: the garbage collector then frees them without copying them. */
const BATCH_ENTRIES_MAX = 256;

/** Unlike a foreign replay, this one fails at a gap in the log. Errors: see `startReplay` and `startReplayToTime`. */
export async function openNativeReplay(
  location: LogLocation,
  request: ReplayRequest,
): Promise<LogReplay<ReplayedEffect>> {
  const { replay, at: stopIndex, note } = await startBoundedReplay(location, request);
  const tailer = request.goal === 'changes' && request.isFollowing ? new NativeTailer(location) : undefined;
  const readAppended = tailer && (() => toBatches(replayItems(pollItems(tailer, location), location, replay)));
  return {
    startPosition: { index: replay.startIndex, term: replay.startTerm },
    startValues: replay.values,
    note,
    gaps: { startIndex: replay.startIndex, isInitialStateUnknown: false, indexesAfterGaps: [] },
    batches: readAppended?.() ?? toBatches(replayLog(location, replay, { ...request, at: stopIndex })),
    readAppended,
    listItems: () => replay.listItems(),
    listHeldLocks: () => replay.heldLocks,
    createRecorder: createNativeRecorder,
  };
}

async function* pollItems(tailer: NativeTailer, { kind, segments }: LogLocation): AsyncGenerator<SegmentItem, void> {
  for await (const event of tailer.poll()) {
    if (event.type === 'cut') throw new LogTruncatedError();
    // A tailer goes on to the next segment, even if only one file was opened.
    if (kind === 'file' && event.segment.name !== segments[0].name) return;
    yield event;
  }
}

/** Groups steps into batches of limited size and duration. If `steps` throws, the pending batch is yielded first. */
async function* toBatches(steps: AsyncIterable<ReplayStep>): AsyncGenerator<readonly ReplayStep[], void> {
  const timeSlice = new TimeSlice();
  let batch: ReplayStep[] = [];
  try {
    for await (const step of steps) {
      if (batch.push(step) < BATCH_ENTRIES_MAX && !timeSlice.isExpired) continue;
      yield batch;
      batch = [];
      timeSlice.restart();
    }
  } catch (error) {
    yield batch;
    throw error;
  }
  yield batch;
}

type ChangedValues = Pick<KeyChange, 'before' | 'after' | 'lock'>;
type EntryFields = Omit<KeyChange, keyof ChangedValues>;

function createNativeRecorder(options: RecorderOptions): ChangeRecorder<KeyChange, ReplayedEffect> {
  return {
    mayReviseEarlierChanges: false,
    record({ frame: entry, effect: { changes, lock } }, sink) {
      let fields: EntryFields | undefined;
      const addChange = (key: string, values: ChangedValues) => {
        fields ??= describeEntry(entry);
        const item = { ...fields, ...values };
        const valueBytes = (item.before?.length ?? 0) + (item.after?.length ?? 0);
        sink.add({ key, index: entry.index, item, valueBytes });
      };
      for (const { key, before, after } of changes) addChange(key, { before, after });
      if (lock !== undefined && lock.name === options.key) addChange(lock.name, describeHolderChange(lock));
    },
    toKeyChange: (item) => item,
  };
}

function describeHolderChange({ slot, before, after }: LockChange): ChangedValues {
  return { before: before?.owner ?? null, after: after?.owner ?? null, lock: { slot, token: after?.token ?? null } };
}

/** Parses the entire command, so call it once for all keys of a transaction. */
function describeEntry(entry: LogEntry): EntryFields {
  // `op` is the name of the operation, as a `--where` condition sees it.
  const { op, payload } = new EntryVariables(entry);
  const timeMs = getPayloadTimeMs(payload);
  const time = timeMs === undefined ? null : formatUtcTime(timeMs);
  const caller = findEntryCaller(entry) ?? null;
  return { index: String(entry.index), term: String(entry.term), time, op, caller };
}
