import type { Finding } from '../health/finding.ts';
import type { ObservedNode } from '../health/observation.ts';
import type { EtcdMember, EtcdObservation, RunningMember } from './observation.ts';

export interface EtcdRuleContext {
  /** Members that an earlier rule has reported. Later rules skip them, so that one cause is reported once. */
  readonly diagnosed: ReadonlySet<ObservedNode>;
  /** Formats a ready-to-paste `etcdctl` command whose endpoints are `members`. */
  readonly etcdctl: (members: readonly EtcdMember[], command: string) => string;
}

/** Finds one kind of problem in an observation of an etcd cluster. */
export type EtcdRule = (observation: EtcdObservation, context: EtcdRuleContext) => readonly Finding[];

/** Orders the members for a rolling operation: the leader last, because clients notice its pause most. */
export function listRunningLeaderLast({ running, leader }: EtcdObservation): readonly RunningMember[] {
  return [...running.filter((member) => member !== leader), ...running.filter((member) => member === leader)];
}

/** Picks the leader, or else a running voter, for a cluster-wide command. Returns a list of at most one. */
export function pickCommandTarget(observation: EtcdObservation): readonly EtcdMember[] {
  return listRunningLeaderLast(observation)
    .filter(({ isLearner }) => !isLearner)
    .slice(-1);
}
