import { nodeId } from '../../raft/model/brands.ts';
import { type Configuration, getVoterGroups } from '../../raft/model/configuration.ts';
import type { Cluster, ClusterNode } from '../local/cluster-format.ts';
import type { Survivor } from './read-survivor.ts';
import { findTermRun, type RecoveryPlan } from './recovery-plan.ts';
import { hasNewerLog } from './vote-eligibility.ts';

/** What a local node is after a recovery. */
export interface NodeRole extends Pick<ClusterNode, 'id' | 'name'> {
  readonly role: 'voter' | 'learner' | 'removed';
}

/** The first survivor always votes. The other nodes keep their roles, and a vote in either half of a joint change. */
export function assignRoles(
  { nodes, initialPeers }: Cluster,
  { survivors, strayed }: Pick<RecoveryPlan, 'survivors' | 'strayed'>,
): readonly NodeRole[] {
  const configuration = findNewestConfiguration(survivors.filter((each) => !strayed.includes(each)));
  const voterIds = configuration ? getVoterGroups(configuration).flat() : initialPeers.map(({ id }) => id);
  const getRole = ({ id, joins, established }: ClusterNode): NodeRole['role'] => {
    if (id === survivors[0].identity.id || voterIds.includes(nodeId(id))) return 'voter';
    if (configuration?.learners.some((learner) => learner.id === id)) return 'learner';
    // A node that never got an entry was not removed: it has yet to join, for example after an earlier recovery.
    const own = survivors.find(({ identity }) => identity.id === id);
    const isJoining = own === undefined ? !established : own.lastIndex === 0n && own.damage === undefined;
    return isJoining && joins !== null ? joins : 'removed';
  };
  return nodes.map((node) => ({ id: node.id, name: node.name, role: getRole(node) }));
}

/** Damage can hide a configuration in the newest log, so those of other logs count too, unless it has replaced them. */
function findNewestConfiguration(survivors: readonly Survivor[]): Configuration | undefined {
  const newest = survivors.reduce((a, b) => (hasNewerLog(b, a) ? b : a));
  const isKept = (survivor: Survivor, index: bigint) =>
    index <= survivor.committedThrough ||
    (index <= newest.lastIndex && findTermRun(survivor, index)?.term === findTermRun(newest, index)?.term);
  return survivors
    .flatMap((survivor) => survivor.configurations.filter(({ index }) => isKept(survivor, BigInt(index))))
    .sort((a, b) => b.index - a.index)[0]?.configuration;
}
