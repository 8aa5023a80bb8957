import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { readStartupSettings } from '../../node/startup-settings.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import {
  findDisplacedPid,
  findNodeProcess,
  type ProcessLookup,
  signalNode,
  waitForProcessExit,
} from './node-process.ts';
import { getInheritedFlags } from './prepare.ts';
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

/** A leader on a slow disk needs several election timeouts to hand over and to close its log. */
const STOP_GRACE_ELECTION_TIMEOUTS = 8;

const KILL_WAIT_MS = 5_000;

/** Refuses if `stopNodes` would miss a running node. Stopping it could discard the only copy of recent writes. */
export async function requireNoDisplacedNodes(cluster: Cluster, nodes = cluster.nodes): Promise<void> {
  const pids = await Promise.all(nodes.map((node) => findDisplacedPid(node)));
  const names = nodes.filter((_, position) => pids[position] !== undefined).map(({ name }) => name);
  if (names.length === 0) return;
  const pidList = pids.filter((pid) => pid !== undefined).join(' ');
  throw new RaftError(
    'already-running',
    `No node was stopped. A data directory was replaced while its node was running (${names.join(', ')}), so a restart can lose acknowledged writes.`,
    {
      suggestions: [
        'To keep every write, stop the clients and rebuild the cluster from a snapshot:',
        `kill -CONT ${pidList}   # in case a node is paused`,
        suggest('snapshot save', ['FILE'], 'must succeed before the next step'),
        `kill -9 ${pidList}`,
        suggest('cluster down', [], 'do not start it again'),
        `Move the outdated cluster directory aside, then run: ${suggest('cluster up', [{ n: cluster.nodes.length, restore: 'FILE', ...getInheritedFlags(cluster) }])}`,
      ],
    },
  );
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

async function stopNode(node: ClusterNode, { graceMs, processLookup }: StopOptions): Promise<StopResult> {
  const { state } = await findNodeProcess(node, processLookup);
  const identity = await signalNode(node, 'SIGTERM', processLookup);
  if (identity === undefined) return 'was-stopped';
  // A paused process handles SIGTERM only after SIGCONT.
  if (state === 'paused') await signalNode(node, 'SIGCONT', processLookup);
  if (await waitForProcessExit(identity, graceMs ?? (await readStopGraceMs(node)), processLookup)) return 'stopped';
  await signalNode(node, 'SIGKILL', processLookup);
  if (await waitForProcessExit(identity, KILL_WAIT_MS, processLookup)) return 'killed';
  throw new RaftError(
    'unexpected',
    `${node.name} (pid ${identity.pid}) is still running ${KILL_WAIT_MS / 1000} s after SIGKILL.`,
    { suggestions: ['Its disk may be hung. Look for I/O errors: dmesg'] },
  );
}

async function readStopGraceMs({ dataDir }: ClusterNode): Promise<number> {
  const settings = await readStartupSettings(dataDir).catch(() => undefined);
  return Math.max(STOP_GRACE_MS, STOP_GRACE_ELECTION_TIMEOUTS * (settings?.electionTimeoutMs ?? 0));
}
