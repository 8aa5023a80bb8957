// Finds the state of etcd at a revision, and single keys at moments whose whole state is not known.

import { createUsageError, RaftError } from '../../../lib/errors.ts';
import type { KeyState, KeyStateItem } from '../../replay/key-state.ts';
import { readKeyState, type StateRequest } from '../../replay/log-replay.ts';
import { ETCD_LOG_FORMAT } from '../../systems/etcd/format.ts';
import { toEtcdItem } from '../../systems/etcd/replay/effects.ts';
import { createLogSource } from '../create-source.ts';
import { isRevisionLog, type LogLocation } from '../locate.ts';
import { EtcdPast, type PastFile, readPastKeys } from './etcd-past.ts';
import { ASK_FOR_ONE_KEY, findLastEntryByTime, openStateReplay, UnknownStateError } from './state-replay.ts';

export interface StateQuery extends Omit<StateRequest, 'goal'> {
  /** A revision of etcd, instead of `at`. */
  readonly revision?: number | undefined;
}

/** Returns the keys of any log at an entry, a time or a revision. Errors: `usage`, `unsupported`, `damaged`. */
export async function readStateAt(location: LogLocation, { revision, ...query }: StateQuery): Promise<KeyState> {
  if (revision !== undefined) return await readStateAtRevision(location, revision, query);
  if (!isRevisionLog(location)) return await readKeyState(createLogSource(location), query);
  if (typeof query.at === 'bigint')
    throw createUsageError(`${location.path} has revisions, but no log entries.`, ['Use --revision N.']);
  const state = await readKeyState(createLogSource(location), query);
  return { ...state, index: 0n, revision: Number(state.index) };
}

async function readStateAtRevision(location: LogLocation, revision: number, query: StateQuery): Promise<KeyState> {
  if (location.segments[0].format?.system !== 'etcd') throw createUsageError('Only etcd has revisions. Use --at.');
  const past = await EtcdPast.open(location);
  const hasRevision = (each: PastFile | undefined) =>
    each && each.firstRevision <= revision && revision <= each.lastRevision;
  // Placing the backups in the log refuses those that it contradicts.
  const file = hasRevision(past.database) ? past.database : (await past.placeFiles()).findLast(hasRevision);
  const saved = file && (await readPastKeys(file, query.needsValue, { revision }));
  if (saved !== undefined) return { index: 0n, term: 0n, revision, items: saved.replay.listItems() };
  const lastRevision = past.files.at(-1)?.lastRevision ?? 0;
  const createTooLateError = (last: number) => createUsageError(`Revision ${revision} is after the last one, ${last}.`);
  if (isRevisionLog(location) && revision > lastRevision) throw createTooLateError(lastRevision);
  if (isRevisionLog(location)) throw await UnknownStateError.create(location, past, `at revision ${revision}`);
  // Replay the log from the newest file before that revision, or from its first entry.
  const base = (await past.placeFiles()).findLast((each) => each.lastRevision < revision && each.place !== undefined);
  const replay = await openStateReplay(location, ETCD_LOG_FORMAT, query, { past, index: base?.index ?? 0n });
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
    throw await UnknownStateError.create(location, past, `at revision ${revision}`);
  }
  if (revision > lastRevision) throw createTooLateError(Math.max(currentRevision, lastRevision));
  throw await UnknownStateError.create(location, past, `at revision ${revision}`);
}

/** Like `readStateAt`. If the whole state of etcd is not known, the result has only `key`, if that is known. */
export async function readKeyAt(location: LogLocation, key: string, query: StateQuery): Promise<KeyState> {
  try {
    return await readStateAt(location, query);
  } catch (error) {
    if (!(error instanceof UnknownStateError)) throw error;
    const item = await findKeyAt(location, key, query);
    const index = typeof query.at === 'bigint' ? query.at : 0n;
    if (item !== undefined) return { index, term: 0n, items: item === null ? [] : [item] };
    throw new RaftError(error.code, `The files do not show the value of "${key}" at that moment. ${error.message}`, {
      suggestions: error.suggestions.filter((each) => each !== ASK_FOR_ONE_KEY),
    });
  }
}

/** Returns null if the key did not exist, and undefined if the files prove neither that nor a value. */
async function findKeyAt(
  location: LogLocation,
  key: string,
  { at, revision }: Pick<StateQuery, 'at' | 'revision'>,
): Promise<KeyStateItem | null | undefined> {
  if (revision !== undefined) {
    // A compaction keeps the value that each key has then, and that value dates from its revision.
    const file = (await EtcdPast.open(location)).files.find(({ firstRevision }) => firstRevision > revision);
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
