import { RaftError } from '../../lib/errors.ts';
import type { ClusterNode } from './cluster-format.ts';
import {
  findDisplacedPid,
  findNodeProcess,
  type ProcessLookup,
  signalNode,
  waitForProcessExit,
} from './node-process.ts';
import { recordStop } from './stop-record.ts';

export type StopResult =
  | 'was-stopped'
  /** The node exited after SIGTERM. */
  | 'stopped'
  /** The node did not stop in time and was killed with SIGKILL. */
  | 'killed';

export interface StopOptions {
  /** How long to wait after SIGTERM before sending SIGKILL. */
  readonly graceMs?: number;
  /** The command that the user ran, such as `raft cluster stop`. `raft status` names it while the node is down. */
  readonly command?: string;
  readonly processLookup?: ProcessLookup;
}

export const STOP_GRACE_MS = 8_000;

const KILL_WAIT_MS = 5_000;

/** Refuses if `stopNodes` would miss a running node. Only the user can tell whether its state may be discarded. */
export async function requireNoDisplacedNodes(nodes: readonly ClusterNode[]): Promise<void> {
  for (const node of nodes) {
    const pid = await findDisplacedPid(node);
    if (pid === undefined) continue;
    throw new RaftError(
      'already-running',
      `No node was stopped: the data directory of ${node.name} was replaced while it was running. The node may hold the only copy of recent writes.`,
      {
        suggestions: [
          "raft snapshot save FILE   # saves the cluster's state",
          `kill ${pid}   # stops ${node.name}; then repeat this command`,
        ],
      },
    );
  }
}

/** Stops nodes in parallel, even if another process started them. If one fails to stop, still waits for the rest. */
export async function stopNodes(
  nodes: readonly ClusterNode[],
  options: StopOptions = {},
): Promise<readonly StopResult[]> {
  const results = await Promise.allSettled(
    nodes.map(async (node) => {
      const result = await stopNode(node, options);
      if (result !== 'was-stopped' && options.command !== undefined) await recordStop(node, result, options.command);
      return result;
    }),
  );
  return results.map((result) => {
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  });
}

async function stopNode(
  node: ClusterNode,
  { graceMs = STOP_GRACE_MS, processLookup }: StopOptions,
): Promise<StopResult> {
  const { state } = await findNodeProcess(node, processLookup);
  const identity = await signalNode(node, 'SIGTERM', processLookup);
  if (identity === undefined) return 'was-stopped';
  // A paused process handles SIGTERM only after SIGCONT.
  if (state === 'paused') await signalNode(node, 'SIGCONT', processLookup);
  if (await waitForProcessExit(identity, graceMs, processLookup)) return 'stopped';
  await signalNode(node, 'SIGKILL', processLookup);
  if (await waitForProcessExit(identity, KILL_WAIT_MS, processLookup)) return 'killed';
  throw new RaftError(
    'unexpected',
    `${node.name} (pid ${identity.pid}) is still running ${KILL_WAIT_MS / 1000} s after SIGKILL.`,
    { suggestions: ['Its disk may be hung. Look for I/O errors: dmesg'] },
  );
}
