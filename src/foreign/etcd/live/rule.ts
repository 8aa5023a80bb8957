import { quoteShellArg } from '../../../lib/text/quote.ts';
import type { Validity } from '../../../net/tls/validity.ts';
import type { Finding } from '../../../operate/health/finding.ts';
import type { ObservedNode } from '../../../operate/health/observation.ts';
import { formatStep, type InstallationAdvice } from './installation-advice.ts';
import type { EtcdMember, EtcdObservation, RunningMember } from './observation.ts';

export interface EtcdRuleContext {
  /** Members that an earlier rule has reported. Later rules skip them, so that one cause is reported once. */
  readonly diagnosed: ReadonlySet<ObservedNode>;
  /** Formats a ready-to-paste `etcdctl` command whose endpoints are `members`. */
  readonly etcdctl: (members: readonly EtcdMember[], command: string) => string;
  readonly advice: InstallationAdvice;
  /** The certificates that members present to their peers, by peer URL. */
  readonly peerCertificates: ReadonlyMap<string, Validity | undefined>;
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

/** Suggests how to replace a stopped member with an empty one. `via` is the member that receives the commands. */
export function suggestReplacement(
  { id, name, peerUrls, isLearner }: EtcdMember,
  via: readonly EtcdMember[],
  { etcdctl, advice }: EtcdRuleContext,
): readonly string[] {
  const addCommand = `member add ${quoteShellArg(name)} --peer-urls=${quoteShellArg(peerUrls.join(','))}${isLearner ? ' --learner' : ''}`;
  if (advice.managesMembers) return [formatStep(name, advice.join)];
  return [
    etcdctl(via, `member remove ${id}`),
    formatStep(name, 'move the data directory aside, and keep it.'),
    etcdctl(via, addCommand),
    formatStep(name, advice.join),
  ];
}
