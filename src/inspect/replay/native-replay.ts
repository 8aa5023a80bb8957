/** Adapts `Replay`, the key-value machine of a native log, to `LogReplay`. */

import { formatUtcTime } from '../../lib/sys/format-time.ts';
import { TimeSlice } from '../browse/time-slice.ts';
import { EntryValues } from '../entry/expression/entry-values.ts';
import { findEntryCaller, getPayloadTime } from '../entry/payload.ts';
import type { LogLocation } from '../source/locate.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import type { LockChange } from './lock-changes.ts';
import type { ChangeRecorder, KeyChange, LogReplay, RecorderOptions, ReplayRequest } from './log-replay.ts';
import {
  type ReplayedChange,
  type ReplayedEffect,
  type ReplayStep,
  replayLog,
  startReplay,
} from './replay.ts';
import { startReplayToTime } from './replay-to-time.ts';

/** Batches are small so that they become garbage before the collector has to copy them. */
const BATCH_ENTRIES_MAX = 256;

/** Starts a replay of a native log. The replay fails at any gap. Errors: see `startReplay` and `startReplayToTime`. */
export async function openNativeReplay(
  location: LogLocation,
  request: ReplayRequest,
): Promise<LogReplay<ReplayedEffect>> {
  const [until, key] = request.goal === 'state' ? [request.at, undefined] : [undefined, request.key];
  const { replay, at, note } =
    until instanceof Date
      ? await startReplayToTime(location, until, request)
      : { replay: await startReplay(location, { at: until, key }), at: until, note: undefined };
  return {
    start: { index: replay.startIndex, term: replay.startTerm },
    startValues: replay.values,
    note,
    gaps: { startIndex: replay.startIndex, isStartUnknown: false, resumptions: [] },
    batches: toBatches(replayLog(location, replay, { ...request, at })),
    listItems: () => [...replay.listItems()].map(([name, item]) => ({ key: name, ...item })),
    listHeldLocks: () => replay.heldLocks,
    createRecorder: createNativeRecorder,
  };
}

/** Groups steps into batches. If `steps` throws, the pending batch is yielded first. */
async function* toBatches(steps: AsyncIterable<ReplayStep>): AsyncGenerator<readonly ReplayStep[], void> {
  const slice = new TimeSlice();
  let batch: ReplayStep[] = [];
  try {
    for await (const step of steps) {
      if (batch.push(step) < BATCH_ENTRIES_MAX && !slice.isExpired) continue;
      yield batch;
      batch = [];
      slice.restart();
    }
  } catch (error) {
    yield batch;
    throw error;
  }
  yield batch;
}

function createNativeRecorder(options: RecorderOptions): ChangeRecorder<KeyChange, ReplayedEffect> {
  return {
    revisesRows: false,
    record({ frame, effect: { changes, lock } }, sink) {
      const add = (key: string, item: KeyChange) => {
        const valueBytes = (item.before?.length ?? 0) + (item.after?.length ?? 0);
        sink.add({ key, index: frame.index, item, valueBytes });
      };
      for (const change of changes) add(change.key, buildKeyChange(frame, change));
      if (lock !== undefined && lock.name === options.key) add(lock.name, buildHolderChange(frame, lock));
    },
    toKeyChange: (item) => item,
  };
}

function buildHolderChange(frame: LogEntry, { name, slot, before, after }: LockChange): KeyChange {
  const owners = { key: name, before: before?.owner ?? null, after: after?.owner ?? null };
  return { ...buildKeyChange(frame, owners), lock: { slot, token: after?.token ?? null } };
}

function buildKeyChange(frame: LogEntry, { before, after }: ReplayedChange): KeyChange {
  const { op, payload } = new EntryValues(frame);
  const timeMs = getPayloadTime(payload);
  const time = timeMs === undefined ? null : formatUtcTime(timeMs);
  const caller = findEntryCaller(frame) ?? null;
  return { index: String(frame.index), term: String(frame.term), time, op, caller, before, after };
}
