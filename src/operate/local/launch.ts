import { type FileHandle, open } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import type { execa as Execa } from 'execa';
import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { describeSystemError, isPermissionError } from '../../lib/fs-errors.ts';
import { createFileForOwner } from '../../lib/sys/owner.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { certificateOf, isSecure } from './cluster-tls.ts';
import { JOB_VARIABLE, NETWORK_FILE, NO_JOB } from './names.ts';
import { STOP_GRACE_MS } from './stop-nodes.ts';

/** How a node's process relates to the command that starts it. */
export type Attachment =
  /** It ignores Ctrl-C, and stops when that command ends, even by SIGKILL. */
  | 'supervised'
  /** It keeps running when that command ends, and when `raft lock` stops that command. */
  | 'detached';

/** Either the exit code or the signal is defined. */
export interface Exit {
  readonly code: number | undefined;
  readonly signal: string | undefined;
}

/** A node's process that this command started. */
export interface Child {
  readonly node: ClusterNode;
  readonly pid: number | undefined;
  readonly credentials: Cluster['credentials'];
  /** Where its output begins in the node's output file, in bytes. Output of earlier runs comes before that. */
  readonly outputStart: number;
  readonly exited: Promise<Exit>;
  /** Sends a signal, unless the process has ended. */
  kill(signal: 'SIGTERM' | 'SIGKILL'): void;
}

/**
 * Starts nodes of a cluster, each in a process of its own. It opens all output files first, so that it starts either
 * all nodes or none. Errors: `not-permitted`, `cannot-create`.
 */
export async function launchNodes(
  cluster: Cluster,
  nodes: readonly ClusterNode[],
  attachment: Attachment,
  programOf: (node: ClusterNode) => readonly string[] = () => thisProgram(cluster),
): Promise<readonly Child[]> {
  // Loading it takes longer than most commands run.
  const { execa } = await import('execa');
  const outputs: Output[] = [];
  try {
    for (const node of nodes) outputs.push(await openOutput(node));
    return outputs.map((output) => {
      const args = [...programOf(output.node), ...nodeArguments(cluster, output.node, attachment)];
      return launch(execa, output, { args, attachment, credentials: cluster.credentials });
    });
  } finally {
    // The children have their own descriptors.
    await Promise.all(outputs.map(({ file }) => file.close()));
  }
}

/** A node's output file, open for appending. */
interface Output {
  readonly node: ClusterNode;
  readonly file: FileHandle;
  /** Its length in bytes. */
  readonly start: number;
}

interface LaunchOptions extends Pick<Child, 'credentials'> {
  readonly args: readonly string[];
  readonly attachment: Attachment;
}

function launch(
  execa: typeof Execa,
  { node, file, start }: Output,
  { args, attachment, credentials }: LaunchOptions,
): Child {
  // execa passes the descriptor of such a stream to the process, which then writes to the file itself.
  const stream = file.createWriteStream();
  const subprocess = execa(process.execPath, args, {
    // Nobody writes to this pipe. It closes when this process ends, however it ends. To ignore it would need /dev/null, which a
    // bare root directory does not have.
    stdin: 'pipe',
    stdout: stream,
    stderr: stream,
    buffer: false,
    reject: false,
    cleanup: false,
    detached: attachment === 'detached',
    env: attachment === 'detached' ? { [JOB_VARIABLE]: NO_JOB } : {},
  });
  if (attachment === 'detached') {
    subprocess.stdin.destroy();
    subprocess.unref();
  }
  const exited = subprocess.then((result) => ({ code: result.exitCode, signal: result.signal }));
  return {
    node,
    credentials,
    pid: subprocess.pid,
    outputStart: start,
    exited,
    kill: (signal) => void subprocess.kill(signal),
  };
}

async function openOutput(node: ClusterNode): Promise<Output> {
  try {
    await createFileForOwner(node.output);
    const file = await open(node.output, 'a');
    return { node, file, start: (await file.stat()).size };
  } catch (cause) {
    throw new RaftError(
      isPermissionError(cause) ? 'not-permitted' : 'cannot-create',
      `No node was started: ${node.name} cannot write its output to ${node.output} (${describeSystemError(cause)}).`,
      { suggestions: [`ls -ld ${quoteShellArg(node.output)}   # shows what it is, and who owns it`], cause },
    );
  }
}

/** Stops processes that this command started, even before they hold their locks. */
export async function stopChildren(children: readonly Child[]): Promise<void> {
  for (const child of children) child.kill('SIGTERM');
  const timer = setTimeout(() => {
    for (const child of children) child.kill('SIGKILL');
  }, STOP_GRACE_MS);
  await Promise.all(children.map((child) => child.exited));
  clearTimeout(timer);
}

/** `ended with exit code 65` or `was killed by SIGKILL`. */
export function describeExit(exit: Exit): string {
  if (exit.signal !== undefined) return `was killed by ${exit.signal}`;
  return `ended with exit code ${exit.code ?? 'unknown'}`;
}

/** The arguments with which Node runs this program for a node of the cluster. */
export function thisProgram({ nodes }: Cluster): readonly string[] {
  const script = requirePresent(process.argv[1], 'the file that Node was started with');
  return [...process.execArgv, threadsOption(nodes.length), script];
}

/** The default of Node. */
const V8_THREADS = 4;

/**
 * The option for the number of threads that compile code and collect garbage. Nodes on one machine share its processors, and
 * with too many threads, those of one node delay the requests of another.
 */
function threadsOption(nodes: number): string {
  const threads = Math.floor(availableParallelism() / nodes);
  return `--v8-pool-size=${Math.min(Math.max(threads, 1), V8_THREADS)}`;
}

function nodeArguments(cluster: Cluster, node: ClusterNode, attachment: Attachment): readonly string[] {
  return [
    'node',
    'run',
    `--id=${node.id}`,
    `--name=${node.name}`,
    `--data-dir=${node.dataDir}`,
    `--cluster-id=${cluster.clusterId}`,
    `--machine=${cluster.machine}`,
    `--output-file=${node.output}`,
    `--network-file=${join(cluster.dir, NETWORK_FILE)}`,
    ...(isSecure(node) ? ['--tls', certificateOf(cluster, node)] : []),
    ...membershipArguments(cluster, node),
    ...(node.established ? ['--established'] : []),
    ...(attachment === 'supervised' ? ['--supervised'] : []),
  ];
}

/** An initial node always gets the initial members. A node that joined reads its members from its log. */
function membershipArguments({ initialPeers, nodes }: Cluster, node: ClusterNode): readonly string[] {
  const listen = ['--listen', new URL(node.url).host];
  if (node.joins === null) {
    return ['--peers', initialPeers.map(({ id, url }) => `${id}=${url}`).join(','), ...listen];
  }
  const others = nodes.filter(({ id }) => id !== node.id).map(({ url }) => url);
  return [
    ...listen,
    ...(others.length === 0 ? [] : ['--join', others.join(',')]),
    ...(others.length > 0 && node.joins === 'learner' ? ['--learner'] : []),
  ];
}
