// Restates a recovery plan as the facts from which the planner works, and accounts for every voter.

import { getVoterGroups } from '../../raft/model/configuration.ts';
import type { Examination } from '../advice/recovery-planner.ts';
import type { ExaminedNode, NodeRef } from '../advice/situation.ts';
import { hasDataAtRisk } from '../health/finding.ts';
import type { ClusterOverview } from '../health/overview.ts';
import type { Cluster } from '../local/cluster-format.ts';
import { listLiveNodes } from '../local/node-process.ts';
import { fetchClusterOverview } from '../monitor/watch-cluster.ts';
import { toTargetCluster } from '../target-cluster.ts';
import { describeDataLoss } from './data-loss.ts';
import { listKnownMembers, type Survivor } from './read-survivor.ts';
import { findTermRun, type RecoveryPlan } from './recovery-plan.ts';

/** A directory that the plan has left out, or a voter for which it got none. */
export interface UnexaminedNode extends NodeRef {
  readonly directory: string | null;
  readonly reason: string;
  /** Whether the directory has a log that may be newer than the best survivor's, or cannot be listed. */
  readonly mayBeNewer: boolean;
}

export function listUnexaminedNodes(
  { survivors, leftOut }: RecoveryPlan,
  cluster: Cluster | undefined,
): readonly UnexaminedNode[] {
  const [best] = survivors;
  const voterIds = best.configuration && getVoterGroups(best.configuration).flat();
  const knownIds = [...survivors.map(({ identity }) => identity.id), ...leftOut.map(({ expected }) => expected?.id)];
  const otherVoters = listKnownMembers(best).filter(
    ({ id }) => voterIds?.includes(id) !== false && !knownIds.includes(id),
  );
  return [
    ...leftOut.map(({ name, directory, expected, reason, mayBeNewer }) => {
      return { id: expected?.id ?? null, name, url: '', directory, reason, mayBeNewer };
    }),
    ...otherVoters.map(({ id, url }) => {
      const name = cluster?.nodes.find((node) => node.id === id)?.name ?? `node ${id}`;
      const reason = `its directory${cluster === undefined && url !== null ? `, on the host of ${url},` : ''} is not in this plan`;
      return { id, name, url: url ?? '', directory: null, reason, mayBeNewer: false };
    }),
  ];
}

export async function buildExamination(plan: RecoveryPlan, cluster: Cluster | undefined): Promise<Examination> {
  const { survivors, voting, isMajority, repairable, improvable, differences } = plan;
  const [best] = survivors;
  const unexamined = listUnexaminedNodes(plan, cluster);
  const running = cluster === undefined ? [] : await listLiveNodes(cluster).catch(() => []);
  const overview =
    cluster && running.length > 0
      ? await fetchClusterOverview(toTargetCluster(cluster)).catch(() => undefined)
      : undefined;
  const toNode = ({ identity: { id, name }, directory }: Survivor): ExaminedNode => {
    return {
      id,
      name: cluster?.nodes.find((node) => node.id === id)?.name ?? (name === id ? `node ${id}` : name),
      url: '',
      directory,
    };
  };
  // The directory of a removed node must not bring it back.
  const isMember = ({ identity }: Survivor) => listKnownMembers(best).some(({ id }) => id === identity.id);
  // After a conflict, a node that cannot vote may have the only copy of a write.
  const mayRejoin = cluster !== undefined && differences.conflicts === 0;
  const lost = survivors.filter((each) => mayRejoin && !voting.includes(each) && !repairable.includes(each));
  // The plan for all nodes refers to this one, for the other side of a conflict.
  const isOtherSide = differences.conflicts > 0 && plan.strayed.includes(best);
  return {
    isLocal: cluster !== undefined,
    best: best.damage === undefined ? toNode(best) : undefined,
    acceptsWrites: overview?.canWrite === true,
    isDataAtRisk:
      differences.conflicts > 0 || hasDataAtRisk(overview?.problems ?? []) || hasStrandedCommits(plan, overview),
    mayHaveBetterNode:
      plan.unnamed.length > 0 && (best.damage !== undefined || (!isOtherSide && describeDataLoss(plan) !== undefined)),
    canRegainQuorum: (isMajority || repairable.length > 0) && !plan.isRolledBack && !plan.hasCommittedConflict,
    voting: voting.filter(isMember).map(toNode),
    repairable: [...repairable, ...improvable].map(toNode),
    lost: lost.filter(isMember).map(toNode),
    damaged: survivors.filter(({ damage, location }) => damage !== undefined && location !== undefined).map(toNode),
    // A directory without an id is probably that of one of the voters.
    missing: unexamined.filter(({ id }) => id !== null || unexamined.every((each) => each.id === null)),
    running,
  };
}

/** Whether a log has committed entries that the leader lacks or, without a leader, that no trusted log has. */
function hasStrandedCommits({ survivors, strayed }: RecoveryPlan, overview: ClusterOverview | undefined): boolean {
  const leader = overview?.nodes.find(({ id }) => id !== null && id === overview.leader);
  const leaderLog = survivors.find(({ identity }) => identity.id === leader?.id);
  const trusted = survivors.filter((each) => !strayed.includes(each));
  // The logs of a busy cluster grow while they are read. The leader's report is later than all of them.
  const lastIndex = leader?.lastIndex ?? Math.max(...trusted.map((each) => Number(each.lastIndex)));
  return survivors.some((each) => {
    const [own, leaders] = [each, leaderLog].map((log) =>
      log !== undefined && each.committedThrough <= log.lastIndex ? findTermRun(log, each.committedThrough) : undefined,
    );
    return (
      each.committedThrough > lastIndex || (own !== undefined && leaders !== undefined && own.term !== leaders.term)
    );
  });
}
