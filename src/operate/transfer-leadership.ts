import {
  type ClusterView,
  fetchClusterView,
  findNodeName,
  getNodeNameOrId,
  requireKnownNode,
  requireLeader,
  toClientOptions,
} from '../client/admin/cluster-view.ts';
import type { Leader } from '../client/client-types.ts';
import { createLightClient } from '../client/http-client.ts';
import type { NodeStatus } from '../client/protocol/schema.ts';
import { RaftError } from '../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../lib/limits.ts';
import { formatDuration } from '../lib/text/format.ts';
import { pluralize } from '../lib/text/pluralize.ts';
import { suggest } from '../lib/text/suggestion.ts';
import { nodeId } from '../raft/model/brands.ts';
import type { TargetCluster } from './target-cluster.ts';

/**
 * Transfers leadership to the named voter, or else to the voter that the leader finds fittest. Returns the
 * new leader. Throws `usage` if the node is not a voter, and `unreachable` if it is down. `note` says
 * once that the transfer waits for the node's backlog.
 */
export async function transferLeadership(
  targetCluster: TargetCluster,
  nodeNameOrId: string | undefined,
  timeoutMs = CLIENT_TIMEOUT_MS,
  note?: (text: string) => void,
): Promise<Leader> {
  const view = await fetchClusterView(targetCluster, timeoutMs);
  // If the leader does not respond, use another node's status (`membersSource`): that node may still reach the leader.
  const clusterStatus =
    (view.unresponsiveLeaderId === undefined ? undefined : view.membersSource) ?? requireLeader(view);
  const targetId = nodeNameOrId === undefined ? null : nodeId(requireKnownNode(view, nodeNameOrId).id);
  if (targetId !== null) assertCanLead(view, clusterStatus, targetId);
  using client = createLightClient({ ...toClientOptions(view), timeoutMs }, targetCluster.choice);
  let hasNoted = false;
  await client.transferAfterBacklog(targetId, {}, (entries) => {
    const backlog = `${nodeNameOrId} has yet to apply ${pluralize(entries, 'entry', 'entries')}`;
    if (!hasNoted) note?.(`${backlog}. Waiting for that, for up to ${formatDuration(timeoutMs)}.`);
    hasNoted = true;
  });
  return await client.leader();
}

/** Throws if the node is not a voter, or if it responds to neither the leader (`isHeard`) nor this client. */
function assertCanLead(view: ClusterView, clusterStatus: NodeStatus, id: string): void {
  const name = getNodeNameOrId(view, id);
  const member = clusterStatus.members.find((each) => each.id === id);
  if (member === undefined || member.part === 'learner') {
    throw new RaftError('usage', `${name} cannot become the leader: it is not a voter.`, {
      suggestions:
        member === undefined ? [] : [suggest('config promote', [findNodeName(view, id) ?? id], 'makes it a voter')],
    });
  }
  if (member.isHeard !== false || view.answers.some(({ status }) => status?.id === id)) return;
  throw new RaftError('unreachable', `${name} cannot become the leader: it does not answer. Nothing was changed.`, {
    suggestions: [suggest('status', [], 'shows the cause')],
  });
}
