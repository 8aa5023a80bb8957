// Chooses the logs for a `raft log` command whose LOG argument is missing or names a cluster directory.

import { fstatSync } from 'node:fs';
import { basename, sep } from 'node:path';
import { loadForeign } from '../../inspect/open/foreign-files.ts';
import { locateAnyLog } from '../../inspect/open/locate-any.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { isPipe } from '../../lib/sys/platform/descriptors.ts';
import { type CommandName, type SuggestedArgs, suggest } from '../../lib/text/suggestion.ts';
import { findLocalCluster, isClusterDirectory } from './find-log.ts';

interface LogRequest {
  /** The command and its arguments before LOG, for suggestions. */
  readonly command: CommandName;
  readonly args?: SuggestedArgs;
  readonly flags: { readonly dir?: string | undefined; readonly json?: boolean | undefined };
  readonly note: (text: string) => void;
  readonly codeIfMissing?: 'usage' | 'no-such-file';
  /** Set if the command reads the data of this program only. */
  readonly program?: 'raft' | 'etcd';
}

/** Returns `name`, or else the most up-to-date node of the cluster, or else the only server on this host. */
export async function chooseLog(name: string | undefined, request: LogRequest): Promise<string> {
  if (name === undefined) warnIfInputIsIgnored(request);
  else if (!(await isOnlyCluster(name))) return name;
  const cluster = await findLocalCluster(name ?? request.flags.dir);
  if (cluster === undefined) return await chooseInstalledLog(request);
  const node = await (await import('./most-committed-node.ts')).findMostCommittedNode(cluster.dir);
  request.note(`Reading the log of ${node.name}, which has the most committed entries.`);
  return node.dataDir;
}

/** Returns all nodes of the cluster if `name` is missing or is a cluster directory, and otherwise `name`. */
export async function listLogs(name: string | undefined, dir: string | undefined): Promise<readonly string[]> {
  if (name !== undefined && !(await isOnlyCluster(name))) return [name];
  return (await findLocalCluster(name ?? dir))?.nodes.map(({ dataDir }) => dataDir) ?? [];
}

/** Like `listLogs`, but returns the servers on this host if there is no local cluster. */
export async function chooseLogs(name: string | undefined, request: LogRequest): Promise<readonly string[]> {
  if (name === undefined) warnIfInputIsIgnored(request);
  const logs = await listLogs(name, request.flags.dir);
  return logs.length > 0 ? logs : await findInstalledLogs(request);
}

/** Returns a function that calls the files of local nodes by the node's name. A pipe keeps the paths. */
export async function loadPathNamer(dir: string | undefined): Promise<(path: string) => string> {
  const cluster = process.stdout.isTTY ? await findLocalCluster(dir).catch(() => undefined) : undefined;
  return (path) => {
    const node = cluster?.nodes.find(({ dataDir }) => `${path}${sep}`.startsWith(`${dataDir}${sep}`));
    if (node === undefined) return path;
    return path === node.dataDir ? node.name : `${node.name} (${basename(path)})`;
  };
}

/** Returns whether all logs pass `check`. Errors are combined and thrown last, so that every log is checked. */
export async function checkEachLog(
  names: readonly string[],
  check: (name: string) => Promise<boolean>,
): Promise<boolean> {
  let haveAllPassed = true;
  const errors: RaftError[] = [];
  for (const name of names) {
    try {
      haveAllPassed = (await check(name)) && haveAllPassed;
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      errors.push(error);
    }
  }
  const [first, second] = errors;
  if (first === undefined) return haveAllPassed;
  if (second === undefined) throw first;
  const suggestions = [...new Set(errors.flatMap((error) => error.suggestions))];
  throw new RaftError(first.code, errors.map(({ message }) => message).join(' '), { suggestions, cause: first });
}

export async function chooseInstalledLog(request: LogRequest, root = '/'): Promise<string> {
  const [log, ...others] = await findInstalledLogs(request, root);
  if (log === undefined || others.length > 0) throw createUsageError('This host has several logs. Name one.');
  return log;
}

async function findInstalledLogs(request: LogRequest, root = '/'): Promise<readonly string[]> {
  const { command, args = [], flags, note, program, codeIfMissing = 'usage' } = request;
  const message = flags.dir === undefined ? 'An argument is missing.' : `There is no cluster in ${flags.dir}.`;
  const failure = new RaftError(codeIfMissing, message, {
    suggestions: [`Name a log: ${suggest(command, [...args, 'LOG'])}`],
  });
  if (flags.dir !== undefined) throw failure;
  const formatCommand = (dataDirectory: string) => suggest(command, [...args, dataDirectory]);
  const search = { isJson: flags.json === true, failure, program, formatCommand, note };
  return await (await loadForeign()).findInstalledLogs(search, root);
}

/** Otherwise `raft log verify < FILE` would seem to pass that file, while it checks the default logs. */
function warnIfInputIsIgnored({ note }: LogRequest): void {
  const input = fstatSync(0);
  // cron and ssh give every command a pipe, so a pipe counts only if somebody is watching.
  if (input.isFile() ? input.size > 0 : isPipe(input) && process.stderr.isTTY)
    note('Ignoring standard input: it is read only if the log is given as -.');
}

/** A directory that has a log of its own is read as a log, even if it also has a cluster file. */
async function isOnlyCluster(path: string): Promise<boolean> {
  return path !== '' && isClusterDirectory(path) && (await locateAnyLog(path).catch(() => undefined)) === undefined;
}
