import type { LogIndex, NodeId, Term } from '../../../src/raft/model/brands.ts';
import { type Configuration, listAllMembers, type Member } from '../../../src/raft/model/configuration.ts';
import { decodeConfigurationEntry, type Entry } from '../../../src/raft/model/entry.ts';
import { check } from './check.ts';
import { describeEntries } from './describe.ts';
import type { SandboxNode } from './sandbox.ts';

/** The configuration that a node has to go by, and the index of its entry; index 0 is what it was made with. */
export interface Expected {
  readonly index: number;
  readonly configuration: Configuration;
}

/**
 * §6: the latest configuration in the log, committed or not, or else the one that the cluster or this node began with.
 * Found here without the core's help.
 */
export function expectedConfiguration(log: readonly Entry[], initial: Configuration): Expected {
  const entry = log.findLast((each) => findConfiguration(each) !== undefined);
  return { index: entry?.index ?? 0, configuration: (entry && findConfiguration(entry)) ?? initial };
}

/** Each step looks at the same entries again, and decoding them would take most of a walk's time. */
const configurations = new WeakMap<Entry, Configuration | undefined>();

function findConfiguration(entry: Entry): Configuration | undefined {
  if (!configurations.has(entry)) configurations.set(entry, decodeConfigurationEntry(entry.command));
  return configurations.get(entry);
}

/** §6, said once more and independently of the core: a majority of C_new and, while there is a C_old, one of C_old. */
export function isMajorityOfAll({ voters, oldVoters }: Configuration, ids: ReadonlySet<NodeId> | undefined): boolean {
  return [voters, oldVoters ?? voters].every(
    (members) => members.filter(({ id }) => ids?.has(id)).length * 2 > members.length,
  );
}

/**
 * A leader appends a configuration only behind one that is committed, in a term of which something is, and a legal one.
 */
export function checkSuccession(node: SandboxNode, before: Expected, next: Entry, termOfCommit: Term): void {
  const configuration = decodeConfigurationEntry(next.command);
  if (configuration === undefined) return;
  const what = describeEntries([next]);
  check(before.index <= node.core.commitIndex, `${node.id} appends ${what}, and ${before.index} is open`);
  check(termOfCommit === next.term, `${node.id} appends ${what} before anything of its term is committed`);
  const { voters, oldVoters } = before.configuration;
  const isLegal =
    oldVoters !== null
      ? configuration.oldVoters === null && areSame(configuration.voters, voters)
      : areSame(configuration.oldVoters ?? configuration.voters, voters);
  check(isLegal, `${node.id} appends ${what}, which cannot follow ${before.index}`);
}

/** Whether a node goes by the latest configuration of its log, and leads only where that lets it. */
export function checkConfiguration({ id, core }: SandboxNode, expected: Expected, committedThrough: LogIndex): void {
  const { configuration } = core;
  check(
    areSame(configuration.voters, expected.configuration.voters) &&
      areSame(configuration.learners, expected.configuration.learners) &&
      areSame(configuration.oldVoters ?? [], expected.configuration.oldVoters ?? []),
    `${id} does not go by the configuration at ${expected.index}, the latest in its log`,
  );
  // An elected learner leads until its no-op is committed.
  if (core.role !== 'leader' || Math.max(expected.index, core.termStartIndex) > committedThrough) return;
  const voters = [...configuration.voters, ...(configuration.oldVoters ?? [])];
  check(
    voters.some((member) => member.id === id),
    `${id} leads on though ${expected.index}, which leaves it out, is committed`,
  );
}

/** Whether a configuration means this node with the data that it has. */
export function means(configuration: Configuration, { core, id }: SandboxNode): boolean {
  const { options } = core;
  const member = listAllMembers(configuration).find((known) => known.id === id);
  if (member === undefined) return false;
  if (member.incarnation !== null) return member.incarnation === options.incarnation;
  return options.configuration.voters.some((initial) => initial.id === id);
}

export function areSame(a: readonly Member[], b: readonly Member[]): boolean {
  const isInB = ({ id, incarnation }: Member) =>
    b.some((other) => other.id === id && other.incarnation === incarnation);
  return a.length === b.length && a.every(isInB);
}
