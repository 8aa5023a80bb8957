import type { LeaderHint } from '../../../lib/errors.ts';
import { findMembershipIndex, isProven } from '../../core/abstention.ts';
import { listBlockingVoters } from '../../core/change.ts';
import { containsId } from '../../core/configuration.ts';
import {
  getLatestConfiguration,
  isConfigurationCommitted,
  listKnownMembers,
} from '../../core/configuration-log.ts';
import type { CoreEvent } from '../../core/effects.ts';
import { hasRecentContact } from '../../core/peers.ts';
import { type CoreState, getApplicableIndex } from '../../core/state.ts';
import { type LogIndex, logIndex, type NodeId } from '../../model/brands.ts';
import { type Configuration, listAllMembers, type Member } from '../../model/configuration.ts';
import type { KnownMembers, LocalIdentity, NodeProgress, PeerMemory } from '../../ports.ts';
import type {
  ConfigurationPhase,
  MemberPart,
  ServiceConfiguration,
  ServiceMember,
  ServiceStatus,
} from '../../service.ts';
import type { Applier } from '../applier.ts';
import { knownIncarnation } from '../membership.ts';

/** The warning of a node that learns that it is outdated, and at each later start. */
export const OUTDATED =
  'The data directory of this node was lost or restored from an older copy: the other nodes have seen votes or entries ' +
  'that it no longer has. The node does not vote until it rejoins: raft node rejoin --data-dir DIR';

export function describeServer(server: {
  readonly name: string;
  readonly core: CoreState;
  readonly self: LocalIdentity;
  readonly peerMemory: PeerMemory;
  readonly applier: Pick<Applier, 'lastApplied' | 'level'>;
}): ServiceStatus {
  const { name, core, applier } = server;
  const { outdatedBy } = core;
  return {
    id: core.options.id,
    name,
    role: core.role,
    term: core.currentTerm,
    votedFor: core.votedFor,
    leaderId: core.leaderId,
    leaderUrl: leaderHint(core)?.url ?? null,
    lastIndex: core.log.lastIndex,
    commitIndex: core.commitIndex,
    lastApplied: applier.lastApplied,
    logTimeMs: applier.lastApplied,
    isOutdated: outdatedBy !== undefined,
    ...(outdatedBy === undefined || outdatedBy === core.options.id ? {} : { outdatedBy }),
    level: applier.level,
    levelMax: core.options.levelMax,
    members: listAllMembers(core.configuration).map((member) =>
      describeMember(core, member, knownIncarnation(member, server)),
    ),
    configuration: describeConfiguration(core),
  };
}

/** The leader's id and URL, if this server knows them. */
export function leaderHint(core: CoreState): LeaderHint | undefined {
  if (core.leaderId === null) return undefined;
  const url = listAllMembers(core.configuration).find(({ id }) => id === core.leaderId)?.url ?? null;
  return { id: core.leaderId, ...(url === null ? {} : { url }) };
}

function describeMember(core: CoreState, { id, url }: Member, incarnation: string | null): ServiceMember {
  return {
    id,
    url,
    part: partOf(core.configuration, id),
    isHeard: core.role === 'leader' ? hasRecentContact(core, id) : null,
    matchIndex: matchIndexOf(core, id),
    incarnation,
    dialect: 'extended',
    mayBeOriginal: false,
  };
}

function partOf({ voters, oldVoters, learners }: Configuration, id: NodeId): MemberPart {
  if (oldVoters === null) return containsId(learners, id) ? 'learner' : 'voter';
  if (containsId(voters, id)) return containsId(oldVoters, id) ? 'voter' : 'joining';
  return containsId(oldVoters, id) ? 'leaving' : 'learner';
}

function matchIndexOf(core: CoreState, id: NodeId): LogIndex | null {
  if (core.role !== 'leader') return null;
  return id === core.options.id ? core.durableIndex : (core.peers.get(id)?.matchIndex ?? null);
}

function describeConfiguration(core: CoreState): ServiceConfiguration {
  const phase = phaseOf(core);
  const behind = [...(core.change?.catchUps.keys() ?? [])];
  return {
    index: getLatestConfiguration(core).index,
    phase,
    waitsFor: phase === 'catching-up' ? behind : listBlockingVoters(core),
  };
}

function phaseOf(core: CoreState): ConfigurationPhase {
  const { configuration, configurations, change } = core;
  if (configuration.oldVoters !== null) return 'joint';
  if (isConfigurationCommitted(core)) return change === null ? 'stable' : 'catching-up';
  const before = configurations.at(-2)?.configuration;
  return before?.oldVoters === null ? 'adjusting' : 'new';
}

/**
 * The progress that the node reports to its peers. Lost entries count as present, because the node votes as if
 * it had them.
 */
export function progressOf(core: CoreState, stateHashes: NodeProgress['stateHashes']): NodeProgress {
  const { durableTerm, durableIndex, abstainThrough, snapshot } = core;
  return {
    term: durableTerm,
    // While a leader's snapshot replaces the log, durableIndex falls to the commit index, which can be old after a start.
    lastIndex: logIndex(Math.max(durableIndex, abstainThrough, snapshot?.index ?? 0)),
    commitIndex: getApplicableIndex(core),
    stateHashes,
    memberAt: findMembershipIndex(core),
    isUnproven: isProven(core) ? undefined : true,
    isOutdated: core.outdatedBy === undefined ? undefined : true,
  };
}

/** The members that this node must know: those in force, and those of later entries. */
export function membersOfCore(core: CoreState): KnownMembers {
  return { inForce: listAllMembers(core.configuration), all: listKnownMembers(core) };
}

/** An event as a log line. */
export function describeEvent(event: CoreEvent): string {
  switch (event.type) {
    case 'role':
      return `${event.role} in term ${event.term}: ${event.reason}`;
    case 'leader':
      return `node ${event.leaderId} is the leader of term ${event.term}`;
    case 'caughtUp':
      return `recovered the lost entries up to index ${event.index}: this node can lead again`;
    case 'outdated':
      return `node ${event.by} has seen newer data from this node: this node does not vote`;
    case 'configuration':
      return `using the configuration at index ${event.index}: ${configurationWords(event.configuration)}`;
    case 'removed':
      return `removed from the cluster by the configuration at index ${event.index}`;
  }
}

function configurationWords({ voters, oldVoters, learners }: Configuration): string {
  const parts = [oldVoters === null ? '' : `voters ${ids(oldVoters)} and`, `voters ${ids(voters)}`];
  if (learners.length > 0) parts.push(`and learners ${ids(learners)}`);
  return parts.filter((part) => part !== '').join(' ');
}

function ids(members: readonly Member[]): string {
  return members.map(({ id }) => id).join(', ');
}
