import { getVoterSets } from '../../../client/protocol/leadership.ts';
import type { MemberStatus, NodeReport } from '../../../client/protocol/schema.ts';
import { MINUTE_MS } from '../../../lib/time.ts';
import { getQuorumSize } from '../../../raft/model/configuration.ts';
import {
  describeFailure,
  describeMissing,
  type Finding,
  isDamaged,
  names,
  restartSuggestions,
  type Suggestion,
} from '../finding.ts';
import { isSteady, reaches } from '../links.ts';
import type { Observation, ObservedNode } from '../observation.ts';
import { canVote, isMajority, largestGroup } from '../reach.ts';
import { slowWrites } from '../slow-writes.ts';
import { hasJustBegun } from '../write-quorum.ts';
import { outdatedMajority } from './lost-data-rules.ts';
import { unreachableMajority } from './unreachable-majority-rule.ts';

/** This many leaders in a minute are reported as a problem. */
const ELECTIONS_A_MINUTE = 5;

/** A node that gets entries of a leader can confirm them within this time. */
const UNHEARD_MS = 3_000;

const LAST_RESORT: Suggestion = {
  local: 'recover plan   # if their data is permanently lost',
  else: 'raft recover plan DIR   # if their data is permanently lost',
};

/** The logs that are left may complete each other. */
const REPAIR: Suggestion = {
  local: 'recover plan   # compares the data of all nodes, and shows what brings back a majority',
  else: 'raft recover plan DIR DIR   # with copies of all data directories: shows what brings back a majority',
};

/** Then the nodes may be well, and this machine cut off. */
const TRY_ELSEWHERE: Suggestion = {
  text: 'Run this command on another machine: the network of this one may be down or slow.',
};

export const HEAL: Suggestion = { local: 'cluster heal', else: 'raft cluster heal' };

/** Nodes of the first release serve each other, but this program does not understand them. */
export function firstRelease({ nodes }: Observation): readonly Finding[] {
  const old = nodes.filter(({ state }) => state === 'incompatible');
  if (old.length === 0) return [];
  const message =
    `${names(old)} ${describeFailure(old)}, which cannot work with later ones. ` +
    'This program cannot see whether the cluster accepts writes there.';
  const them = old.map(({ name }) => name).join(' ');
  const next: readonly Suggestion[] = [
    { local: `cluster stop ${them}`, else: `Stop ${names(old)}.` },
    { text: 'Copy their data directories: the first release cannot open them after the next step.' },
    { local: `cluster start ${them}   # with this release`, else: `Start ${names(old)} with this release.` },
  ];
  return [{ code: 'first-release', nodes: old, message, next }];
}

/** Too few voters run and reach each other. */
export function lostQuorum(
  observation: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  const { leader, silentLeader, source, nodes, isCutByUser } = observation;
  if (leader !== null || silentLeader !== null || nodes.some(({ state }) => state === 'incompatible'))
    return [];
  const missing = nodes.filter(({ report }) => report === null);
  // Without an answer, the voters are not known.
  if (source === null) {
    if (missing.every((node) => explained.has(node))) return [];
    // A node that has not been added yet answers, but cannot name the members.
    const who = missing.length === nodes.length ? 'No node' : 'No other node';
    const message = `${who} answers: ${describeMissing(missing)}.`;
    const next = [...(missing.every(mayBeOutOfReach) ? [TRY_ELSEWHERE] : []), ...restartSuggestions(missing)];
    return [{ code: 'no-quorum', nodes: missing, message, next }];
  }
  const group = largestGroup(observation);
  if (isMajority(group, source.members) || unreachableMajority(observation).length > 0) return [];
  if (outdatedMajority(observation).length > 0) return [];
  const voters = smallestSet(source.members, group);
  const members = nodes.filter((node) => voters.some(({ id }) => id === node.id));
  const absent = members.filter((node) => missing.includes(node));
  const outdated = members.filter((node) => node.report !== null && !canVote(node));
  const apart = members.filter((node) => canVote(node) && !group.includes(node));
  // A firewall may stop one direction only.
  const isOneWay = apart.every((from) => group.every((to) => reaches(from, to) === true));
  const [cutOff, others] = isOneWay ? [group, apart] : [apart, group];
  // Otherwise, those who are apart would be a majority.
  const areInGroups = apart.length >= getQuorumSize(voters.length);
  const howApart =
    group.length === 1 ? 'cannot reach each other' : `are cut into groups of at most ${group.length}`;
  // Nodes that have moved run, but the others do not look for them there.
  const hasReason = [...absent, ...apart].every((node) => explained.has(node));
  if (hasReason && outdated.length === 0) return [];
  const reasons = [
    ...(absent.length === 0 ? [] : [describeMissing(absent)]),
    ...(outdated.length === 0 ? [] : [`${names(outdated)} lost data and cannot vote`]),
    ...(apart.length === 0
      ? []
      : [
          areInGroups
            ? `${names([...group, ...apart])} ${howApart}`
            : `${names(cutOff)} cannot reach ${names(others)}`,
        ]),
  ];
  const message = `Writes are not possible: ${reasons.join(', ')}, and ${getQuorumSize(voters.length)} of ${voters.length} voters are needed.`;
  const isApart = absent.length === 0 && outdated.length === 0;
  // Nodes that have just stopped may bring back a majority as they are.
  const needsRepair = !isApart && absent.every(isDamaged);
  const next = [
    ...(isCutByUser && apart.length > 0 ? [HEAL] : []),
    ...(needsRepair ? [REPAIR] : restartSuggestions(absent.filter((node) => !explained.has(node)))),
    ...(isApart && !isCutByUser ? [tryConnection(cutOff, others)] : []),
    ...(isApart || needsRepair ? [] : [LAST_RESORT]),
  ];
  return [
    { code: isApart ? 'partition' : 'no-quorum', nodes: [...absent, ...outdated, ...apart], message, next },
  ];
}

