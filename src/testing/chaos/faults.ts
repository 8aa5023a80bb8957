import { changeMembers, type PlanMembers } from '../../client/admin/change-members.ts';
import { getStableMembership, planSetMember } from '../../client/protocol/membership-plan.ts';
import { RaftError } from '../../lib/errors.ts';
import { type LinkFaults, NO_LINK_FAULTS } from '../../lib/link-faults.ts';
import { nextInteger, type Prng } from '../../lib/prng.ts';
import { toFoundCluster } from '../../operate/found-cluster.ts';
import type { Cluster, ClusterNode } from '../../operate/local/cluster-format.ts';
import { selectBlockedLinks } from '../../operate/local/link-faults.ts';
import { transferLeadership } from '../../operate/transfer-leadership.ts';
import { nodeId } from '../../raft/model/brands.ts';

/** The faults that `raft chaos` can cause on a local cluster. */
export interface ChaosActions {
  kill(nodes: readonly ClusterNode[]): Promise<void>;
  pause(nodes: readonly ClusterNode[]): Promise<void>;
  resume(nodes: readonly ClusterNode[]): Promise<void>;
  /** Starts them with the program that they ran before, and returns once they answer. */
  start(nodes: readonly ClusterNode[]): Promise<void>;
  setNetwork(faults: LinkFaults): Promise<void>;
}

/** A fault that lasts for a while. */
export interface ChaosFault {
  /** A description of the fault. */
  readonly words: string;
  begin(): Promise<void>;
  end(): Promise<void>;
}

export interface FaultContext {
  readonly cluster: Cluster;
  readonly actions: ChaosActions;
  readonly prng: Prng;
  /** How many faults there were before. */
  readonly turn: number;
}

const CHANGE_TIMEOUT_MS = 5_000;
const TRANSFER_TIMEOUT_MS = 2_000;

/** Chooses a fault. As many nodes as may fail are hit at a time, or fewer; rarely, all but one. */
export async function chooseFault(place: FaultContext): Promise<ChaosFault> {
  const { cluster, actions, prng } = place;
  const group = await chooseNodes(place);
  const [node] = group;
  const names = group.map(({ name }) => name).join(', ');
  const are = `${names} ${group.length === 1 ? 'is' : 'are'}`;
  const choice = nextInteger(prng, 0, 19);
  if (node === undefined) throw new RaftError('configuration', 'The cluster has no nodes.');
  if (choice === 0) {
    // `raft cluster up` in a terminal would end without any.
    const others = cluster.nodes.filter((each) => each !== node);
    return {
      words: `all nodes but ${node.name} are killed`,
      begin: () => actions.kill(others),
      end: () => actions.start(others),
    };
  }
  if (choice < 5)
    return { words: `${are} killed`, begin: () => actions.kill(group), end: () => actions.start(group) };
  if (choice < 9)
    return { words: `${are} paused`, begin: () => actions.pause(group), end: () => actions.resume(group) };
  if (choice < 11)
    return {
      words: `${node.name} loses its vote, and gets it back`,
      begin: () => attempt(movePart(cluster, node, 'learner')),
      end: () => attempt(movePart(cluster, node, 'voter')),
    };
  const [words, faults] = networkFault(place, group, `${are} cut off`);
  return {
    words,
    begin: () => actions.setNetwork(faults),
    end: () => actions.setNetwork(NO_LINK_FAULTS),
  };
}

/** A random network fault, with a description. */
function networkFault(
  { cluster: { nodes }, prng }: FaultContext,
  group: readonly ClusterNode[],
  areCutOff: string,
): readonly [string, LinkFaults] {
  const cut = (isLost: (from: ClusterNode, to: ClusterNode) => boolean): LinkFaults => ({
    cuts: selectBlockedLinks(nodes, isLost),
    delayMs: 0,
  });
  const isBetween = (from: ClusterNode, to: ClusterNode): boolean =>
    group.includes(from) !== group.includes(to);
  const [node] = group;
  switch (nextInteger(prng, 0, 7)) {
    case 0: {
      const delayMs = nextInteger(prng, 10, 150);
      return [`the network takes ${delayMs} ms longer`, { cuts: [], delayMs }];
    }
    case 1:
      return [`${node?.name} can only receive`, cut((from) => from === node)];
    case 2:
      return [`${node?.name} can only send`, cut((_, to) => to === node)];
    case 3: {
      const bridge = nodes.find((each) => !group.includes(each));
      const isLost = (from: ClusterNode, to: ClusterNode) =>
        from !== bridge && to !== bridge && isBetween(from, to);
      return [`${areCutOff}, but ${bridge?.name} reaches all nodes`, cut(isLost)];
    }
    default:
      return [areCutOff, cut(isBetween)];
  }
}

/** Most bugs show when the leader fails, so each node becomes the leader in turn before it is hit. */
async function chooseNodes({ cluster, prng, turn }: FaultContext): Promise<readonly ClusterNode[]> {
  const { nodes } = cluster;
  const first = nodes[turn % nodes.length];
  if (first === undefined) return [];
  if (nextInteger(prng, 0, 3) > 0)
    await attempt(transferLeadership(toFoundCluster(cluster), first.name, TRANSFER_TIMEOUT_MS));
  const others = nodes.filter((node) => node !== first);
  const count = nextInteger(prng, 1, Math.max(1, Math.floor((nodes.length - 1) / 2)));
  const start = nextInteger(prng, 0, others.length);
  return [first, ...[...others.slice(start), ...others.slice(0, start)].slice(0, count - 1)];
}

async function movePart(cluster: Cluster, node: ClusterNode, part: 'voter' | 'learner'): Promise<void> {
  const member = { id: nodeId(node.id), url: node.url };
  const plan: PlanMembers = async (_view, leader) => planSetMember(getStableMembership(leader), member, part);
  const wanted = { found: toFoundCluster(cluster), plan, isRelative: true, isForced: false };
  await changeMembers({ ...wanted, timeoutMs: CHANGE_TIMEOUT_MS }, (_client, _view, change) => change());
}

/** Ignores errors: the cluster may refuse the request, or have no leader at the moment. */
async function attempt(work: Promise<unknown>): Promise<void> {
  await work.catch(() => {});
}
