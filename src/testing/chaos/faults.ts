import { changeMembers, type MembershipPlanner } from '../../client/admin/change-members.ts';
import { getStableMembership, planSetMember } from '../../client/protocol/membership-plan.ts';
import { RaftError } from '../../lib/errors.ts';
import { type LinkFaults, NO_LINK_FAULTS } from '../../lib/link-faults.ts';
import { nextInteger, type Prng } from '../../lib/prng.ts';
import type { Cluster, ClusterNode } from '../../operate/local/cluster-format.ts';
import { selectBlockedLinks } from '../../operate/local/link-faults.ts';
import { toTargetCluster } from '../../operate/target-cluster.ts';
import { transferLeadership } from '../../operate/transfer-leadership.ts';
import { nodeId } from '../../raft/model/brands.ts';

/** The operations that `raft chaos` uses to inject and undo faults on a local cluster. */
export interface ChaosActions {
  kill(nodes: readonly ClusterNode[]): Promise<void>;
  pause(nodes: readonly ClusterNode[]): Promise<void>;
  resume(nodes: readonly ClusterNode[]): Promise<void>;
  /** Starts the nodes with the executable that they ran before, and resolves once they respond. */
  start(nodes: readonly ClusterNode[]): Promise<void>;
  setNetwork(faults: LinkFaults): Promise<void>;
  /** Returns an error if a node is down that `kill` did not stop. */
  findUnexpectedExit(): Promise<RaftError | undefined>;
}

export interface ChaosFault {
  readonly description: string;
  inject(): Promise<void>;
  heal(): Promise<void>;
}

export interface FaultContext {
  readonly cluster: Cluster;
  readonly actions: ChaosActions;
  readonly prng: Prng;
  /** The number of faults injected before this one. */
  readonly faultCount: number;
}

const MEMBERSHIP_CHANGE_TIMEOUT_MS = 5_000;
const TRANSFER_TIMEOUT_MS = 2_000;

/** Chooses a random fault. It usually hits at most a minority; rarely, it kills all nodes but one. */
export async function chooseFault(context: FaultContext): Promise<ChaosFault> {
  const { cluster, actions, prng } = context;
  const targets = await chooseTargets(context);
  const [firstTarget] = targets;
  const names = targets.map(({ name }) => name).join(', ');
  const namesWithVerb = `${names} ${targets.length === 1 ? 'is' : 'are'}`;
  const choice = nextInteger(prng, 0, 19);
  if (firstTarget === undefined) throw new RaftError('configuration', 'The cluster has no nodes.');
  if (choice === 0) {
    // Spare one node: a foreground `raft cluster up` exits once no node is running.
    const others = cluster.nodes.filter((candidate) => candidate !== firstTarget);
    return {
      description: `all nodes but ${firstTarget.name} are killed`,
      inject: () => actions.kill(others),
      heal: () => actions.start(others),
    };
  }
  if (choice < 5)
    return {
      description: `${namesWithVerb} killed`,
      inject: () => actions.kill(targets),
      heal: () => actions.start(targets),
    };
  if (choice < 9)
    return {
      description: `${namesWithVerb} paused`,
      inject: () => actions.pause(targets),
      heal: () => actions.resume(targets),
    };
  if (choice < 11)
    return {
      description: `${firstTarget.name} is demoted to a learner, then promoted again`,
      inject: () => ignoreFailure(setSuffrage(cluster, firstTarget, 'learner')),
      heal: () => ignoreFailure(setSuffrage(cluster, firstTarget, 'voter')),
    };
  const [description, faults] = chooseNetworkFault(context, targets, `${namesWithVerb} cut off`);
  return { description, inject: () => actions.setNetwork(faults), heal: () => actions.setNetwork(NO_LINK_FAULTS) };
}

function chooseNetworkFault(
  { cluster: { nodes }, prng }: FaultContext,
  targets: readonly ClusterNode[],
  partitionDescription: string,
): readonly [string, LinkFaults] {
  const blockLinks = (isBlocked: (from: ClusterNode, to: ClusterNode) => boolean): LinkFaults => ({
    cuts: selectBlockedLinks(nodes, isBlocked),
    delayMs: 0,
  });
  const crossesPartition = (from: ClusterNode, to: ClusterNode): boolean =>
    targets.includes(from) !== targets.includes(to);
  const [firstTarget] = targets;
  switch (nextInteger(prng, 0, 7)) {
    case 0: {
      const delayMs = nextInteger(prng, 10, 150);
      return [`messages are delayed by ${delayMs} ms`, { cuts: [], delayMs }];
    }
    case 1:
      return [`${firstTarget?.name} can only receive`, blockLinks((from) => from === firstTarget)];
    case 2:
      return [`${firstTarget?.name} can only send`, blockLinks((_, to) => to === firstTarget)];
    case 3: {
      const bridge = nodes.find((candidate) => !targets.includes(candidate));
      const isBlocked = (from: ClusterNode, to: ClusterNode) =>
        from !== bridge && to !== bridge && crossesPartition(from, to);
      return [`${partitionDescription}, but ${bridge?.name} reaches all nodes`, blockLinks(isBlocked)];
    }
    default:
      return [partitionDescription, blockLinks(crossesPartition)];
  }
}

/**
 * Chooses the nodes that the next fault hits; the nodes take turns as the first target. Usually also transfers
 * leadership to that node, because most bugs appear when the leader fails.
 */
async function chooseTargets({ cluster, prng, faultCount }: FaultContext): Promise<readonly ClusterNode[]> {
  const { nodes } = cluster;
  const firstTarget = nodes[faultCount % nodes.length];
  if (firstTarget === undefined) return [];
  if (nextInteger(prng, 0, 3) > 0)
    await ignoreFailure(transferLeadership(toTargetCluster(cluster), firstTarget.name, TRANSFER_TIMEOUT_MS));
  const others = nodes.filter((node) => node !== firstTarget);
  // At most a minority of the nodes, but at least one.
  const count = nextInteger(prng, 1, Math.max(1, Math.floor((nodes.length - 1) / 2)));
  const rotation = nextInteger(prng, 0, others.length);
  return [firstTarget, ...[...others.slice(rotation), ...others.slice(0, rotation)].slice(0, count - 1)];
}

async function setSuffrage(cluster: Cluster, node: ClusterNode, suffrage: 'voter' | 'learner'): Promise<void> {
  const member = { id: nodeId(node.id), url: node.url };
  const plan: MembershipPlanner = async (_view, leader) => planSetMember(getStableMembership(leader), member, suffrage);
  await applyMembershipPlan(cluster, plan, MEMBERSHIP_CHANGE_TIMEOUT_MS);
}

export async function applyMembershipPlan(cluster: Cluster, plan: MembershipPlanner, timeoutMs: number): Promise<void> {
  const request = { targetCluster: toTargetCluster(cluster), plan, dependsOnCurrentMembers: true, isForced: false };
  await changeMembers({ ...request, timeoutMs }, (_client, _view, change) => change());
}

/** Failures are expected under faults: the cluster may reject a request, or have no leader. */
async function ignoreFailure(work: Promise<unknown>): Promise<void> {
  await work.catch(() => {});
}
