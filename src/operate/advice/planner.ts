// Decides what to do about a cluster, from all the evidence at once (docs/internals/decisions/0037-advice.md).
// What loses nothing comes first, what is not known is not lost, and no safe step helps a second cluster to a quorum.

import { findVoterSetWithoutQuorum } from '../../client/protocol/leadership.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import type { Condition, DirectoryState, NodeFacts, NodeRef, Situation } from './situation.ts';
import { type PlannedStep, planCheck, planStep, type Stake } from './steps.ts';

/** The steps for each goal, in order. The goals are in order too. */
export interface Plan {
  /** To end up with one cluster where two answer. */
  readonly unity: readonly PlannedStep[];
  readonly quorum: readonly PlannedStep[];
  /** To bring back single members. */
  readonly members: readonly PlannedStep[];
  /** For nodes that are not members, and so no problem. */
  readonly outsiders: readonly PlannedStep[];
}

export function planSteps(situation: Situation): Plan {
  const { nodes, members, hasQuorum } = situation;
  const isMember = ({ id }: NodeRef) => members?.some((member) => member.id === id) ?? true;
  const [memberNodes, outsiders] = [nodes.filter(isMember), nodes.filter((node) => !isMember(node))];
  return {
    unity: planUnity(situation),
    quorum: hasQuorum ? [] : planQuorum(memberNodes, situation),
    members: nodes.flatMap((node) => [
      ...(is(node, 'displaced') ? planCheck([node], { check: 'port' }) : []),
      ...(hasQuorum && isMember(node) ? planMember(node, situation) : []),
    ]),
    outsiders: planOutsiders(outsiders, memberNodes, situation),
  };
}

function planUnity(situation: Situation): readonly PlannedStep[] {
  return [...planForReplacedCluster(situation), ...planForRivalCluster(situation)];
}

/** A recovery's record shows which cluster was given up. Each write that it still accepts is one more to salvage. */
function planForReplacedCluster({ nodes, leader }: Situation): readonly PlannedStep[] {
  const foreign = listForeignNodes(nodes);
  if (leader !== undefined && foreign.some(({ relation, hasLeader }) => relation === 'successor' && hasLeader))
    return planStep(select(nodes, 'running', 'outdated'), { action: 'stop', stake: 'old-cluster' });
  const former = foreign.filter(({ relation }) => relation === 'predecessor');
  const formerNodes = former.map(({ node }) => node);
  const isServing = former.some(({ hasLeader }) => hasLeader);
  const stop = isServing ? planStep(formerNodes, { action: 'stop', stake: 'old-cluster' }) : [];
  if (leader === undefined) return stop;
  return [
    ...stop,
    ...former.flatMap(({ node, isCovered }) =>
      planStep([node], {
        action: 'rejoin',
        target: leader,
        stake: isCovered && !isServing ? undefined : 'old-cluster',
      }),
    ),
  ];
}

/** Neither size nor index shows which cluster to keep: a recovered node is alone, and a restore raises the index. */
function planForRivalCluster({ nodes, leader, isLocal }: Situation): readonly PlannedStep[] {
  const rivals = listForeignNodes(nodes).filter(({ relation }) => relation !== 'predecessor');
  const [own, rivalNodes] = [select(nodes, 'running', 'outdated'), rivals.map(({ node }) => node)];
  const rivalLeader = rivals.find(({ hasLeader }) => hasLeader)?.node;
  const checkPort = planCheck(rivalNodes.slice(0, 1), { check: 'port' });
  const compare = (leaderless: readonly NodeRef[]) => planCheck(rivalNodes, { check: 'which-cluster', leaderless });
  const giveUp = (group: readonly NodeRef[], target: NodeRef | undefined) => {
    if (target === undefined) return [];
    const rejoin = { action: 'rejoin', target, stake: 'other-cluster', isFallback: true } as const;
    // The command for a local node names it.
    return isLocal ? group.flatMap((node) => planStep([node], rejoin)) : planStep(group, rejoin);
  };
  // The nodes of a local cluster can rejoin no other.
  const choices = [...giveUp(rivalNodes, leader), ...giveUp(isLocal ? [] : own, rivalLeader)];
  if (leader !== undefined && rivalLeader !== undefined) return [...compare([]), ...choices];
  if (isLocal || choices.length === 0) return [...checkPort, ...choices];
  return [...checkPort, ...compare(leader === undefined ? own : rivalNodes), ...choices];
}

