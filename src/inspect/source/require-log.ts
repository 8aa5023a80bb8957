import { RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { checkStateFile, keysInFile } from './foreign/state-file.ts';
import type { LogLocation } from './locate.ts';
import { sourceOf } from './source-of.ts';

/**
 * Throws `damaged` if a single file has no valid entry: it is probably the wrong file. The log of a data directory is
 * never refused.
 */
export async function requireLog(location: LogLocation): Promise<void> {
  if (location.kind !== 'file') return;
  for await (const { item } of sourceOf(location).read({ marksOverwritten: false })) {
    if (item.type === 'entry' || item.problem.kind !== 'not-a-log') return;
    await refuseState(location.path);
    throw new RaftError('damaged', `${location.path} is not a Raft log: ${item.problem.detail}.`, {
      suggestions: ['Use a log file, or the data directory of a node.'],
    });
  }
}

/** Throws if a file is a database or a backup whose keys can be read. */
async function refuseState(path: string): Promise<void> {
  const keys = await keysInFile(path, () => false).catch(() => undefined);
  const file = quoteShellArg(path);
  const state = keys && (await checkStateFile(path, file));
  if (state === undefined) return;
  throw new RaftError('damaged', `${path} is a database or a backup of ${state.system}, not a log.`, {
    suggestions: [`raft log state ${file}   # shows its keys`],
  });
}
