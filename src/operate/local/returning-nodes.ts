// Starts the removed nodes of a local cluster that a membership change adds again. They keep their data, and catch up
// like any new member. If the change fails, they find that they are still removed, and exit.

import { type ChangeSubmitter, isSameChangePending, lacksLiveMajority } from '../../client/admin/change-members.ts';
import { type ClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { getStableMembership, type Membership } from '../../client/protocol/membership-plan.ts';
import { RaftError, type RaftErrorCode, toRaftError } from '../../lib/errors.ts';
import { findNode } from '../../lib/find-node.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { PeerAddress } from '../../raft/model/configuration.ts';
import type { MembershipRequest } from '../../raft/service.ts';
import { lockClusterDirectory } from './cluster-file.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { isRemovedNode } from './cluster-status.ts';
import { isPortFree } from './free-ports.ts';
import { launchNodes, stopChildren } from './launch.ts';
import { findNodeProcess } from './node-process.ts';
import { createPortInUseError, getNodePort } from './prepare.ts';
import { waitForResponses } from './readiness.ts';
import { stopNodes } from './stop-nodes.ts';

/** A removed node exits after a few election timeouts. On a busy host, that can be before the leader contacts it. */
const ATTEMPTS_MAX = 4;

/** The errors if a node has exited too early, and if it cannot use its data. */
const EARLY_EXIT_CODES: readonly RaftErrorCode[] = ['unreachable', 'unexpected'];
const BAD_DATA_CODES: readonly RaftErrorCode[] = ['configuration', 'damaged'];

/** Returns a submitter that first starts the removed nodes that a change lists, unless the leader refuses it. */
export function createLocalSubmitter(cluster: Cluster, note: (text: string) => void): ChangeSubmitter {
  return async (request, view, send) => {
    const nodes = cluster.nodes.filter((node) => isReturning(node, request, view));
    if (nodes.length === 0) return await send(request);
    const preview = await send(buildPreviewRequest(request, nodes, view)).catch((error: unknown) => {
      if (!isSameChangePending(error, request)) throw error;
    });
    if (preview === undefined) return await send(request);
    note(`${request.isDryRun ? 'Would start' : 'Starting'} ${nodes.map(({ name }) => name).join(', ')} again.`);
    if (request.isDryRun) return preview;
    for (let attempt = 1; ; attempt++) {
      try {
        await startNodes(cluster, nodes, /* restartsRunning */ attempt > 1);
        return await send(request);
      } catch (thrown) {
        const error = toRaftError(thrown);
        const mayHaveExited = EARLY_EXIT_CODES.includes(error.code);
        if (mayHaveExited && attempt < ATTEMPTS_MAX) continue;
        throw mayHaveExited || BAD_DATA_CODES.includes(error.code) ? suggestRejoin(error, nodes) : error;
      }
    }
  };
}

function isReturning(node: ClusterNode, { voters, learners }: Membership, view: ClusterView): boolean {
  // At another address, or running without a configuration, it is a node that the user has started.
  const isListed = [...voters, ...learners].some(({ id, url }) => id === node.id && findNode([node], url ?? ''));
  const isStandby = view.answers.some(({ status }) => status?.id === node.id && status.members.length === 0);
  return isListed && !isStandby && isRemovedNode(node, requireLeader(view));
}

/** Builds a dry run of the change without `nodes`, which the leader would reject as unreachable. */
function buildPreviewRequest(
  request: MembershipRequest,
  nodes: readonly ClusterNode[],
  view: ClusterView,
): MembershipRequest {
  const isOther = ({ id }: PeerAddress) => nodes.every((node) => node.id !== id);
  const others = { voters: request.voters.filter(isOther), learners: request.learners.filter(isOther) };
  const members = others.voters.length > 0 ? others : getStableMembership(requireLeader(view));
  // The other voters need no majority of their own if they have one together with `nodes`.
  return { ...request, ...members, isDryRun: true, isForced: request.isForced || !lacksLiveMajority(view, request) };
}

/** A running node is about to exit, or an identical command has just started it. Such commands take turns. */
async function startNodes(cluster: Cluster, nodes: readonly ClusterNode[], restartsRunning: boolean): Promise<void> {
  const lock = await lockClusterDirectory(cluster.dir);
  try {
    if (restartsRunning) await stopNodes(nodes, { command: 'raft config' });
    const processes = await Promise.all(nodes.map((node) => findNodeProcess(node)));
    await launchStoppedNodes(
      cluster,
      nodes.filter((_, i) => processes[i]?.state === 'stopped'),
    );
  } finally {
    await lock.release();
  }
}

async function launchStoppedNodes(cluster: Cluster, nodes: readonly ClusterNode[]): Promise<void> {
  for (const node of nodes) {
    if (!(await isPortFree(getNodePort(node))))
      throw createPortInUseError(getNodePort(node), `${node.name} was not started`);
    if (await hasDamagedLog(node)) throw createDamagedError(node);
  }
  const children = await launchNodes(cluster, nodes, 'detached');
  try {
    await waitForResponses(cluster, children, () => rejectDamagedNodes(nodes));
  } catch (error) {
    await stopChildren(children);
    throw error;
  }
}

/** Once it runs, a node that has `--join` can replace its data and join before `rejectDamagedNodes` sees it wait. */
async function hasDamagedLog({ name, dataDir }: ClusterNode): Promise<boolean> {
  const { readSurvivor } = await import('../recovery/read-survivor.ts');
  // If the directory cannot be read, the node's own error says why.
  const survivor = await readSurvivor(name, dataDir).catch(() => undefined);
  return survivor?.damage !== undefined;
}

/** A removed node with damaged data neither runs nor exits: it waits for a repair. */
async function rejectDamagedNodes(nodes: readonly ClusterNode[]): Promise<void> {
  for (const node of nodes) {
    const nodeProcess = await findNodeProcess(node);
    if (nodeProcess.state !== 'stopped' && nodeProcess.waitReason !== undefined) throw createDamagedError(node);
  }
}

function createDamagedError({ name }: ClusterNode): RaftError {
  return new RaftError('damaged', `The data of ${name} is damaged. The membership is unchanged.`);
}

function suggestRejoin(error: RaftError, nodes: readonly ClusterNode[]): RaftError {
  const command = nodes.map(({ name }) => suggest('node rejoin', [name])).join(' && ');
  const suggestions = [`To rejoin with a new copy of the data: ${command}`];
  return new RaftError(error.code, error.message, { suggestions, cause: error });
}
