// Decides what progress a simulated cluster must make after faults, given what its nodes have on disk.

import { nextUint32, type Prng } from '../../../lib/prng.ts';
import type { NodeId } from '../../../raft/model/brands.ts';
import { createConfiguration, getVoterGroups, isSoleVoter } from '../../../raft/model/configuration.ts';
import type { SimOperator } from '../clients/operator.ts';
import type { SimCluster } from '../cluster.ts';
import { getNodeStatus, type SimNode } from '../node.ts';
import { type DurableState, hasJointMajority, isLogBehind } from './durable-state.ts';

/** The deadline for each liveness requirement after the faults stop, in simulated time. */
export const RECOVERY_MS_MAX = 60_000;

export interface LivenessContext {
  readonly cluster: SimCluster;
  readonly operator: SimOperator;
  getDurableState(node: SimNode): DurableState | undefined;
}

/** Chooses a random minimal set of nodes that is a majority of every configuration that any node may be using. */
export function chooseMinimalMajority({ operator, getDurableState }: LivenessContext, prng: Prng): readonly SimNode[] {
  const { activeNodes, members, targetMemberships, damagedNode } = operator;
  const configurations = [
    // The current members, and those of the operator's next membership change.
    ...[members, ...targetMemberships.slice(0, 1)].map(({ voters }) =>
      createConfiguration({ voters: voters.map(({ id }) => ({ id, url: null, incarnation: null })) }),
    ),
    ...activeNodes.flatMap((node) => getDurableState(node)?.latestConfiguration.configuration ?? []),
  ].filter(({ voters }) => voters.length > 0);
  const isQuorum = (nodes: readonly SimNode[]) =>
    configurations.every((each) => hasJointMajority(each, (id) => nodes.some((node) => node.id === id)));
  let majority = activeNodes.filter((node) => node !== damagedNode);
  const shuffled = majority.map((node) => ({ node, sortKey: nextUint32(prng) })).sort((a, b) => a.sortKey - b.sortKey);
  for (const { node } of shuffled) {
    const withoutNode = majority.filter((each) => each !== node);
    if (isQuorum(withoutNode)) majority = withoutNode;
  }
  return majority;
}

/**
 * Whether `nodes` cannot elect a leader, and one of these documented limits explains it:
 * - A node has truncated a possibly committed entry (at `abstainThrough`), and no candidate provably has it
 *   (docs/internals/decisions/0004-torn-tail.md).
 * - A node is indistinguishable from one with a new disk (0017-lost-data.md).
 */
export function needsRecovery({ operator, getDurableState }: LivenessContext, nodes: readonly SimNode[]): boolean {
  const statesById = new Map(
    nodes.filter((node) => node !== operator.damagedNode).map((node) => [node.id, getDurableState(node)]),
  );
  const hasTruncatedTail = (state: DurableState | undefined) => (state?.hardState.abstainThrough ?? 0) > 0;
  // A node that has rejoined with a new disk no longer counts as the initial member with the same id.
  const isInitialMember = (id: NodeId) =>
    statesById.has(id) && nodes.some((node) => node.id === id && node.isInitialMember);
  // A node with an empty log may have a wiped disk. Only a majority of the initial members can rule that out.
  const isSeeminglyWiped = (state: DurableState | undefined) =>
    state?.lastIndex === 0 &&
    state.latestConfiguration.configuration.voters.length > 0 &&
    !hasJointMajority(state.latestConfiguration.configuration, isInitialMember);
  const wouldVoteFor = (id: NodeId, { lastPosition }: DurableState): boolean => {
    const voterState = statesById.get(id);
    if (voterState === undefined || isSeeminglyWiped(voterState) || isLogBehind(lastPosition, voterState.lastPosition))
      return false;
    if (!hasTruncatedTail(voterState)) return true;
    // A node with a truncated tail refuses to start if it is the sole voter. Otherwise it votes only for a log that
    // reaches the truncated entry. That entry's term is unknown, but at most `startTerm`, the node's term at its start.
    const canStart = !isSoleVoter(getVoterGroups(voterState.latestConfiguration.configuration), id);
    return (
      canStart && !isLogBehind(lastPosition, { index: voterState.hardState.abstainThrough, term: voterState.startTerm })
    );
  };
  const canWin = ([candidateId, state]: [NodeId, DurableState | undefined]): boolean => {
    if (state === undefined || hasTruncatedTail(state)) return false;
    const { configuration } = state.latestConfiguration;
    // A voter campaigns. So does a non-voter that blocks a node with an older log, which still needs its vote.
    const mayCampaign = [...statesById.values()].some(
      (other) =>
        other !== undefined &&
        (other === state || isLogBehind(other.lastPosition, state.lastPosition)) &&
        getVoterGroups(other.latestConfiguration.configuration).flat().includes(candidateId),
    );
    return mayCampaign && hasJointMajority(configuration, (id) => wouldVoteFor(id, state));
  };
  return (
    [...statesById.values()].some((state) => hasTruncatedTail(state) || isSeeminglyWiped(state)) &&
    ![...statesById].some(canWin)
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

export function describeNodeStatuses(nodes: readonly SimNode[]): string {
  const describe = (node: SimNode) => {
    const status = getNodeStatus(node);
    return (
      node.failure?.message ?? (status === undefined ? 'not running' : `${status.role}, applied ${status.lastApplied}`)
    );
  };
  return nodes.map((node) => `node${node.id}: ${describe(node)}`).join('; ');
}
