import type { Finding } from '../health/finding.ts';
import type { EtcdMember, EtcdObservation } from './observation.ts';

export interface EtcdRuleContext {
  /**
   * Members that an earlier rule has reported. Later rules skip them, so that the effects of one cause are not
   * reported again.
   */
  readonly explainedMembers: ReadonlySet<EtcdMember>;
  /** Formats a ready-to-paste `etcdctl` command whose endpoints are `members`. */
  readonly etcdctl: (members: readonly EtcdMember[], command: string) => string;
}

/** Finds one kind of problem in an observation of an etcd cluster. */
export type EtcdRule = (observation: EtcdObservation, context: EtcdRuleContext) => readonly Finding[];

/** Returns the running members in the order for a rolling operation: the leader last, because clients notice its pause most. */
export function listRunningLeaderLast({ members, leader }: EtcdObservation): readonly EtcdMember[] {
  const running = members.filter(({ facts }) => facts !== null);
  return [...running.filter((member) => member !== leader), ...running.filter((member) => member === leader)];
}

/**
 * Returns the member to send a cluster-wide command to: the leader, or else a running voter. The list has at most one
 * element.
 */
export function pickCommandTarget(observation: EtcdObservation): readonly EtcdMember[] {
  return listRunningLeaderLast(observation)
    .filter(({ isLearner }) => !isLearner)
    .slice(-1);
}
