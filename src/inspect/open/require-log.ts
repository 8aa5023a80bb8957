import { RaftError } from '../../lib/errors.ts';
import { toSlashPath } from '../../lib/sys/platform/files.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { createLogSource } from '../log/create-source.ts';
import type { LogLocation } from '../log/locate.ts';
import { verifyLoneSnapshot } from '../log/snapshot-file.ts';
import { loadForeignFor } from './foreign-files.ts';

/** Throws `damaged` if `location` is a file without any valid entry: the user probably gave the wrong file. */
export async function throwIfNotALog(location: LogLocation): Promise<void> {
  if (location.kind !== 'file') return;
  for await (const { item } of createLogSource(location).read({ marksOverwritten: false })) {
    if (item.type === 'entry' || item.problem.kind !== 'not-a-log') return;
    await throwIfStateFile(location.path);
    if ((await verifyLoneSnapshot(location.segments[0].path).catch(() => undefined)) !== undefined)
      throw new RaftError('damaged', `${location.path} is a snapshot, not a log.`, {
        suggestions: suggestScratchRestore(location.path),
      });
    throw new RaftError('damaged', `${location.path} is not a Raft log: ${item.problem.detail}.`, {
      suggestions: ['Use a log file, or the data directory of a node.'],
    });
  }
}

/** Every log tool can read a data directory that was restored from one of raft's own backups or snapshots. */
export function suggestScratchRestore(path: string): readonly string[] {
  return [
    'Every log command can read it once it is restored to a scratch directory. This starts no node:',
    suggest('snapshot restore', [path, { peers: '1=http://127.0.0.1:7600', output: 'scratch' }]),
    suggest('log state', ['scratch/node-1']),
    'Add --at to the restore for an earlier state of a backup, and --machine to each command for your own machine.',
  ];
}

/** Throws `damaged`, and suggests `raft log state`, if the file is a readable database or backup. */
async function throwIfStateFile(path: string): Promise<void> {
  const foreign = await loadForeignFor(path);
  // `() => false`: no key needs its full value, because this only tests whether the file is readable.
  const keyState = await foreign?.readStateFileKeys(path, () => false).catch(() => undefined);
  const quotedPath = quoteShellArg(toSlashPath(path));
  const stateFile = keyState && (await foreign?.checkStateFile(path, quotedPath));
  if (stateFile === undefined) return;
  throw new RaftError('damaged', `${path} is a database or a backup of ${stateFile.system}, not a log.`, {
    suggestions: [suggest('log state', [toSlashPath(path)], 'shows its keys')],
  });
}
