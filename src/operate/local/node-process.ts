// Finds and signals the process of a local node through the lock file in its data directory, no matter which command
// started it.

import { realpath } from 'node:fs/promises';
import { isAbsolute } from 'node:path';
import { fetchNodeIdentity } from '../../client/node-identity.ts';
import { RaftError } from '../../lib/errors.ts';
import { getSystemErrorCode } from '../../lib/fs-errors.ts';
import {
  createUnknownProcessError,
  getProcessSource,
  isAbsoluteStartTime,
  readRawStrings,
} from '../../lib/sys/platform/processes.ts';
import { signalProcess } from '../../lib/sys/platform/signals.ts';
import type { ProcessIdentity } from '../../raft/ports.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { type LockDetails, readCopiedLock, readLock } from '../../raft/storage/lock.ts';
import { isPidReused, isRunning } from '../../raft/storage/lock-holder.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { pollUntil } from './poll-until.ts';

/** Looks up locks and processes. Tests substitute their own. */
export interface ProcessLookup {
  readLock(dataDir: string): Promise<(ProcessIdentity & LockDetails & { readonly token: string }) | undefined>;
  find(pid: number): ProcessIdentity | undefined;
}

export type NodeProcess =
  | { readonly state: 'stopped' }
  /** `paused` means stopped by SIGSTOP: the node keeps its lock and its port, but does not respond. */
  | {
      readonly state: 'running' | 'paused';
      readonly identity: ProcessIdentity;
      /** The URL that the process listens on. It may differ from `cluster.json` if the node was started by hand. */
      readonly url: string;
      /** Set while the node waits to replace damaged data. */
      readonly waitReason?: string | undefined;
    };

export type NodeState = NodeProcess['state'];

function createHostProcessLookup(): ProcessLookup {
  const processes = createSystemProcessTable();
  return { readLock, find: (pid) => processes.find(pid) };
}

export type NodeSignal = 'SIGTERM' | 'SIGKILL' | 'SIGSTOP' | 'SIGCONT';

const PROBE_TIMEOUT_MS = 500;

/** Finds the process that holds a node's lock. `stopped` if it has exited, even if its pid was reused. */
export async function findNodeProcess(node: ClusterNode, lookup = createHostProcessLookup()): Promise<NodeProcess> {
  const lockHolder = await lookup.readLock(node.dataDir);
  if (lockHolder === undefined || lockHolder.id !== node.id) return { state: 'stopped' };
  const status = getProcessSource().find(lockHolder.pid);
  // `ps` worked for the node, but not here, as in a sandbox.
  if (status?.startTime === 'unknown' && isAbsoluteStartTime(lockHolder.startTime))
    throw createUnknownProcessError(lockHolder.pid);
  if (status === undefined || !isRunning(lockHolder, lookup) || (await isPidReused(lockHolder.token)))
    return { state: 'stopped' };
  const { pid, startTime, bootId, url = node.url, waits: waitReason } = lockHolder;
  return { state: status.isPaused ? 'paused' : 'running', identity: { pid, startTime, bootId }, url, waitReason };
}

/**
 * Returns the pid of a node that kept running when its data directory was replaced with a copy. A copied lock is
 * ignored, so `findNodeProcess` reports such a node as stopped. Needs Linux, and a node launched by `raft cluster`.
 */
export async function findDisplacedPid({ dataDir }: ClusterNode): Promise<number | undefined> {
  const holder = await readCopiedLock(dataDir);
  if (holder === undefined || !isRunning(holder, createSystemProcessTable())) return undefined;
  // In a copy at another path, the holder is the original's node, which is not displaced.
  const flag = '--data-dir=';
  const launchedDir = readCommandLine(holder.pid)
    .find((arg) => arg.startsWith(flag))
    ?.slice(flag.length);
  if (launchedDir === undefined || !isAbsolute(launchedDir)) return undefined;
  return (await realpath(launchedDir).catch(() => undefined)) === (await realpath(dataDir)) ? holder.pid : undefined;
}

/** Returns the nodes that have a process, even a paused one. */
export async function listLiveNodes({ nodes }: Cluster, lookup?: ProcessLookup): Promise<readonly ClusterNode[]> {
  const processes = await Promise.all(nodes.map((node) => findNodeProcess(node, lookup)));
  return nodes.filter((_, position) => processes[position]?.state !== 'stopped');
}

/**
 * Signals a node's process and returns its identity; undefined if it is stopped. To rule out a reused pid, the start
 * time and boot id must match the lock, and any plain HTTP response from its address must have the node's id.
 */
export async function signalNode(
  node: ClusterNode,
  signal: NodeSignal,
  lookup = createHostProcessLookup(),
): Promise<ProcessIdentity | undefined> {
  const nodeProcess = await findNodeProcess(node, lookup);
  if (nodeProcess.state === 'stopped') return undefined;
  const { identity, state, url } = nodeProcess;
  const responder =
    state === 'paused' ? undefined : await fetchNodeIdentity(url, undefined, PROBE_TIMEOUT_MS).catch(() => undefined);
  if (responder !== undefined && responder.id !== node.id) {
    throw new RaftError(
      'not-permitted',
      `No signal was sent to ${node.name}: pid ${identity.pid} holds its lock, but another node (${responder.id}) answers at ${url}.`,
      { suggestions: [`ps -p ${identity.pid} -f   # shows that process`] },
    );
  }
  // Check again: the process may have exited during the probe, and its pid may have been reused.
  if (!isRunning(identity, lookup)) return undefined;
  return (await sendSignal(identity.pid, signal)) ? identity : undefined;
}

/** Returns false on timeout. */
export async function waitForProcessState(
  node: ClusterNode,
  state: NodeState,
  timeoutMs: number,
  lookup = createHostProcessLookup(),
): Promise<boolean> {
  const isReached = async () => (await findNodeProcess(node, lookup)).state === state || undefined;
  return (await pollUntil(isReached, timeoutMs)) === true;
}

/** Waits until a process has exited, which is shortly after it releases its lock. Returns false on timeout. */
export async function waitForProcessExit(
  identity: ProcessIdentity,
  timeoutMs: number,
  lookup = createHostProcessLookup(),
): Promise<boolean> {
  return (await pollUntil(async () => !isRunning(identity, lookup) || undefined, timeoutMs)) === true;
}

/** Returns false if the process does not exist, and throws `not-permitted` on any other failure. */
async function sendSignal(pid: number, signal: NodeSignal): Promise<boolean> {
  try {
    await signalProcess(pid, signal);
    return true;
  } catch (error) {
    if (getSystemErrorCode(error) === 'ESRCH') return false;
    throw new RaftError('not-permitted', `No permission to send ${signal} to pid ${pid}.`, {
      suggestions: [`ps -o user= -p ${pid}   # shows the user to run this command as`],
      cause: error,
    });
  }
}

/**
 * Returns the Node.js options and script path of a running node, which may run a different version than this command.
 * Undefined if the node is not running, or if the system does not expose its arguments.
 */
export async function readProgramArgs(node: ClusterNode): Promise<readonly string[] | undefined> {
  const nodeProcess = await findNodeProcess(node);
  if (nodeProcess.state === 'stopped') return undefined;
  const [, ...args] = readCommandLine(nodeProcess.identity.pid);
  const subcommandPosition = args.findIndex((arg, i) => arg === 'node' && args[i + 1] === 'run');
  return subcommandPosition > 0 ? args.slice(0, subcommandPosition) : undefined;
}

/** Empty if the process is not found, or if the system does not expose its arguments. */
function readCommandLine(pid: number): readonly string[] {
  return readRawStrings(pid, 'arguments').map(String);
}
