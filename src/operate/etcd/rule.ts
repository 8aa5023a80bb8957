import type { Finding } from '../health/finding.ts';
import type { Member, Observation } from './observation.ts';

export interface RuleContext {
  /** Members that already have a problem, which may be the cause of others. */
  readonly explained: ReadonlySet<Member>;
  /** A command of etcd for these members that can be pasted. */
  readonly etcdctl: (members: readonly Member[], command: string) => string;
}

/** Finds problems in an observation. */
export type Rule = (observation: Observation, context: RuleContext) => readonly Finding[];

/** The members as a command should go through them: the leader last, because clients notice it most. */
export function leaderLast({ members, leader }: Observation): readonly Member[] {
  const running = members.filter(({ facts }) => facts !== null);
  return [...running.filter((member) => member !== leader), ...running.filter((member) => member === leader)];
}

/** The member to which a command for the whole cluster goes: the leader, else one that runs. */
export function anyOf(observation: Observation): readonly Member[] {
  return leaderLast(observation)
    .filter(({ isLearner }) => !isLearner)
    .slice(-1);
}
