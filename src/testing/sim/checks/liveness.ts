import { nextUint32, type Prng } from '../../../lib/prng.ts';
import type { NodeId } from '../../../raft/model/brands.ts';
import { createConfiguration, getVoterGroups, isSoleVoter } from '../../../raft/model/configuration.ts';
import type { Operator } from '../clients/operator.ts';
import type { SimCluster } from '../cluster.ts';
import { type SimNode, statusOf } from '../node.ts';
import { areMajorities, type DurableState, isBehind } from './durable-state.ts';

/** What a cluster owes its clients depends on what its nodes have on their disks. */
export interface Situation {
  readonly cluster: SimCluster;
  readonly operator: Operator;
  durableOf(node: SimNode): DurableState | undefined;
}

/** Just enough nodes that the cluster must serve, by whichever configuration any of them goes. */
export function worstMajority({ operator, durableOf }: Situation, prng: Prng): readonly SimNode[] {
  const { inUse, members, goals, impaired } = operator;
  const configurations = [
    ...[members, ...goals.slice(0, 1)].map(({ voters }) =>
      createConfiguration({ voters: voters.map(({ id }) => ({ id, url: null, incarnation: null })) }),
    ),
    ...inUse.flatMap((node) => durableOf(node)?.configuration.configuration ?? []),
  ].filter(({ voters }) => voters.length > 0);
  const suffice = (nodes: readonly SimNode[]) =>
    configurations.every((each) => areMajorities(each, (id) => nodes.some((node) => node.id === id)));
  let majority = inUse.filter((node) => node !== impaired);
  const shuffled = majority
    .map((node) => ({ node, place: nextUint32(prng) }))
    .sort((a, b) => a.place - b.place);
  for (const { node } of shuffled) {
    const fewer = majority.filter((each) => each !== node);
    if (suffice(fewer)) majority = fewer;
  }
  return majority;
}

/**
 * Whether these nodes cannot elect a leader, because one has cut an entry that may have been committed, and no candidate can show
 * that it has it (docs/decisions/0004-torn-tail.md), or because one cannot be told from a node with a new disk (0017-lost-data.md).
 */
export function needsRecovery({ operator, durableOf }: Situation, nodes: readonly SimNode[]): boolean {
  const states = new Map(
    nodes.filter((node) => node !== operator.impaired).map((node) => [node.id, durableOf(node)]),
  );
  const hasCut = (state: DurableState | undefined) => (state?.hardState.abstainThrough ?? 0) > 0;
  // A node that has rejoined no longer counts as the initial member with its id.
  const isInitial = (id: NodeId) => states.has(id) && nodes.some((node) => node.id === id && node.isInitial);
  const looksWiped = (state: DurableState | undefined) =>
    state?.lastIndex === 0 &&
    state.configuration.configuration.voters.length > 0 &&
    !areMajorities(state.configuration.configuration, isInitial);
  const wouldVote = (id: NodeId, { last }: DurableState): boolean => {
    const voter = states.get(id);
    if (voter === undefined || looksWiped(voter) || isBehind(last, voter.last)) return false;
    if (!hasCut(voter)) return true;
    const starts = !isSoleVoter(getVoterGroups(voter.configuration.configuration), id);
    return starts && !isBehind(last, { index: voter.hardState.abstainThrough, term: voter.startTerm });
  };
  const canWin = ([own, state]: [NodeId, DurableState | undefined]): boolean => {
    if (state === undefined || hasCut(state)) return false;
    const { configuration } = state.configuration;
    // A learner campaigns if a node with an older log takes it for a voter.
    const mayCampaign = [...states.values()].some(
      (other) =>
        other !== undefined &&
        (other === state || isBehind(other.last, state.last)) &&
        getVoterGroups(other.configuration.configuration).flat().includes(own),
    );
    return mayCampaign && areMajorities(configuration, (id) => wouldVote(id, state));
  };
  return (
    [...states.values()].some((state) => hasCut(state) || looksWiped(state)) && ![...states].some(canWin)
  );
}

/** Whether there is a leader, the members are the wanted ones, and each has applied this index. */
export function isWhole({ cluster, operator }: Situation, index: number): boolean {
  const hasAll = (node: SimNode) => {
    const status = statusOf(node);
    return status?.isOutdated === false && status.lastApplied >= index;
  };
  return operator.isIdle && cluster.leader() !== undefined && operator.inUse.every(hasAll);
}

export function describeNodes(nodes: readonly SimNode[]): string {
  const describe = (node: SimNode) => {
    const status = statusOf(node);
    return (
      node.failure?.message ??
      (status === undefined ? 'not running' : `${status.role}, applied ${status.lastApplied}`)
    );
  };
  return nodes.map((node) => `node${node.id}: ${describe(node)}`).join('; ');
}
