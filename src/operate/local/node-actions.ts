// Starts and signals the node processes of a local cluster.

import { RaftError } from '../../lib/errors.ts';
import { STATUS_TIMEOUT_MS } from '../../lib/limits.ts';
import { requireSignals } from '../../lib/sys/platform/signals.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { type TargetCluster, toTargetCluster } from '../target-cluster.ts';
import { transferLeadership } from '../transfer-leadership.ts';
import { markEstablished, requireCluster, requireClusterFiles, selectNodes } from './cluster-file.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { type LocalClusterStatus, readLocalClusterStatus, renderRemovedNodes } from './cluster-status.ts';
import { rejectShadowed } from './copied-cluster.ts';
import { isPortFree } from './free-ports.ts';
import { launchNodes } from './launch.ts';
import { findNodeProcess, signalNode, waitForProcessState } from './node-process.ts';
import { createPortInUseError, getNodePort } from './prepare.ts';
import { addAdvice, waitForResponses } from './readiness.ts';
import { stopNodes } from './stop-nodes.ts';
import { readStopCause, recordStop } from './stop-record.ts';

const SIGNAL_TIMEOUT_MS = 5_000;

/** The actions that `raft top` can perform on a node. Each resolves with a sentence that describes the result. */
export interface TopNodeActions {
  stop(name: string): Promise<string>;
  start(name: string): Promise<string>;
  kill(name: string): Promise<string>;
  /** Transfers the leadership to the named node. */
  transfer(name: string): Promise<string>;
}

/**
 * Starts the named nodes that are stopped, or all stopped nodes if none is named, and waits until they respond. Skips
 * nodes that were removed from the cluster, but throws `configuration` if one of them is named,
 * unless all named nodes are stopped and one is a member.
 */
export async function startStoppedNodes(
  dir: string | undefined,
  names: readonly string[],
): Promise<LocalClusterStatus> {
  // Record which nodes have data, so that a node that later finds its directory empty knows that it lost data.
  const cluster = await markEstablished(await requireClusterFiles(dir));
  const nodes = await selectNodes(cluster, names);
  const rows = (await readLocalClusterStatus(cluster, nodes)).nodes;
  const removedNames = rows.filter((row) => row.removed).map(({ name }) => name);
  const startsMembers = removedNames.length < rows.length && rows.every(({ state }) => state === 'stopped');
  if (names.length > 0 && removedNames.length > 0 && !startsMembers) {
    const [message = '', ...suggestions] = renderRemovedNodes(removedNames, cluster.dir);
    throw new RaftError('configuration', message, { suggestions });
  }
  const toStart = nodes.filter((_, position) => rows[position]?.state === 'stopped' && !rows[position].removed);
  // A port that is in use must not keep the other nodes from starting.
  const isFree = await Promise.all(toStart.map((node) => isPortFree(getNodePort(node))));
  const startable = toStart.filter((_, position) => isFree[position]);
  // A node of a copy would join the original cluster, with outdated data.
  const timeoutMs = startable.length > 0 ? undefined : STATUS_TIMEOUT_MS;
  if (toStart.length > 0) await rejectShadowed(cluster, { code: 'address-in-use', timeoutMs });
  const children = await launchNodes(cluster, startable, 'detached');
  try {
    if (children.length > 0) await waitForResponses(cluster, children);
  } catch (error) {
    throw await addAdvice(cluster, error);
  } finally {
    await markEstablished(cluster);
  }
  const blocked = toStart.find((node) => !startable.includes(node));
  if (blocked !== undefined) throw createPortInUseError(getNodePort(blocked), `${blocked.name} was not started`);
  return await readLocalClusterStatus(cluster, nodes);
}

const STATE_AFTER_SIGNAL = { SIGKILL: 'stopped', SIGSTOP: 'paused', SIGCONT: 'running' } as const;

/**
 * Sends a signal to the named nodes, and waits for its effect. Throws `unreachable` if one of them is not running.
 * Without names, SIGCONT goes to all nodes that are not stopped.
 */
export async function signalNodes(
  dir: string | undefined,
  names: readonly string[],
  signal: keyof typeof STATE_AFTER_SIGNAL,
  command = 'raft cluster kill',
): Promise<LocalClusterStatus> {
  if (signal !== 'SIGKILL') requireSignals('Pausing or resuming a node');
  const cluster = await requireClusterFiles(dir);
  const nodes = await selectNodes(cluster, names);
  const skipsStopped = signal === 'SIGCONT' && names.length === 0;
  const liveNodes: ClusterNode[] = [];
  for (const node of nodes) {
    if ((await findNodeProcess(node)).state !== 'stopped') liveNodes.push(node);
    else if (!skipsStopped)
      throw new RaftError('unreachable', `${node.name} is not running.`, {
        suggestions: [`Start it: ${suggest('cluster start', [node.name])}`],
      });
  }
  await signalAndWait(liveNodes, signal, command);
  return await readLocalClusterStatus(cluster, nodes);
}

/** Signals the nodes at the same time. `command` is recorded as the cause of a kill. */
export async function signalAndWait(
  nodes: readonly ClusterNode[],
  signal: keyof typeof STATE_AFTER_SIGNAL,
  command: string,
): Promise<void> {
  const expectedState = STATE_AFTER_SIGNAL[signal];
  const signalled = await Promise.all(nodes.map((node) => signalNode(node, signal)));
  for (const [i, node] of nodes.entries()) {
    if (!(await waitForProcessState(node, expectedState, SIGNAL_TIMEOUT_MS))) {
      const message = `${node.name} is still not ${expectedState} ${SIGNAL_TIMEOUT_MS / 1000} s after ${signal}.`;
      throw new RaftError('unexpected', message, { suggestions: [suggest('cluster status', [], 'shows its state')] });
    }
    // A node that is shutting down may exit before it gets the signal.
    if (signal === 'SIGKILL' && signalled[i] !== undefined) await recordStop(node, 'killed', command);
  }
}

export function createRemoteActions(targetCluster: TargetCluster): Pick<TopNodeActions, 'transfer'> {
  return {
    async transfer(name) {
      const leader = await transferLeadership(targetCluster, name);
      return `${leader.name || leader.id} is the leader in term ${leader.term}.`;
    },
  };
}

export function createTopActions({ dir }: Cluster): TopNodeActions {
  // A stop and a kill can overlap, so both report the recorded cause.
  const describeExit = async (name: string) => {
    const [cause] = await Promise.all((await selectNodes(await requireClusterFiles(dir), [name])).map(readStopCause));
    return `${name} ${cause ?? 'is down'}.`;
  };
  // Each action rereads `cluster.json`, because nodes may have been added.
  return {
    async stop(name) {
      await stopNodes(await selectNodes(await requireClusterFiles(dir), [name]), { command: 'raft top' });
      return await describeExit(name);
    },
    async start(name) {
      await startStoppedNodes(dir, [name]);
      return `${name} is running.`;
    },
    async kill(name) {
      await signalNodes(dir, [name], 'SIGKILL', 'raft top');
      return await describeExit(name);
    },
    transfer: async (name) => createRemoteActions(toTargetCluster(await requireCluster(dir))).transfer(name),
  };
}
