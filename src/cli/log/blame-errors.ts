// The errors of `raft log blame` that suggest what the user may have meant.

import { readDeletions } from '../../foreign/etcd/undelete/deletions.ts';
import { hasKubectlName, isContainerKey, parseObjectKey } from '../../foreign/etcd/undelete/object-key.ts';
import { RootFinder } from '../../foreign/kubernetes/key-roots.ts';
import { createLogSource } from '../../inspect/log/create-source.ts';
import type { SelectionRequest } from '../../inspect/log/entry/selection.ts';
import { type LogLocation, openHistory } from '../../inspect/log/locate.ts';
import { readStateAt } from '../../inspect/log/replay/read-state.ts';
import { throwIfNotALog } from '../../inspect/open/require-log.ts';
import { type BlameTarget, toFolderPrefix } from '../../inspect/tools/history/blame.ts';
import { RaftError } from '../../lib/errors.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { type SuggestedArgs, suggest } from '../../lib/text/suggestion.ts';
import { findEtcdDatabase, findLog } from './find-log.ts';
import type { WalDirFlag } from './wal-dir-flag.ts';

const SUGGESTED_KEYS_MAX = 5;

interface BlameFlags extends WalDirFlag {
  readonly dir?: string | undefined;
  readonly backup?: readonly string[] | undefined;
}

/** Other log commands take the log first, so people type it first here too. Returns the error to throw. */
export async function explainSwappedArguments(error: unknown, key: string, logName: string, flags: BlameFlags) {
  if (!(error instanceof RaftError) || error.code !== 'no-such-file') return error;
  if (key.startsWith('-') || logName.startsWith('-') || !(await isLog(key, flags.dir))) return error;
  const suggestion = suggest('log blame', [logName, ...listSources(key, flags)], 'the key comes first');
  return new RaftError(error.code, error.message, { suggestions: [suggestion, ...error.suggestions], cause: error });
}

async function isLog(name: string, dir: string | undefined): Promise<boolean> {
  try {
    await throwIfNotALog(((await findEtcdDatabase(name)) ?? (await findLog(name, dir, () => {}))).location);
    return true;
  } catch {
    return false;
  }
}

/** For a prefix, a folder that was given as a key, or a range that has no change. */
export function createNoChangeInScopeError(
  location: LogLocation,
  log: SuggestedArgs,
  target: BlameTarget,
  flags: Pick<SelectionRequest, 'from' | 'since'>,
  isFolder: boolean,
): RaftError {
  const { from, since } = flags;
  const subject = typeof target === 'string' ? `the key "${target}"` : `a key with the prefix "${target.prefix}"`;
  const range = (from ?? since) === undefined ? '' : ' in that range';
  const rangeFlags = { from: from?.toString(), since: since?.toISOString() };
  const suggestions =
    typeof target === 'string' && isFolder
      ? [
          suggest(
            'log blame',
            [{ prefix: toFolderPrefix(target) }, ...log, rangeFlags],
            'shows the keys in that folder',
          ),
        ]
      : [];
  return new RaftError('answered-no', `No entry of ${location.path} changed ${subject}${range}.`, { suggestions });
}

export async function createNoChangeError(
  location: LogLocation,
  logName: string,
  key: string,
  flags: BlameFlags,
): Promise<RaftError> {
  const log = listSources(logName, flags);
  const source = createLogSource(location);
  const finder = new RootFinder();
  const needsValue = (each: string, value?: Uint8Array) => {
    if (value !== undefined) finder.observe(each, value);
    return false;
  };
  // A compaction of etcd keeps the last value of each key. If the state is unknown, the general message is still true.
  const state = openHistory(location) ? await readStateAt(location, { needsValue }).catch(() => {}) : undefined;
  let isKubernetes = false;
  for (const item of state?.items ?? []) {
    isKubernetes ||= parseObjectKey(item.key, finder.roots) !== undefined;
    if (item.key !== key) continue;
    const message = `"${key}" exists, and was last written at revision ${item.revision}. etcd has compacted its history.`;
    const suggestion = suggest('log state', [...log, { value: key, secrets: true }]);
    return new RaftError('answered-no', message, { suggestions: [suggestion] });
  }
  const [{ format }] = location.segments;
  // The keys of Kubernetes begin with a slash, so any other text may be the name of an object.
  const suggestions =
    isKubernetes && !key.startsWith('/')
      ? await suggestObjectKeys(location, log, key).catch(() => [])
      : (format?.suggestKeyLookup?.((await source.identifyOrigin()).program, logName) ?? []);
  return new RaftError('answered-no', `No entry of ${location.path} changed the key "${key}".`, { suggestions });
}

/** Suggests the existing and deleted Kubernetes objects that have a name such as `deployment/api`, or just `api`. */
async function suggestObjectKeys(location: LogLocation, log: SuggestedArgs, name: string): Promise<readonly string[]> {
  const { existing, deletions, roots } = await readDeletions(createLogSource(location), isContainerKey);
  const keys = [...new Set([...existing.keys(), ...deletions.map(({ key }) => key)])].filter((key) => {
    const object = parseObjectKey(key, roots);
    return object !== undefined && (name.includes('/') ? hasKubectlName(object, name) : object.name === name);
  });
  const omittedCount = keys.length - SUGGESTED_KEYS_MAX;
  const more =
    omittedCount > 0 ? [`${pluralize(omittedCount, 'more object has', 'more objects have')} that name.`] : [];
  return [...keys.slice(0, SUGGESTED_KEYS_MAX).map((key) => suggest('log blame', [key, ...log])), ...more];
}

/** The arguments that name a log. They include the backups, because a suggested key may exist only in them. */
function listSources(name: string, flags: BlameFlags): SuggestedArgs {
  return [name, { 'wal-dir': flags['wal-dir'], backup: flags.backup }];
}