function planQuorum(nodes: readonly NodeFacts[], situation: Situation): readonly PlannedStep[] {
  const { members, unfinished, isElectionBlocked, isLocal } = situation;
  if (unfinished !== undefined) return planStep(nodes, { action: 'finish', cause: unfinished });
  const stake = isContested(situation) ? 'other-cluster' : undefined;
  const reconnect = [
    ...heal(nodes, situation, stake),
    ...planStep(select(nodes, 'paused'), { action: 'resume', stake }),
  ];
  const checks = [
    ...checkNodes(nodes),
    ...planCheck(isLocal || members === undefined ? [] : select(nodes, 'starting'), { check: 'mount' }),
    ...planCheck(isElectionBlocked ? [] : select(nodes, 'outdated'), { check: 'missing-data' }),
  ];
  // An empty node is harmless, and there is nothing to recover until a node with data answers.
  if (situation.mayBeNew) {
    const stopped = select(nodes, 'stopped');
    return [...reconnect, ...checks, ...planStep(stopped, { action: 'start', stake, isRemote: !isLocal })];
  }
  const absent = nodes.filter((node) => !is(node, 'running', 'refusing'));
  const examine = (isFallback: boolean) =>
    planStep(absent.length > 0 ? absent : nodes, { action: 'examine', isFallback });
  // Whatever is not known to be lost may come back. If even that is too little, a start would only delay the recovery.
  const lost = [...select(nodes, 'outdated', 'rebuilding'), ...withDirectory(nodes, ...UNUSABLE_DIRECTORIES)];
  if (!isQuorum(nodes, lost, situation) || isElectionBlocked) return [...reconnect, ...checks, ...examine(false)];

  const [ready, full] = [withDirectory(nodes, 'usable', 'new'), withDirectory(nodes, 'full')];
  const remote = select(nodes, 'stopped').filter((node) => getDirectory(node) === undefined);
  // The others may be old copies. Once they have a leader, a damaged node gives up its log for theirs.
  const hasDamage = select(nodes, 'rebuilding').length + withDirectory(nodes, 'damaged').length > 0;
  if (hasDamage && ready.length + full.length + remote.length > 0) {
    const start = { action: 'start', stake: stake ?? 'unexamined', isFallback: true } as const;
    const starts = [...planStep([...ready, ...full], start), ...planStep(remote, { ...start, isRemote: true })];
    return [...reconnect, ...checks, ...examine(false), ...starts];
  }
  // If no member answers, only a host that could not be examined gives reason to fear for data.
  const suspects = members === undefined ? [...remote, ...select(nodes, 'unreachable')] : absent;
  // The only address given is more likely mistyped than a node that fails to start.
  const isLoneAddress = nodes.length === 1 && nodes[0]?.id === null;
  return [
    ...reconnect,
    ...planStep(ready, { action: 'start', stake }),
    ...checks,
    ...planStep(full, { action: 'start', stake }),
    ...planCheck(remote, { check: 'before-start' }),
    ...planStep(remote, { action: 'start', stake, isRemote: true }),
    ...checkOutput(isLoneAddress ? [] : remote),
    ...(suspects.length > 0 ? examine(true) : []),
  ];
}

const UNUSABLE_DIRECTORIES = ['empty', 'damaged', 'misplaced', 'other-cluster', 'pending'] as const;

/** If no member answers, all nodes count as voters. */
function isQuorum(nodes: readonly NodeRef[], lost: readonly NodeRef[], { members }: Situation): boolean {
  const left = nodes.filter((node) => !lost.includes(node));
  if (members === undefined) return left.length >= getQuorumSize(nodes.length);
  return findVoterSetWithoutQuorum(members, ({ id }) => lost.every((node) => node.id !== id)) === undefined;
}

/** Whether a quorum here may make two clusters accept writes: another has replaced ours, or ours one that still leads. */
function isContested({ nodes, members = [] }: Situation): boolean {
  return listForeignNodes(nodes).some(({ id, relation, hasLeader }) =>
    relation === 'unknown' ? members.some((each) => each.id === id) : relation === 'successor' || hasLeader,
  );
}

/** The others have a quorum without this member, and so every acknowledged write, unless data is at risk. */
function planMember(node: NodeFacts, situation: Situation): readonly PlannedStep[] {
  const { leader, isLocal, isChangingMembers } = situation;
  const directory = getDirectory(node);
  const checks = checkNodes([node]);
  // The leader accepts one change of members at a time.
  const changeable = isChangingMembers ? [] : [node];
  const remove = planStep(changeable, { action: 'remove', isFallback: true });
  if (is(node, 'paused')) return planStep([node], { action: 'resume' });
  if (is(node, 'silent', 'unreachable', 'unresolved')) return [...checks, ...(isLocal ? [] : remove)];
  if (is(node, 'stopped') && directory === undefined)
    return [...planStep([node], { action: 'start', isRemote: true }), ...checkOutput([node]), ...remove];
  if (is(node, 'outdated') || UNUSABLE_DIRECTORIES.some((type) => type === directory?.type)) {
    const stake = directory?.type === 'other-cluster' ? 'other-cluster' : undefined;
    const rejoin = planStep(changeable, { action: 'rejoin', target: leader, stake, isFallback: checks.length > 0 });
    return [...checks, ...heal(changeable, situation), ...rejoin];
  }
  return directory === undefined ? [] : [...checks, ...planStep([node], { action: 'start' })];
}