function mayBeOutOfReach({ probeFailure }: ObservedNode): boolean {
  return ['unreachable', 'unresolved', 'silent'].includes(probeFailure?.type ?? '');
}

/** The voters of C_old or C_new of which this group has no majority. */
function smallestSet(
  members: readonly MemberStatus[],
  group: readonly ObservedNode[],
): readonly MemberStatus[] {
  const lacks = (voters: readonly MemberStatus[]): boolean =>
    voters.filter(({ id }) => group.some((node) => node.id === id)).length < getQuorumSize(voters.length);
  return getVoterSets(members).find(lacks) ?? [];
}

export function tryConnection([from]: readonly ObservedNode[], [to]: readonly ObservedNode[]): Suggestion {
  // That node connects to the address in its configuration, which can be a name that it does not resolve.
  const member = from?.report?.status.members.find(({ id }) => id === to?.id);
  const url = member?.url ?? to?.url ?? '';
  return {
    text: `curl -m 2 ${url.startsWith('https:') ? '-k ' : ''}${url}/raft/id   # on the machine of ${from?.name}: answers within a second?`,
  };
}

/** A change of members (§6) waits for nodes that do not answer. */
export function stuckChange({ leader, nodes }: Observation): readonly Finding[] {
  if (leader === null || leader.status.configuration.phase === 'stable') return [];
  const { waitsFor } = leader.status.configuration;
  const missing = nodes.filter(({ id, report }) => id !== null && waitsFor.includes(id) && report === null);
  if (missing.length === 0) return [];
  const message = `The membership change cannot finish: it waits for ${names(missing)}, which ${describeFailure(missing)}.`;
  return [{ code: 'change-stuck', nodes: missing, message, next: restartSuggestions(missing) }];
}

/** Members that do not answer, if the cluster has a majority without them. */
export function missingNodes(
  observation: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  const { leader, silentLeader, source, nodes } = observation;
  const former = formerLeader(observation);
  const mayHaveLeader =
    leader !== null || silentLeader !== null || unreachableMajority(observation).length > 0;
  const missing = nodes.filter(
    (node) =>
      node.report === null &&
      !explained.has(node) &&
      isMember(node, source?.members ?? []) &&
      !isHeard(node, leader),
  );
  return missing.map((node): Finding => {
    if (node.state === 'starting') {
      const message = `${node.name} ${describeFailure([node])}.`;
      const next = { text: 'Wait until it follows the leader.' };
      return { code: 'node-behind', nodes: [node], message, next: [next] };
    }
    const led = node.id === former ? `${node.name}, the previous leader,` : node.name;
    const then = mayHaveLeader ? '' : ' There is no leader yet.';
    return {
      code: node.state === 'paused' || node.state === 'silent' ? 'node-paused' : 'node-down',
      nodes: [node],
      message: `${led} ${describeFailure([node])}.${then}`,
      next: restartSuggestions([node]),
    };
  });
}

