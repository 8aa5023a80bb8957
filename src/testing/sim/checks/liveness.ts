// Decides what progress a simulated cluster must make after faults, given what its nodes have on disk.

import { nextUint32, type Prng } from '../../../lib/prng.ts';
import type { NodeId } from '../../../raft/model/brands.ts';
import { createConfiguration, getVoterGroups, isSoleVoter } from '../../../raft/model/configuration.ts';
import type { SimOperator } from '../clients/operator.ts';
import type { SimCluster } from '../cluster.ts';
import { getNodeStatus, type SimNode } from '../node.ts';
import { type DurableState, hasJointMajority, isLogBehind } from './durable-state.ts';

/** The state that the liveness checks read: the cluster, its intended members, and what each node has on disk. */
export interface LivenessContext {
  readonly cluster: SimCluster;
  readonly operator: SimOperator;
  getDurableState(node: SimNode): DurableState | undefined;
}

/**
 * Chooses a random minimal set of nodes that must be able to serve: a majority of every configuration that any node
 * may be using.
 */
export function chooseMinimalMajority(
  { operator, getDurableState }: LivenessContext,
  prng: Prng,
): readonly SimNode[] {
  const { activeNodes, members, goals, damagedNode } = operator;
  const configurations = [
    ...[members, ...goals.slice(0, 1)].map(({ voters }) =>
      createConfiguration({ voters: voters.map(({ id }) => ({ id, url: null, incarnation: null })) }),
    ),
    ...activeNodes.flatMap((node) => getDurableState(node)?.configuration.configuration ?? []),
  ].filter(({ voters }) => voters.length > 0);
  const isQuorum = (nodes: readonly SimNode[]) =>
    configurations.every((each) => hasJointMajority(each, (id) => nodes.some((node) => node.id === id)));
  let majority = activeNodes.filter((node) => node !== damagedNode);
  const shuffled = majority
    .map((node) => ({ node, place: nextUint32(prng) }))
    .sort((a, b) => a.place - b.place);
  for (const { node } of shuffled) {
    const fewer = majority.filter((each) => each !== node);
    if (isQuorum(fewer)) majority = fewer;
  }
  return majority;
}

/**
 * Whether `nodes` are unable to elect a leader for a documented reason. Either a node has truncated a possibly
 * committed entry that no candidate provably has (docs/decisions/0004-torn-tail.md), or a node is indistinguishable
 * from one with a new disk (0017-lost-data.md).
 */
export function needsRecovery(
  { operator, getDurableState }: LivenessContext,
  nodes: readonly SimNode[],
): boolean {
  const states = new Map(
    nodes.filter((node) => node !== operator.damagedNode).map((node) => [node.id, getDurableState(node)]),
  );
  const hasTruncatedTail = (state: DurableState | undefined) => (state?.hardState.abstainThrough ?? 0) > 0;
  // A node that has rejoined no longer counts as the initial member with the same id.
  const isInitial = (id: NodeId) => states.has(id) && nodes.some((node) => node.id === id && node.isInitial);
  const isSeeminglyWiped = (state: DurableState | undefined) =>
    state?.lastIndex === 0 &&
    state.configuration.configuration.voters.length > 0 &&
    !hasJointMajority(state.configuration.configuration, isInitial);
  const wouldVote = (id: NodeId, { last }: DurableState): boolean => {
    const voter = states.get(id);
    if (voter === undefined || isSeeminglyWiped(voter) || isLogBehind(last, voter.last)) return false;
    if (!hasTruncatedTail(voter)) return true;
    const canStart = !isSoleVoter(getVoterGroups(voter.configuration.configuration), id);
    return canStart && !isLogBehind(last, { index: voter.hardState.abstainThrough, term: voter.startTerm });
  };
  const canWin = ([candidateId, state]: [NodeId, DurableState | undefined]): boolean => {
    if (state === undefined || hasTruncatedTail(state)) return false;
    const { configuration } = state.configuration;
    // A learner campaigns if a node with an older log considers it a voter.
    const mayCampaign = [...states.values()].some(
      (other) =>
        other !== undefined &&
        (other === state || isLogBehind(other.last, state.last)) &&
        getVoterGroups(other.configuration.configuration).flat().includes(candidateId),
    );
    return mayCampaign && hasJointMajority(configuration, (id) => wouldVote(id, state));
  };
  return (
    [...states.values()].some((state) => hasTruncatedTail(state) || isSeeminglyWiped(state)) &&
    ![...states].some(canWin)
  );
}

/** Whether there is a leader, the membership is as intended, and every member has applied `index`. */
export function isFullyRecovered({ cluster, operator }: LivenessContext, index: number): boolean {
  const isCaughtUp = (node: SimNode) => {
    const status = getNodeStatus(node);
    return status?.isOutdated === false && status.lastApplied >= index;
  };
  return operator.isIdle && cluster.findLeader() !== undefined && operator.activeNodes.every(isCaughtUp);
}

export function describeNodes(nodes: readonly SimNode[]): string {
  const describe = (node: SimNode) => {
    const status = getNodeStatus(node);
    return (
      node.failure?.message ??
      (status === undefined ? 'not running' : `${status.role}, applied ${status.lastApplied}`)
    );
  };
  return nodes.map((node) => `node${node.id}: ${describe(node)}`).join('; ');
}
