import { sleep } from '../../lib/sys/sleep.ts';
import { readLock } from '../../raft/storage/lock.ts';
import { readCluster } from './cluster-file.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { type Child, type Exit, stopChildren } from './launch.ts';
import { findProcess } from './node-process.ts';
import { followOutputs, type OutputLine, OutputReader } from './output.ts';
import { stopNodes } from './stop-nodes.ts';

export interface SuperviseOptions {
  readonly onLine: (line: OutputLine) => Promise<void>;
  /** Called if a node's process ends before `stop`. It is not started again. */
  readonly onEnd: (node: ClusterNode, exit: Exit) => void;
  /** Asks to stop every node of the directory. */
  readonly stop: AbortSignal;
}

const POLL_MS = 250;

/**
 * Shows the output of every node in the directory, including nodes that are added later, until `stop` or until no node
 * runs. Then it stops the remaining nodes. Returns true if the nodes were stopped cleanly, here or by another command,
 * and false if they failed or were killed.
 */
export async function supervise(
  cluster: Cluster,
  children: readonly Child[],
  options: SuperviseOptions,
): Promise<boolean> {
  const { stop } = options;
  const ended = new AbortController();
  const readers = new Map(cluster.nodes.map((node) => [node.name, new OutputReader(node.output)]));
  await Promise.all([...readers.values()].map((reader) => reader.skipToLast(0)));
  const showing = show(followOutputs(readers, ended.signal), options);
  for (const { node, exited } of children)
    void exited.then((exit) => (stop.aborted ? undefined : options.onEnd(node, exit)));
  let last: readonly ClusterNode[] = cluster.nodes;
  try {
    while (!stop.aborted) {
      const { nodes } = (await readCluster(cluster.dir)) ?? cluster;
      for (const { name, output } of nodes)
        if (!readers.has(name)) readers.set(name, new OutputReader(output));
      const processes = await Promise.all(nodes.map((node) => findProcess(node)));
      const running = nodes.filter((_, position) => processes[position]?.state !== 'stopped');
      if (running.length === 0) return await wereStopped(last, children);
      last = running;
      await sleep(POLL_MS, stop);
    }
    return true;
  } finally {
    await stopNodes((await readCluster(cluster.dir))?.nodes ?? []);
    // New processes may not hold their locks yet, so `stopNodes` does not find them.
    await stopChildren(children);
    ended.abort();
    await showing;
  }
}

async function show(lines: AsyncIterable<OutputLine>, { onLine }: SuperviseOptions): Promise<void> {
  for await (const line of lines) await onLine(line);
}

/**
 * Whether the last nodes were stopped cleanly: then at least one has released its lock, and none reported a failure.
 */
async function wereStopped(last: readonly ClusterNode[], children: readonly Child[]): Promise<boolean> {
  const own = children.filter(({ node }) => last.some(({ id }) => id === node.id));
  const exits = await Promise.all(own.map((child) => child.exited));
  const locks = await Promise.all(last.map(({ dataDir }) => readLock(dataDir)));
  return locks.includes(undefined) && exits.every(({ code }) => code === undefined || code === 0);
}
