import type { NodeStatus } from '../../client/protocol/schema.ts';
import { findWorkingDirectory } from '../../lib/sys/working-directory.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Cluster, ClusterNode } from '../../operate/local/cluster-format.ts';
import type { LocalClusterStatus } from '../../operate/local/cluster-status.ts';
import type { LaunchMode } from '../../operate/local/launch.ts';
import { omitDefaultDir } from '../../operate/local/names.ts';
import type { ReadyCluster } from '../../operate/local/readiness.ts';
import { isBuiltInName, isDefinedName } from '../../raft/model/machine-name.ts';
import { INDEX_JUMP_NOTICE } from '../backup/snapshot-argument.ts';
import { advice } from '../io/advice.ts';
import type { Output } from '../io/output.ts';
import { paragraph } from '../io/paragraph.ts';
import { renderClusterTable } from './cluster-rows.ts';

/** Renders what `raft cluster up` prints once there is a leader. `origin` describes a restored state. */
export function renderReadyCluster(
  cluster: Cluster,
  status: LocalClusterStatus,
  start: ReadyCluster & { readonly mode: LaunchMode; readonly origin: string | undefined; readonly changed: boolean },
): Output {
  const { leader, notFollowing, mode, origin } = start;
  const runningNodes = status.nodes.filter(({ state }) => state !== 'stopped');
  const isNotFollowing = ({ id }: Pick<ClusterNode, 'id'>) => notFollowing.some((node) => node.id === id);
  const roles = new Map(
    runningNodes.map((node) => [node.id, isNotFollowing(node) ? 'no answer' : getDisplayRole(node, leader)]),
  );
  const table = renderClusterTable(status, roles);
  if (!start.changed) return [table, paragraph('Nothing to change: the cluster is already running.')];
  const hasExistingData = cluster.nodes.some(({ established }) => established);
  const members = cluster.nodes.filter((node) => leader.members.some(({ id }) => id === node.id));
  return [
    table,
    hasExistingData ? paragraph(`The nodes started with ${origin ?? `their data in ${cluster.dir}`}.`) : undefined,
    origin === undefined ? undefined : paragraph(INDEX_JUMP_NOTICE),
    renderNextSteps({ ...cluster, nodes: members }, mode, hasExistingData),
  ];
}

function getDisplayRole({ id }: Pick<ClusterNode, 'id'>, leader: NodeStatus): string {
  if (id === leader.id) return 'leader';
  const votingRights = leader.members.find((member) => member.id === id)?.part;
  if (votingRights === undefined) return 'removed';
  return votingRights === 'learner' ? 'learner' : 'follower';
}

function renderNextSteps({ dir, nodes, machine }: Cluster, launchMode: LaunchMode, hasExistingData: boolean): Output {
  const isDetached = launchMode === 'detached';
  const commands = [
    // Many terminals open in the home directory.
    ...(isDetached ? [] : [`cd ${quoteShellArg(findWorkingDirectory() ?? dir)}`]),
    ...listFirstRequests(machine, hasExistingData),
    suggest('status'),
    suggest('top'),
    suggest('log inspect', [nodes[0]?.name ?? 'NODE']),
    ...(isDetached ? [suggest('cluster down')] : []),
  ];
  return [
    paragraph(isDetached ? 'The nodes are running in the background. Next:' : 'Next, in another terminal:'),
    commands.map((command) => advice(`  ${command}`, { dir: omitDefaultDir(dir) })),
    isDetached ? undefined : [paragraph('Ctrl-C stops all nodes and keeps their data.'), ''],
  ];
}

function listFirstRequests(machine: Cluster['machine'], hasExistingData: boolean): readonly string[] {
  // The sample write could overwrite one of the user's keys.
  if (machine === 'kv' && hasExistingData) return [suggest('kv list')];
  if (machine === 'kv') return [suggest('kv put', ['greeting', 'hello']), suggest('kv get', ['greeting'])];
  if (isBuiltInName(machine)) return [suggest('command', ['hello'])];
  const request = isDefinedName(machine) ? ['NAME', 'JSON'] : ['TEXT'];
  return [suggest('command', request), suggest('query', request)];
}
