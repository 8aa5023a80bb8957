// Chooses the logs for a read-only `raft log` command whose LOG argument is missing or names a cluster directory.

import { locateAnyLog } from '../../inspect/source/locate-any.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { findLocalCluster, isClusterDirectory } from './find-log.ts';

interface LogRequest {
  /** The command line up to LOG, for suggestions. */
  readonly command: string;
  readonly flags: { readonly dir?: string | undefined; readonly json?: boolean | undefined };
  readonly note: (text: string) => void;
  readonly codeIfMissing?: 'usage' | 'no-such-file';
}

/** Returns `name`, or else the most up-to-date node of the cluster, or else the only server on this machine. */
export async function chooseLog(name: string | undefined, request: LogRequest): Promise<string> {
  if (name !== undefined && !(await isOnlyCluster(name))) return name;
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

export async function chooseInstalledLog(request: LogRequest): Promise<string> {
  const [log, ...others] = await findInstalledLogs(request);
  if (log === undefined || others.length > 0) throw createUsageError('This machine has several logs. Name one.');
  return log;
}

export async function findInstalledLogs(request: LogRequest): Promise<readonly string[]> {
  const { command, flags, note, codeIfMissing = 'usage' } = request;
  const message = flags.dir === undefined ? 'An argument is missing.' : `There is no cluster in ${flags.dir}.`;
  const failure = new RaftError(codeIfMissing, message, { suggestions: [`Name a log: ${command} LOG`] });
  if (flags.dir !== undefined) throw failure;
  const { describeServer, requireInstalledServers } = await import('../installed-servers.ts');
  const formatCommand = (server: { dataDirectory: string }) => `${command} ${quoteShellArg(server.dataDirectory)}`;
  const servers = requireInstalledServers({ isJson: flags.json === true, failure, formatCommand });
  for (const server of servers) note(`Found ${describeServer(server)}: ${formatCommand(server)}`);
  return servers.map(({ dataDirectory }) => dataDirectory);
}

/** A directory that has a log of its own is read as a log, even if it also has a cluster file. */
async function isOnlyCluster(path: string): Promise<boolean> {
  return path !== '' && isClusterDirectory(path) && (await locateAnyLog(path).catch(() => undefined)) === undefined;
}
