import { createUsageError, RaftError } from '../../../lib/errors.ts';
import { ASK_FOR_ONE_KEY, UnknownStateError } from '../../model/history.ts';
import type { KeyState } from '../../model/key-state.ts';
import type { LogLocation } from '../../model/log-format.ts';
import { createLogSource } from '../create-source.ts';
import { isRevisionLog, openHistory } from '../locate.ts';
import { readKeyState, type StateRequest } from './log-replay.ts';

export interface StateQuery extends Omit<StateRequest, 'goal'> {
  /** A revision of etcd, instead of `at`. */
  readonly revision?: number | undefined;
}

/** Returns the keys of any log at an entry, a time or a revision. Errors: `usage`, `unsupported`, `damaged`. */
export async function readStateAt(location: LogLocation, { revision, ...query }: StateQuery): Promise<KeyState> {
  if (revision !== undefined) {
    const history = openHistory(location);
    if (history === undefined) throw createUsageError('Only etcd has revisions. Use --at.');
    return await history.readRevision(revision, query);
  }
  if (!isRevisionLog(location)) return await readKeyState(createLogSource(location), query);
  if (typeof query.at === 'bigint')
    throw createUsageError(`${location.path} has revisions, but no log entries.`, ['Use --revision N.']);
  const state = await readKeyState(createLogSource(location), query);
  return { ...state, index: 0n, revision: Number(state.index) };
}

/** Like `readStateAt`. If the whole state of etcd is not known, the result has only `key`, if that is known. */
export async function readKeyAt(location: LogLocation, key: string, query: StateQuery): Promise<KeyState> {
  try {
    return await readStateAt(location, query);
  } catch (error) {
    if (!(error instanceof UnknownStateError)) throw error;
    const item = await openHistory(location)?.findKey(key, query);
    const index = typeof query.at === 'bigint' ? query.at : 0n;
    if (item !== undefined) return { index, term: 0n, items: item === null ? [] : [item] };
    throw new RaftError(error.code, `The files do not show the value of "${key}" at that moment. ${error.message}`, {
      suggestions: error.suggestions.filter((each) => each !== ASK_FOR_ONE_KEY),
    });
  }
}
