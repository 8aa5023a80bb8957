// Bisects an etcd whose values may not fit in memory, by holding only those that the condition reads.

import { RaftError } from '../../../lib/errors.ts';
import { CACHED_VALUE_BYTES_MAX } from '../../../lib/limits.ts';
import { type LogLocation, resolveBesideLog } from '../../log/locate.ts';
import { readFileSize } from '../../log/progress.ts';
import type { ReplaySource } from '../../log/replay/log-replay.ts';
import { type BisectOptions, type BisectResult, bisectLog } from './bisect.ts';

type Condition = Parameters<typeof bisectLog>[1];

const NAME_FEWER_KEYS = 'Make the condition read fewer values: use exact keys, or a longer prefix.';

/** Ends a search in which the condition has read a value that is only a fingerprint. */
class MissingValueError extends Error {}

/** Whether the files of an etcd are so large that saving memory is worth a second replay. */
export async function isLargeHistory(location: LogLocation): Promise<boolean> {
  const { segments, backups = [] } = location;
  const [{ format }] = segments;
  if (format?.openHistory === undefined) return false;
  const database = { path: resolveBesideLog(location, format.database.path) };
  const files = [...segments, ...backups, database];
  const sizes = await Promise.all(files.map(({ path }) => readFileSize(path).catch(() => 0)));
  return sizes.reduce((sum, size) => sum + size) > 4 * CACHED_VALUE_BYTES_MAX;
}

/** Gives the result of `bisectLog`, but replays the log again if it turns out to need more values. */
export async function bisectLargeLog(
  source: ReplaySource,
  condition: Condition,
  options: BisectOptions,
): Promise<BisectResult> {
  const keys = new Set(condition.stringLiterals);
  const prefixes = [...keys].filter((each) => each !== '');
  let scope: 'keys' | 'prefixes' | 'all' = 'keys';
  const needsValue = (key: string) =>
    scope === 'all' || keys.has(key) || (scope === 'prefixes' && prefixes.some((each) => key.startsWith(each)));
  const replay: ReplaySource['replay'] = (request) =>
    source.replay({ ...request, goal: 'changes', needsValue, includesAllKeys: true });
  for (;;) {
    try {
      const result = await bisectLog({ replay }, watchValues(condition, needsValue), options);
      if (result.type === 'none' || result.changes.every(({ key }) => needsValue(key))) return result;
      // The result shows the old and new values of the keys that the entry changed.
      for (const { key } of result.changes) keys.add(key);
    } catch (error) {
      if (error instanceof RaftError && error.code === 'too-large' && scope !== 'keys')
        throw new RaftError(error.code, error.message, { suggestions: [NAME_FEWER_KEYS, ...error.suggestions] });
      if (!(error instanceof MissingValueError)) throw error;
      keys.add(error.message);
      scope = scope === 'keys' ? 'prefixes' : 'all';
    }
  }
}

/** Once the condition has read a fingerprint, its result or its error is meaningless, and is dropped. */
function watchValues(condition: Condition, hasValue: (key: string) => boolean): Condition {
  let watchedState: ReadonlyMap<string, string> | undefined;
  let missingKey: string | undefined;
  const evaluate: Condition['evaluate'] = (variables) => {
    const { state } = variables;
    if (state !== watchedState) {
      const get = state.get.bind(state);
      state.get = (key) => {
        if (state.has(key) && !hasValue(key)) missingKey ??= key;
        return get(key);
      };
      watchedState = state;
    }
    try {
      const result = condition.evaluate(variables);
      if (missingKey === undefined) return result;
    } catch (error) {
      if (missingKey === undefined) throw error;
    }
    throw new MissingValueError(missingKey);
  };
  return { evaluate, stringLiterals: condition.stringLiterals };
}