/** Members that run, but do not follow the leader, because it does not hear from them. */
export function partition(
  { leader, nodes, peerProbes, isCutByUser }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  if (leader === null) return [];
  const leading = nodes.filter(({ report }) => report === leader);
  // A node that was just paused has not taken back what it reported before.
  if (leading.some(({ isLate }) => isLate)) return [];
  // A node whose disk hangs does not answer its leader.
  const isStuck = ({ report }: ObservedNode) => report !== null && slowWrites(report) !== undefined;
  const cutOff = nodes.filter(
    (node) => !explained.has(node) && !node.isLate && !isStuck(node) && isCutOff(node, leader),
  );
  if (cutOff.length === 0) return [];
  const seen = peerProbes.find(({ from, to }) => from === leader.status.id && to === cutOff[0]?.id)?.answer;
  const why = seen === undefined || seen.type === 'report' || cutOff.length > 1 ? '' : `: ${seen.reason}`;
  const message = `${names(cutOff)} ${cutOff.length === 1 ? 'runs' : 'run'}, but ${names(leading)}, the leader, does not hear from ${cutOff.length === 1 ? 'it' : 'them'}${why}.`;
  const host = cutOff.map(({ url }) => new URL(url).hostname)[0];
  const lookUp = { text: `getent hosts ${host}   # on the machine of ${names(leading)}` };
  const isUnknown = cutOff.length === 1 && seen?.type === 'unresolved';
  // The leader may connect to a wrong address, while the node reaches it.
  const isOutward = cutOff.every((node) => leading.every((leads) => reaches(node, leads) === true));
  const [from, to] = isOutward ? [leading, cutOff] : [cutOff, leading];
  const next = isCutByUser ? HEAL : isUnknown ? lookUp : tryConnection(from, to);
  return [{ code: 'partition', nodes: cutOff, message, next: [next] }];
}

/** Whether a member runs, but the leader does not hear it: at once if it does not follow, else after a while. */
export function isCutOff(node: ObservedNode, leader: NodeReport): boolean {
  const { id, report } = node;
  const member = leader.status.members.find((each) => each.id === id);
  if (report === null || id === leader.status.id || member?.isHeard !== false || hasJustBegun(leader))
    return false;
  const contact = leader.stats.peers.find((peer) => peer.id === id)?.lastContactMs;
  const isLost = report.status.leaderId !== leader.status.id || (contact ?? 0) > UNHEARD_MS;
  return isLost && isSteady(node);
}

export function noLeader(
  { leader, silentLeader, source }: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  if (leader !== null || silentLeader !== null || source === null || explained.size > 0) return [];
  const message = 'No leader: an election is in progress.';
  return [{ code: 'no-leader', nodes: [], message, next: [{ raft: 'top' }] }];
}

/** How many leaders there were in the last minute, if that is too many; else 0. */
export function tooManyLeaders({ nodes }: Observation): number {
  const terms = new Set(
    nodes.flatMap(({ report }) =>
      (report?.stats.events ?? []).flatMap((event) =>
        event.type === 'leader' && event.atMs > (report?.stats.atMs ?? 0) - MINUTE_MS ? [event.term] : [],
      ),
    ),
  );
  return terms.size < ELECTIONS_A_MINUTE ? 0 : terms.size;
}

export function frequentElections(observation: Observation): readonly Finding[] {
  const leaders = tooManyLeaders(observation);
  if (leaders === 0) return [];
  const message = `The leader changed ${leaders} times in the last minute.`;
  const next = {
    text: 'Start the nodes with a longer --election-timeout-ms if their network or machines are slow.',
  };
  return [{ code: 'frequent-elections', nodes: [], message, next: [next] }];
}

/**
 * The id of the leader that was lost, from the events of the nodes that answer. Undefined if the present one has heard from its
 * predecessor: that one was a follower when it fell silent.
 */
function formerLeader({ leader, nodes }: Observation): string | undefined {
  const leaderForMs = leader?.stats.leaderForMs ?? 0;
  if (leaderForMs > MINUTE_MS) return undefined;
  const leaders = nodes
    .flatMap(({ report }) => report?.stats.events ?? [])
    .flatMap((event) => (event.type === 'leader' ? [event] : []))
    .filter(({ leaderId }) => leaderId !== leader?.status.id)
    .sort((a, b) => a.term - b.term);
  const former = leaders.at(-1)?.leaderId;
  const contact = leader?.stats.peers.find(({ id }) => id === former)?.lastContactMs;
  return typeof contact === 'number' && contact < leaderForMs ? undefined : former;
}

/** A busy node may answer its leader, but not this command. One that has just stopped may still count as heard. */
function isHeard({ id, probeFailure }: ObservedNode, leader: NodeReport | null): boolean {
  if (probeFailure?.type === 'stopped' || probeFailure?.type === 'paused') return false;
  return leader?.status.members.find((member) => member.id === id)?.isHeard === true;
}

function isMember({ id }: ObservedNode, members: readonly MemberStatus[]): boolean {
  return members.some((member) => member.id === id);
}
