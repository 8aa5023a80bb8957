// Implements `LogReplay` for a native log, on top of `Replay`, which rebuilds the key-value state.

import { formatUtcTime } from '../../../lib/sys/format-time.ts';
import type { Position } from '../../../logfmt/frame.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import { EntryVariables } from '../entry/expression/entry-values.ts';
import { findEntryCaller, getPayloadTimeMs } from '../entry/payload.ts';
import type { LogLocation } from '../locate.ts';
import type { SegmentItem } from '../log-file.ts';
import { NativeTailer } from '../native-tailer.ts';
import { readLogBatches } from '../read-log.ts';
import type { LockChange } from './lock-changes.ts';
import {
  type ChangeRecorder,
  type KeyChange,
  type LogReplay,
  LogTruncatedError,
  type RecorderOptions,
  type ReplayRequest,
} from './log-replay.ts';
import { type Replay, type ReplayedEffect, type ReplayOptions, type ReplayStep, replayItems } from './replay.ts';
import { startBoundedReplay } from './replay-to-time.ts';

/** Unlike a foreign replay, this one fails at a gap in the log. Errors: see `startReplay` and `startReplayToTime`. */
export async function openNativeReplay(
  location: LogLocation,
  request: ReplayRequest,
): Promise<LogReplay<ReplayedEffect>> {
  const { replay, at: stopIndex, note } = await startBoundedReplay(location, request);
  const tailer = request.goal === 'changes' && request.isFollowing ? new NativeTailer(location) : undefined;
  const readAppended = tailer && (() => replayBatches(pollItems(tailer, location), location, replay));
  return {
    startPosition: { index: replay.startIndex, term: replay.startTerm },
    startValues: replay.values,
    note,
    gaps: { startIndex: replay.startIndex, isInitialStateUnknown: false, indexesAfterGaps: [] },
    batches:
      readAppended?.() ??
      replayBatches(readLogBatches(location, request), location, replay, { ...request, at: stopIndex }),
    readAppended,
    listItems: () => replay.listItems(),
    listHeldLocks: () => replay.heldLocks,
    createRecorder: createNativeRecorder,
  };
}

async function* pollItems(tailer: NativeTailer, { kind, segments }: LogLocation): AsyncGenerator<SegmentItem[], void> {
  for await (const events of tailer.pollBatches()) {
    if (!Array.isArray(events)) throw new LogTruncatedError();
    // A tailer goes on to the next segment, even if only one file was opened.
    if (kind === 'file' && events.some(({ segment }) => segment.name !== segments[0].name)) return;
    yield events;
  }
}

/** Applies each batch without an `await`, which costs more than an entry. An error follows the steps before it. */
async function* replayBatches(
  batches: AsyncIterable<readonly SegmentItem[]>,
  location: LogLocation,
  replay: Replay,
  options: ReplayOptions = {},
): AsyncGenerator<readonly ReplayStep[], void> {
  for await (const items of batches) {
    const steps: ReplayStep[] = [];
    try {
      for (const step of replayItems(items, location, replay, options)) steps.push(step);
    } catch (error) {
      yield steps;
      throw error;
    }
    yield steps;
    if (replay.nextIndex > (options.at ?? Infinity)) return;
  }
}

type ChangedValues = Pick<KeyChange, 'before' | 'after' | 'lock'> & { readonly expiresAtMs?: number | undefined };

/** Formatted only on demand, because the viewer records every change and shows three. */
interface NativeChange extends ChangedValues {
  readonly entry: Position & Pick<KeyChange, 'op' | 'caller'> & { readonly timeMs: number | undefined };
}

function createNativeRecorder(options: RecorderOptions): ChangeRecorder<NativeChange, ReplayedEffect> {
  return {
    mayReviseEarlierChanges: false,
    record({ frame, effect: { changes, lock, touched = [] } }, sink) {
      let entry: NativeChange['entry'] | undefined;
      const addChange = (key: string, { before, after, lock, expiresAtMs }: ChangedValues) => {
        entry ??= describeEntry(frame);
        const item = { entry, before, after, ...(lock && { lock }), ...(expiresAtMs && { expiresAtMs }) };
        sink.add({ key, index: frame.index, item, valueBytes: (before?.length ?? 0) + (after?.length ?? 0) });
      };
      for (const change of changes) addChange(change.key, change);
      for (const { key, value, expiresAtMs } of touched) addChange(key, { before: value, after: value, expiresAtMs });
      if (lock !== undefined && (options.key ?? options.prefix) !== undefined)
        addChange(lock.name, describeHolderChange(lock));
    },
    toKeyChange({ entry: { index, term, timeMs, op, caller }, expiresAtMs, ...values }) {
      const time = timeMs === undefined ? null : formatUtcTime(timeMs);
      const touch = expiresAtMs && { change: `same value, new deadline: ${formatUtcTime(expiresAtMs)}` };
      return { index: String(index), term: String(term), time, op, caller, ...values, ...touch };
    },
  };
}

/** Parses the entire command, so call it once for all keys of a transaction. */
function describeEntry(entry: LogEntry): NativeChange['entry'] {
  // `op` is the name of the operation, as a `--where` condition sees it.
  const { op, payload } = new EntryVariables(entry);
  const { index, term } = entry;
  return { index, term, timeMs: getPayloadTimeMs(payload), op, caller: findEntryCaller(entry) ?? null };
}

function describeHolderChange({ slot, before, after }: LockChange): ChangedValues {
  return { before: before?.owner ?? null, after: after?.owner ?? null, lock: { slot, token: after?.token ?? null } };
}
