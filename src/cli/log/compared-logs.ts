// Resolves the arguments of `raft log diff` to the logs of one cluster.

import { existsSync, statSync } from 'node:fs';
import { throwIfDifferentClusters, throwIfDifferentPrograms } from '../../inspect/log/cluster-id.ts';
import type { NamedLog } from '../../inspect/log/log-cursor.ts';
import type { Note } from '../../inspect/tools/report/key-comparison.ts';
import { findPlannerWithoutLog } from '../../inspect/tools/report/recovery-source.ts';
import { createUsageError, type RaftError, toRaftError } from '../../lib/errors.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { STDIO_PATH } from '../flags/parse-values.ts';
import { chooseLogs, listLogs } from './choose-log.ts';
import { findLocalCluster, type ResolvedLog, resolveLogPath } from './find-log.ts';
import type { WalDirFlag } from './wal-dir-flag.ts';

export interface DiffRequest {
  readonly flags: WalDirFlag & { readonly alone: boolean; readonly dir?: string | undefined };
  readonly note: Note;
  /** The command to suggest. Default: `log diff`. */
  readonly command?: 'log diff' | 'log inspect';
  /** Whether to go on without a directory that does not exist. */
  readonly skipsMissing?: boolean;
  requireLog(name: string): Promise<ResolvedLog>;
}

interface FoundLogs {
  readonly logs: readonly NamedLog[];
  /** The arguments that name a directory without a usable log. */
  readonly namesWithoutLog: readonly string[];
  /** Set if there are too few logs to compare, but a database may still allow a recovery. */
  readonly failure?: RaftError;
}

export interface ComparedLogs extends FoundLogs {
  /** The argument of `--alone`. */
  readonly onlyName: string | undefined;
  readonly walDirectory: string | undefined;
}

/** Errors: `usage`, `configuration`, and those of `requireLog`. */
export async function openComparedLogs(
  args: readonly (string | undefined)[],
  request: DiffRequest,
): Promise<ComparedLogs> {
  const { alone, dir } = request.flags;
  const names = await listNames(args, request);
  const found = await findLogs(names, request);
  const onlyName = alone ? names[0] : undefined;
  // A log file does not show whether the member's other files are intact, or whether it was removed.
  if (onlyName !== undefined && !isDirectory(await resolveLogPath(onlyName, dir)))
    throw createUsageError('--alone needs a data directory, not a file.');
  const locations = found.logs.map(({ location }) => location);
  await throwIfDifferentPrograms(locations);
  await throwIfDifferentClusters(locations);
  return { ...found, onlyName, walDirectory: request.flags['wal-dir'] };
}

async function listNames(
  args: readonly (string | undefined)[],
  { flags, note, command = 'log diff' }: DiffRequest,
): Promise<readonly string[]> {
  const request = { command: 'log diff', args: [{ alone: true }], flags, note } as const;
  // An installed server has only one log, which is too few without --alone.
  const findNames = (name?: string) => (flags.alone ? chooseLogs(name, request) : listLogs(name, flags.dir));
  const names = (await Promise.all(args.map(findNames))).flat();
  const [firstName = ''] = names;
  if (flags.alone && names.length !== 1) throw createUsageError(`--alone takes 1 log, not ${names.length}.`);
  if (!flags.alone && (names.length < 2 || names.length > MEMBERS_MAX)) {
    const nodes = (await findLocalCluster(flags.dir))?.nodes.map(({ name }) => name) ?? [];
    const examples = [suggest(command, nodes.length < 2 ? ['LOG', 'LOG'] : nodes)];
    if (names.length === 1 && firstName !== STDIO_PATH && !existsSync(await resolveLogPath(firstName, flags.dir)))
      throw createUsageError(`${firstName} does not exist.`, examples);
    if (names.length === 1 && command === 'log diff')
      examples.push(suggest('log diff', [firstName, { alone: true }], 'if no other member is left'));
    throw createUsageError(`Expected 2 to ${MEMBERS_MAX} logs, not ${names.length}.`, examples);
  }
  if (new Set(names).size < names.length)
    throw createUsageError('The same log was given twice.', ['Name each log once.']);
  return names;
}

/** Locates the named logs. Skips directories without a usable log, but fails if fewer than two logs then remain. */
async function findLogs(
  names: readonly string[],
  { flags, note, requireLog, skipsMissing }: DiffRequest,
): Promise<FoundLogs> {
  const logs: NamedLog[] = [];
  const failures = new Map<string, RaftError>();
  for (const name of names) {
    try {
      logs.push({ name, ...(await requireLog(name)) });
    } catch (error) {
      const failure = toRaftError(error);
      const hasNoLog = failure.code === 'no-such-file' || failure.code === 'damaged';
      if (!hasNoLog || !(skipsMissing || isDirectory(await resolveLogPath(name, flags.dir)))) throw error;
      failures.set(name, failure);
    }
  }
  const [failure] = logs.length < 2 ? failures.values() : [];
  const namesWithoutLog = [...failures.keys()];
  if (failure !== undefined && (await findPlannerWithoutLog(namesWithoutLog)) === undefined) throw failure;
  if (failure !== undefined) return { logs, namesWithoutLog, failure };
  for (const { message } of failures.values()) note(`${message} Only the others are compared.`);
  return { logs, namesWithoutLog };
}

export function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
