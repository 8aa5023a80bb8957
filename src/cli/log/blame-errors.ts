// The errors of `raft log blame` that suggest what the user may have meant.

import { createLogSource } from '../../inspect/log/create-source.ts';
import type { SelectionRequest } from '../../inspect/log/entry/selection.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import { throwIfNotALog } from '../../inspect/open/require-log.ts';
import { type BlameTarget, toFolderPrefix } from '../../inspect/tools/history/blame.ts';
import { RaftError } from '../../lib/errors.ts';
import { type SuggestedArgs, suggest } from '../../lib/text/suggestion.ts';
import { findEtcdDatabase, findLog } from './find-log.ts';
import type { WalDirFlag } from './wal-dir-flag.ts';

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
  const [{ format }] = location.segments;
  const suggestions = format?.suggestKeyLookup?.((await createLogSource(location).identifyOrigin()).program, logName);
  const message = `No entry of ${location.path} changed the key "${key}".`;
  const error = new RaftError('answered-no', message, { suggestions: suggestions ?? [] });
  return (await format?.explainUnchangedKey?.(error, key, location, log)) ?? error;
}

/** The arguments that name a log. They include the backups, because a suggested key may exist only in them. */
function listSources(name: string, flags: BlameFlags): SuggestedArgs {
  return [name, { 'wal-dir': flags['wal-dir'], backup: flags.backup }];
}
