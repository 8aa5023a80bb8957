// Finds the writes that put back what a command has changed, by replaying the log.

import { createUsageError } from '../../../lib/errors.ts';
import { COMMAND_BYTES_MAX } from '../../../lib/limits.ts';
import { encodeKvRequest } from '../../../machines/kv/protocol.ts';
import { decodePayload } from '../../../raft/model/entry.ts';
import type { Condition, Write } from '../../../raft/model/transaction.ts';
import { parseKvPayload } from '../../log/entry/expression/entry-values.ts';
import type { LogLocation } from '../../log/locate.ts';
import { type NativeItem, type ReplayOptions, replayLog, startReplay } from '../../log/replay/replay.ts';

export interface UndoPlan {
  readonly changes: readonly Extract<Write, { op: 'put' | 'delete' }>[];
  /** For each key of `changes`: holds while the key is as the command has left it. */
  readonly conditions: ReadonlyMap<string, Condition>;
  /**
   * The keys that stay as they are: others have changed them, they had a lease, they would have expired by now, or
   * their old value leaves a command no room for its condition.
   */
  readonly skipped: Readonly<Record<'changed' | 'leased' | 'expired' | 'large', string[]>>;
}

/** A key before the command, after it, and at the end of the log. Undefined means absent. */
interface WrittenKey {
  readonly old: NativeItem | undefined;
  left?: NativeItem | undefined;
  now?: NativeItem | undefined;
  /** While it is absent: whether that is another client's doing. */
  wasDeleted?: boolean;
}

/**
 * Plans the undo of entry `first`, and of the entries up to `last` from the same client session. Errors: `usage`, and
 * those of `startReplay` and `replayLog`.
 */
export async function planUndo(
  location: LogLocation,
  range: readonly [first: number, last: number],
  options: ReplayOptions & { readonly nowMs: number },
): Promise<UndoPlan> {
  const changes: UndoPlan['changes'][number][] = [];
  const conditions = new Map<string, Condition>();
  const skipped: UndoPlan['skipped'] = { changed: [], leased: [], expired: [], large: [] };
  for (const [key, { old, left, now, wasDeleted }] of await traceWrites(location, range, options)) {
    const isExpired = (old?.expiresAtMs ?? Infinity) <= options.nowMs;
    const condition = now === undefined ? { key, exists: false } : { key, index: now.index };
    conditions.set(key, condition);
    if (isSameItem(old, now)) continue;
    // Values are compared, so that commands can be undone in reverse order, such as an import and its repetition.
    if (now === undefined ? wasDeleted : !isSameItem(left, now)) skipped.changed.push(key);
    else if (old?.lease !== undefined && old.ttlMs === undefined) skipped.leased.push(key);
    else if (old !== undefined && !isExpired) {
      const put = { op: 'put', key, value: old.value, expiresAtMs: old.expiresAtMs, ttlMs: old.ttlMs } as const;
      const bytes = encodeKvRequest({ op: 'txn', conditions: [condition], changes: [put] }).length;
      if (now !== undefined && bytes > COMMAND_BYTES_MAX) skipped.large.push(key);
      else changes.push(put);
    } else if (now !== undefined) changes.push({ op: 'delete', key });
    else skipped.expired.push(key);
  }
  return { changes, conditions, skipped };
}

function isSameItem(a: NativeItem | undefined, b: NativeItem | undefined): boolean {
  return a?.value === b?.value && a?.expiresAtMs === b?.expiresAtMs && a?.lease === b?.lease;
}

async function traceWrites(location: LogLocation, [first, last]: readonly [number, number], options: ReplayOptions) {
  const replay = await startReplay(location, { at: BigInt(first - 1) });
  const written = new Map<string, WrittenKey>();
  // Other clients write between the command's entries, so the old item of a key is the last one before its own entry.
  const oldItems = new Map<string, NativeItem | undefined>();
  const recordOldItems = () => {
    if (replay.nextIndex === BigInt(first)) for (const item of replay.listItems()) oldItems.set(item.key, item);
  };
  let session: string | undefined;
  recordOldItems();
  for await (const { frame, effect } of replayLog(location, replay, options)) {
    recordOldItems();
    if (frame.index < first) continue;
    const payload = decodePayload(frame.command);
    const entrySession = 'place' in payload ? payload.place.session : undefined;
    if (frame.index === BigInt(first)) session = entrySession;
    const isOwn = frame.index <= last && (frame.index === BigInt(first) || (session && entrySession === session));
    let isExpiry: boolean | undefined;
    for (const { key } of [...effect.changes, ...(effect.touched ?? [])]) {
      const item = replay.findItem(key);
      if (isOwn) written.getOrInsert(key, { old: oldItems.get(key) });
      const record = written.get(key);
      if (record === undefined) {
        oldItems.set(key, item);
        continue;
      }
      const previous = record.now;
      record.now = item;
      if (isOwn) record.left = item;
      // The expiry of the command's own value is nobody else's change.
      isExpiry ??= parseKvPayload(payload)?.op === 'expireKeys';
      record.wasDeleted = !isOwn && !(isExpiry && isSameItem(record.left, previous));
    }
  }
  const lastIndex = replay.nextIndex - 1n;
  if (lastIndex < (last === Infinity ? first : last))
    throw createUsageError(`The log ends at index ${lastIndex}. Nothing was changed.`);
  if (written.size === 0) throw createUsageError(`Entry ${first} changed no key, so there is nothing to undo.`);
  return written;
}
