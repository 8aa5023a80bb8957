import type { LogEntry } from '../systems/foreign-entry.ts';
import { EntryValues } from './expression/entry-values.ts';
import type { LogLocation } from './locate.ts';
import type { LockChange } from './lock-changes.ts';
import { callerOf, timeOf } from './payload.ts';
import {
  beginReplay,
  type Replay,
  type ReplayedChange,
  type ReplayedItem,
  type ReplayOptions,
  replayLog,
} from './replay.ts';
import type { Secrets } from './secrets.ts';
import { utcTime } from './time-text.ts';

/** A line of `raft log blame`. Every uint64 is a decimal string. */
export interface KeyChange {
  readonly index: string;
  readonly term: string;
  /** In UTC; null if the entry has no time. */
  readonly time: string | null;
  readonly op: string;
  /** The client that sent the command; null if its certificate or token did not name it. */
  readonly caller: string | null;
  /** Null if the key did not exist. */
  readonly before: string | null;
  readonly after: string | null;
  /** Only for a lock of this name. `before` and `after` are then its holders, and `token` is that of the new one. */
  readonly lock?: { readonly slot: number; readonly token: number | null };
}

/** The changes of a key, the oldest first. */
export interface KeyHistory {
  /** Changes by entries up to this index are gone. 0n if none are. */
  readonly startIndex: bigint;
  /** Entries are missing before this one, behind the start. What they changed is not known. */
  readonly resumedAt?: bigint | undefined;
  readonly changes: AsyncIterable<KeyChange>;
  /** The key after the last change, also if it changed before the log begins. Undefined if it does not exist or is not known. */
  current(): ReplayedItem | undefined;
  /** The same for the holders of the lock of this name. */
  heldLocks?(): readonly LockChange[];
}

export interface HistoryOptions extends Omit<ReplayOptions, 'at'> {
  /** By default, values are as they are in the log. */
  readonly secrets?: Secrets | undefined;
}

/** From a log of this program. */
export async function historyOf(
  location: LogLocation,
  key: string,
  options: HistoryOptions = {},
): Promise<KeyHistory> {
  const replay = await beginReplay(location, { key });
  return {
    startIndex: replay.startIndex,
    changes: changesIn(location, replay, options),
    heldLocks: () => replay.heldLocks,
    current: () => [...replay.items()].find(([name]) => name === key)?.[1],
  };
}

export async function* changesIn(
  location: LogLocation,
  replay: Replay,
  options: ReplayOptions = {},
): AsyncGenerator<KeyChange, void> {
  for await (const { frame, changes, lock } of replayLog(location, replay, options)) {
    for (const change of changes) yield keyChange(frame, change);
    if (lock !== undefined) yield holderChange(frame, lock);
  }
}

function holderChange(frame: LogEntry, { name, slot, before, after }: LockChange): KeyChange {
  const owners = { key: name, before: before?.owner ?? null, after: after?.owner ?? null };
  return { ...keyChange(frame, owners), lock: { slot, token: after?.token ?? null } };
}

export function keyChange(frame: LogEntry, { before, after }: ReplayedChange): KeyChange {
  const { op, payload } = new EntryValues(frame);
  const timeMs = timeOf(payload);
  const time = timeMs === undefined ? null : utcTime(timeMs);
  const caller = callerOf(frame) ?? null;
  return { index: String(frame.index), term: String(frame.term), time, op, caller, before, after };
}
