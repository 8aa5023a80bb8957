// What to do with a directory that `raft node rejoin` cannot use, because it has no saved settings.

import { fetchClusterView, recheckMembers } from '../../client/admin/cluster-view.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { createUsageError, type RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { readNodeIdentity } from '../../node/data-directory.ts';
import type { ServerFlags } from '../cluster/cluster-flags.ts';
import { findCluster } from '../cluster/find-cluster.ts';
import { suggestJoinCommand } from './suggest-start.ts';

export async function createNoSettingsError(dataDir: string, flags: ServerFlags): Promise<RaftError> {
  const identity = await readNodeIdentity(dataDir);
  const leader = await fetchLeader(flags).catch(() => undefined);
  const server = flags.server?.join(',') ?? leader?.leaderUrl ?? undefined;
  const removals = suggestRemovals(identity?.id, leader);
  if (identity === undefined)
    return createUsageError(`${dataDir} has no data from a previous run of a node.`, [
      'Check that its disk is mounted. If the node uses --auto-join, just start it.',
      ...removals,
      `To join as a new member: ${suggestJoinCommand(server, dataDir)}`,
    ]);
  return createUsageError(`${dataDir} has no saved settings. It may belong to a server from createServer.`, [
    ...removals,
    'Start it with an empty data directory: startNode({ machine, dataDir, listen, join })',
    `Or, for the key-value store: ${suggestJoinCommand(server)}`,
  ]);
}

async function fetchLeader(flags: ServerFlags): Promise<NodeStatus | undefined> {
  return (await recheckMembers(await fetchClusterView(await findCluster(flags, 'read'), CLIENT_TIMEOUT_MS))).leader;
}

/** Without an `id`, the directory may have belonged to any member that is down. */
function suggestRemovals(id: string | undefined, leader: NodeStatus | undefined): readonly string[] {
  if (leader === undefined)
    return [`If it is still a member, remove it first: ${suggest('config remove', [id ?? 'ID'])}`];
  return leader.members
    .filter((member) => (id === undefined ? member.isHeard === false : member.id === id))
    .map(
      (member) =>
        `If this is node ${member.id} at ${member.url}, remove it first: ${suggest('config remove', [member.id])}`,
    );
}
