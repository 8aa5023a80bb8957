import { sleep } from '../../lib/sys/sleep.ts';
import { readLock } from '../../raft/storage/lock.ts';
import { readCluster } from './cluster-file.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { type LaunchedNode, type ProcessExit, stopChildren } from './launch.ts';
import { listLiveNodes } from './node-process.ts';
import { type OutputLine, OutputTailer, tailOutputs } from './output.ts';
import { stopNodes } from './stop-nodes.ts';

export interface SuperviseOptions {
  readonly onLine: (line: OutputLine) => Promise<void>;
  /** Called if a node's process exits before `stopSignal` is aborted. The node is not restarted. */
  readonly onExit: (node: ClusterNode, exit: ProcessExit) => void;
  /** Aborting this signal stops every node of the cluster directory. */
  readonly stopSignal: AbortSignal;
}

const POLL_MS = 250;

/**
 * Forwards the output of every node in the directory, including nodes added later, until `stopSignal` is aborted or
 * no node is running. Then stops the remaining nodes. Returns true if the nodes were stopped cleanly, by this or
 * another command, and false if they failed or were killed.
 */
export async function superviseCluster(
  cluster: Cluster,
  children: readonly LaunchedNode[],
  options: SuperviseOptions,
): Promise<boolean> {
  const { stopSignal } = options;
  const stopTailing = new AbortController();
  const tailers = new Map(cluster.nodes.map((node) => [node.name, new OutputTailer(node.outputPath)]));
  // Skip the existing output.
  await Promise.all([...tailers.values()].map((tailer) => tailer.readLastAndSeekToEnd(0)));
  const forwarding = forwardLines(tailOutputs(tailers, stopTailing.signal), options);
  const liveChildren = new Set(children);
  for (const child of children)
    void child.exited.then((exit) => {
      liveChildren.delete(child);
      if (!stopSignal.aborted) options.onExit(child.node, exit);
    });
  // The exit code of a child does not count if another command has since restarted its node.
  let lastChildren = children;
  let lastRunning: readonly ClusterNode[] = cluster.nodes;
  try {
    while (!stopSignal.aborted) {
      const current = (await readCluster(cluster.dir)) ?? cluster;
      for (const { name, outputPath } of current.nodes)
        if (!tailers.has(name)) tailers.set(name, new OutputTailer(outputPath));
      const childrenBefore = [...liveChildren];
      // A live child needs no lookup, which on macOS runs `ps`.
      const isChild = ({ id }: ClusterNode) => childrenBefore.some(({ node }) => node.id === id);
      const others = await listLiveNodes({ ...current, nodes: current.nodes.filter((node) => !isChild(node)) });
      const running = [...current.nodes.filter(isChild), ...others];
      if (running.length === 0) return await wereStoppedCleanly(lastRunning, lastChildren);
      [lastRunning, lastChildren] = [running, childrenBefore];
      await sleep(POLL_MS, stopSignal);
    }
    return true;
  } finally {
    await stopNodes((await readCluster(cluster.dir))?.nodes ?? []);
    // Also stop the children directly: `stopNodes` misses a new process that does not hold its lock yet.
    await stopChildren(children);
    stopTailing.abort();
    await forwarding;
  }
}

async function forwardLines(lines: AsyncIterable<OutputLine>, { onLine }: SuperviseOptions): Promise<void> {
  for await (const line of lines) await onLine(line);
}

/** Whether one of the last running nodes removed its lock, which a killed node cannot do, and none exited in error. */
async function wereStoppedCleanly(
  lastRunning: readonly ClusterNode[],
  children: readonly LaunchedNode[],
): Promise<boolean> {
  const lastRunningChildren = children.filter(({ node }) => lastRunning.some(({ id }) => id === node.id));
  const exits = await Promise.all(lastRunningChildren.map((child) => child.exited));
  const locks = await Promise.all(lastRunning.map(({ dataDir }) => readLock(dataDir)));
  return locks.includes(undefined) && exits.every(({ code }) => code === undefined || code === 0);
}
