import { dirname, join, sep } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { findWorkingDirectory } from '../../lib/sys/working-directory.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { MissingClusterError, peekCluster } from '../../operate/local/cluster-file.ts';
import { DEFAULT_CLUSTER_DIR } from '../../operate/local/names.ts';
import { appendClusterFlags } from '../render-suggestions.ts';
import { maskArguments } from '../secret-arguments.ts';

/** If the user seems to have a cluster already, suggests their command line for that one, instead of a new cluster. */
export async function explainMissingCluster(error: RaftError, id: string, argv: readonly string[]): Promise<RaftError> {
  const missing = [error, error.cause].find((each) => each instanceof MissingClusterError);
  if (missing === undefined) return id.startsWith('log:') ? await explainMissingNode(error, id, argv) : error;
  const otherAdvice = error.suggestions.filter((each) => !missing.suggestions.includes(each));
  const line = formatCommandLine(id, argv);
  const advise = (...advice: string[]) =>
    new RaftError(error.code, error.message, { suggestions: [...advice, ...otherAdvice] });
  const cwd = findWorkingDirectory();
  const dir = cwd && (await findEnclosingCluster(cwd));
  const cluster = dir && `${cwd}${sep}`.startsWith(dir + sep) ? 'the cluster that you are in' : `the cluster in ${dir}`;
  // The arguments of these commands can be secrets, and the errors of a script often go to a log.
  if (dir !== undefined && /^(kv:(put|cas|txn)|command|query|lock)$/.test(id))
    return advise(`To use ${cluster}, add --dir ${quoteShellArg(dir)}`);
  if (dir !== undefined) return advise(`Use ${cluster}: ${appendClusterFlags(line, { dir })}`);
  const addresses = maskArguments(argv)
    .join(' ')
    .match(/[^\s,=]+:\d+/g);
  if (!id.startsWith('config:') || addresses === null) return error;
  // The nodes to add are not members yet.
  const server = id === 'config:add' ? ['URL'] : addresses;
  return advise(
    `Give the address of a current member: ${appendClusterFlags(line, { server })}`,
    'Start each new member with --join. Without it, a node forms a cluster of its own.',
  );
}

/** A log command takes the name of a node for that of a file, unless it finds the node's cluster. */
async function explainMissingNode(error: RaftError, id: string, argv: readonly string[]): Promise<RaftError> {
  const cwd = findWorkingDirectory();
  const dir = cwd && (await findEnclosingCluster(cwd));
  const name = /^(\S+?)(\.log)? does not exist/.exec(error.message)?.[1];
  if (!dir || !(await peekCluster(dir))?.nodes.some((node) => node.name === name)) return error;
  const advice = `Use the cluster in ${dir}: ${appendClusterFlags(formatCommandLine(id, argv), { dir })}`;
  return new RaftError(error.code, error.message, { suggestions: [advice] });
}

function formatCommandLine(id: string, argv: readonly string[]): string {
  return ['raft', ...id.split(':'), ...argv.map(quoteShellArg)].join(' ');
}

async function findEnclosingCluster(dir: string): Promise<string | undefined> {
  for (const each of [dir, join(dir, DEFAULT_CLUSTER_DIR)]) if ((await peekCluster(each)) !== undefined) return each;
  return dirname(dir) === dir ? undefined : await findEnclosingCluster(dirname(dir));
}
