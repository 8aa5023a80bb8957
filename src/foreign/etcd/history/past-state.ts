// Finds the state of etcd at a revision, and single keys at moments whose whole state is not known.

import { createLogSource } from '../../../inspect/log/create-source.ts';
import { findLastEntryByTime, openStateReplay } from '../../../inspect/log/foreign/state-replay.ts';
import { isRevisionLog, type LogLocation } from '../../../inspect/log/locate.ts';
import { type HistoryMoment, type KeysRequest, UnknownStateError } from '../../../inspect/model/history.ts';
import type { KeyState, KeyStateItem } from '../../../inspect/model/key-state.ts';
import type { ForeignFormat, SegmentItem } from '../../../inspect/model/log-format.ts';
import { createUsageError, RaftError } from '../../../lib/errors.ts';
import type { EtcdMember } from '../member.ts';
import { toEtcdItem } from '../store/effects.ts';
import { type PastFile, readPastKeys } from './etcd-past.ts';

export async function readStateAtRevision(
  member: EtcdMember,
  format: ForeignFormat,
  revision: number,
  query: KeysRequest<SegmentItem>,
): Promise<KeyState> {
  const { location } = member;
  const past = await member.readPast();
  const hasRevision = (each: PastFile | undefined) =>
    each && each.firstRevision <= revision && revision <= each.lastRevision;
  // Placing the backups in the log refuses those that it contradicts.
  const file = hasRevision(past.database) ? past.database : (await past.placeFiles()).findLast(hasRevision);
  const saved = file && (await readPastKeys(file, query.needsValue, { revision }));
  if (saved !== undefined) return { index: 0n, term: 0n, revision, items: saved.replay.listItems() };
  const lastRevision = past.files.at(-1)?.lastRevision ?? 0;
  const createTooLateError = (last: number) => createUsageError(`Revision ${revision} is after the last one, ${last}.`);
  if (isRevisionLog(location) && revision > lastRevision) throw createTooLateError(lastRevision);
  if (isRevisionLog(location)) throw await past.createUnknownStateError(`at revision ${revision}`);
  // Replay the log from the newest file before that revision, or from its first entry.
  const base = (await past.placeFiles()).findLast((each) => each.lastRevision < revision && each.place !== undefined);
  const replay = await openStateReplay(location, format, query, await past.planState(undefined, base?.index ?? 0n));
  let currentRevision = base?.lastRevision ?? 1;
  if (revision === currentRevision) return { index: 0n, term: 0n, revision, items: replay.listItems() };
  try {
    // Each batch has one entry, so the replay has not gone beyond it.
    for await (const [entry] of replay.batches) {
      currentRevision = entry?.effect.revision ?? currentRevision;
      if (entry === undefined || currentRevision !== revision) continue;
      return { index: entry.frame.index, term: entry.frame.term, revision, items: replay.listItems() };
    }
  } catch (error) {
    if (!(error instanceof UnknownStateError) && !(error instanceof RaftError && error.code === 'damaged')) throw error;
    throw await past.createUnknownStateError(`at revision ${revision}`);
  }
  if (revision > lastRevision) throw createTooLateError(Math.max(currentRevision, lastRevision));
  throw await past.createUnknownStateError(`at revision ${revision}`);
}

/** Returns null if the key did not exist, and undefined if the files prove neither that nor a value. */
export async function findKeyAt(
  member: EtcdMember,
  key: string,
  { at, revision }: HistoryMoment,
): Promise<KeyStateItem | null | undefined> {
  const { location } = member;
  if (revision !== undefined) {
    // A compaction keeps the value that each key has then, and that value dates from its revision.
    const file = (await member.readPast()).files.find(({ firstRevision }) => firstRevision > revision);
    const saved = file && (await readPastKeys(file, (each) => each === key, { revision: file.firstRevision }));
    return [...(saved?.replay.listItems() ?? [])].find((each) => each.key === key && (each.revision ?? 0) <= revision);
  }
  if (at === undefined || isRevisionLog(location)) return undefined;
  return await findKeyInLog(location, key, at instanceof Date ? (await findLastEntryByTime(location, at)).index : at);
}

/** Takes the last certain change before `index`, or else what the next change or exact state shows of the past. */
async function findKeyInLog(location: LogLocation, key: string, index: bigint) {
  const replay = await createLogSource(location).replay({ goal: 'changes', key, needsRestoredItems: true });
  let known: KeyStateItem | null | undefined;
  for await (const batch of replay.batches) {
    for (const { frame, effect, restored, followsGap } of batch) {
      if (followsGap && frame.index > index) return undefined;
      if (followsGap) known = undefined;
      if (known !== undefined && frame.index > index) return known;
      // A key that is missing in a later state may have expired with its lease, so only a value counts.
      if (restored !== undefined) known = restored.find((item) => item.key === key);
      if (restored !== undefined && frame.index > index) return known;
      const change = effect.changes.findLast((each) => each.isInDeletedRange?.(key) ?? each.key === key);
      if (change === undefined) continue;
      const value = frame.index > index ? (change.before ?? undefined) : change.after;
      if (frame.index > index) return value instanceof Uint8Array ? toEtcdItem(key, value) : undefined;
      const isCertain = change.isOutcomeUnknown !== true && change.assumption === undefined;
      known = isCertain ? (value instanceof Uint8Array ? toEtcdItem(key, value) : null) : undefined;
    }
  }
  return known;
}