/** Without a leader, or during a change, the list of members may be outdated. */
function planOutsiders(
  nodes: readonly NodeFacts[],
  memberNodes: readonly NodeFacts[],
  situation: Situation,
): readonly PlannedStep[] {
  const { leader, isChangingMembers, formerMembers, removedIds = [] } = situation;
  if (leader === undefined || isChangingMembers) return [];
  const choice = { stake: 'membership', isFallback: true } as const;
  const rejoin = { action: 'rejoin', target: leader, stake: 'unexamined', isFallback: true } as const;
  const unjoined = withDirectory(nodes, 'new');
  const [usable, empty] = [withDirectory(nodes, 'usable', 'full', 'unreadable'), withDirectory(nodes, 'empty')];
  const unusable = withDirectory(nodes, 'damaged', 'misplaced', 'other-cluster');
  const removed = [...usable, ...empty, ...unusable];
  // An address that does not answer may be another name for a member that is down.
  const areMembersUp = memberNodes.every((each) => is(each, 'running'));
  const absent = select(nodes, 'stopped', 'unreachable', 'unresolved').filter(
    (node) => getDirectory(node) === undefined,
  );
  // The cluster has every write that a removed node acknowledged, unless a recovery came between.
  const retired = absent.filter(
    ({ id, url }) => removedIds.includes(id ?? '') && formerMembers.every((each) => each.url !== url),
  );
  const hosts = absent
    .filter((node) => areMembersUp && !retired.includes(node))
    .map((node) => ({ ...node, id: node.id ?? formerMembers.find(({ url }) => url === node.url)?.id ?? null }));
  const wereGivenUp = hosts.some((node) => formerMembers.some(({ url }) => url === node.url));
  return [
    ...heal(select(nodes, 'starting'), situation),
    ...select(nodes, 'superseded').flatMap((node) =>
      planStep([node], { action: 'rejoin', target: leader, stake: 'old-cluster' }),
    ),
    ...withDirectory(nodes, 'pending').flatMap((node) => planStep([node], { action: 'finish', cause: 'rejoin' })),
    ...planCheck(unjoined, { check: 'former-member', directory: 'new' }),
    ...planStep(unjoined, { action: 'start' }),
    ...planStep(unjoined, { action: 'remove', ...choice }),
    ...planCheck(removed, { check: 'former-member', directory: 'used' }),
    ...planStep(usable, { action: 'add', ...choice }),
    ...empty.flatMap((node) => planStep([node], { ...rejoin, ...choice })),
    ...unusable.flatMap((node) => planStep([node], rejoin)),
    ...planStep(removed, { action: 'remove', ...choice }),
    ...retired.flatMap((node) => planCheck([node], { check: 'former-member', directory: undefined, isRetired: true })),
    ...planCheck(hosts, { check: 'former-member', directory: undefined }),
    ...planStep(hosts, { ...rejoin, stake: wereGivenUp ? 'old-cluster' : 'unexamined', isRemote: true }),
    ...hosts.flatMap((node) => planStep([node], { action: 'add', target: leader, ...choice, isRemote: true })),
  ];
}

/** Returns what a person can check to bring nodes back with their data. */
function checkNodes(nodes: readonly NodeFacts[]): readonly PlannedStep[] {
  return [
    ...nodes.flatMap((node) => {
      const directory = getDirectory(node);
      const canHelp = directory !== undefined && ['empty', 'misplaced', 'unreadable', 'full'].includes(directory.type);
      return canHelp ? planCheck([node], { check: 'directory', directory }) : [];
    }),
    ...planCheck(select(nodes, 'silent'), { check: 'process' }),
    ...planCheck(select(nodes, 'unreachable'), { check: 'network' }),
    ...planCheck(select(nodes, 'unresolved'), { check: 'address' }),
  ];
}

/** A node can neither vote nor join across a partition. Until it runs, no rule sees that it is cut off. */
function heal(nodes: readonly NodeRef[], { cutUrls }: Situation, stake?: Stake): readonly PlannedStep[] {
  return planStep(
    nodes.filter(({ url }) => cutUrls.includes(url)),
    { action: 'heal', stake },
  );
}

function checkOutput(nodes: readonly NodeRef[]): readonly PlannedStep[] {
  return planStep(nodes, { action: 'check', check: 'output', isFallback: true });
}

function is({ condition }: NodeFacts, ...types: readonly Condition['type'][]): boolean {
  return types.includes(condition.type);
}

function select(nodes: readonly NodeFacts[], ...types: readonly Condition['type'][]): readonly NodeFacts[] {
  return nodes.filter((node) => is(node, ...types));
}

function getDirectory({ condition }: NodeFacts): DirectoryState | undefined {
  return condition.type === 'stopped' ? condition.directory : undefined;
}

function withDirectory(nodes: readonly NodeFacts[], ...types: readonly DirectoryState['type'][]): readonly NodeFacts[] {
  return nodes.filter((node) => types.some((type) => getDirectory(node)?.type === type));
}

function listForeignNodes(nodes: readonly NodeFacts[]) {
  return nodes.flatMap((node) => (node.condition.type === 'foreign' ? { ...node.condition.responder, node } : []));
}
