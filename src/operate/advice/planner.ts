// Decides what to do about a cluster, from all the evidence at once (docs/internals/decisions/0037-advice.md).
// What loses nothing comes first, what is not known is not lost, and no safe step helps a second cluster to a quorum.

import { findVoterSetWithoutQuorum } from '../../client/protocol/leadership.ts';
import { getQuorumSize } from '../../raft/model/configuration.ts';
import type { Condition, DirectoryState, Examination, NodeFacts, NodeRef, Situation } from './situation.ts';
import type { Action, Check, PlannedStep, Stake } from './steps.ts';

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
      ...(is(node, 'displaced') ? check([node], { check: 'port' }) : []),
      ...(hasQuorum && isMember(node) ? planMember(node, situation) : []),
    ]),
    outsiders: planOutsiders(outsiders, memberNodes, situation),
  };
}

function planUnity({ nodes, leader, isLocal }: Situation): readonly PlannedStep[] {
  const foreign = listForeignNodes(nodes);
  const former = foreign.filter(({ relation }) => relation === 'predecessor');
  const rivals = foreign.filter((each) => !former.includes(each));
  const own = nodes.filter((node) => is(node, 'running', 'outdated'));
  // A local cluster is always the one to keep.
  const rivalLeader = isLocal ? undefined : rivals.find(({ hasLeader }) => hasLeader)?.node;
  const rivalNodes = rivals.map(({ node }) => node);
  const leaderless = leader === undefined ? own : rivalLeader === undefined ? rivalNodes : [];
  // Neither size nor index shows which to keep: a recovered node is alone, and a restore raises the index.
  const isChoice = !isLocal && (leader ?? rivalLeader) !== undefined;
  return [
    ...former.flatMap(({ node, hasLeader, isCovered }) =>
      leader === undefined ? [] : rejoin(node, leader, isCovered && !hasLeader ? undefined : 'old-cluster'),
    ),
    ...check(rivalNodes.slice(0, 1), { check: 'port' }),
    ...(isChoice ? check(rivalNodes, { check: 'which-cluster', leaderless }) : []),
    ...(leader === undefined ? [] : rivalNodes.flatMap((node) => rejoin(node, leader, 'other-cluster'))),
    ...(rivalLeader === undefined ? [] : own.flatMap((node) => rejoin(node, rivalLeader, 'other-cluster'))),
  ];
}

function planQuorum(memberNodes: readonly NodeFacts[], situation: Situation): readonly PlannedStep[] {
  const { members, unfinished, isElectionBlocked } = situation;
  if (unfinished !== undefined) return safe(memberNodes, { action: 'finish', cause: unfinished });
  const select = (...types: readonly Condition['type'][]) => memberNodes.filter((node) => is(node, ...types));
  const remote = select('stopped').filter((node) => getDirectory(node) === undefined);
  const lost = [...select('outdated', 'rebuilding'), ...withDirectory(memberNodes, ...UNUSABLE_DIRECTORIES)];
  // Whatever is not known to be lost may come back. If even that is too little, a start would only delay the recovery.
  const mayRegain = isQuorum(memberNodes, lost, situation) && !isElectionBlocked;
  const risk = isContested(situation) ? 'decision' : 'safe';
  const start = (nodes: readonly NodeFacts[], isRemote = false) =>
    mayRegain ? create(nodes, { action: 'start', risk, isRemote }) : [];
  const absent = memberNodes.filter((node) => !is(node, 'running', 'refusing'));
  // If no member answers, only a host that could not be examined gives reason to fear for data.
  const suspects = members === undefined ? [...remote, ...select('unreachable')] : absent;
  const mayBeLost = !mayRegain || suspects.length > 0;
  return [
    ...heal(memberNodes, situation),
    ...create(select('paused'), { action: 'resume', risk }),
    ...start(withDirectory(memberNodes, 'usable', 'new')),
    ...checkNodes(memberNodes),
    ...start(withDirectory(memberNodes, 'full')),
    ...(isElectionBlocked ? [] : check(select('outdated'), { check: 'missing-data' })),
    ...(mayRegain ? check(remote, { check: 'before-start' }) : []),
    ...start(remote, true),
    ...(mayRegain ? checkOutput(remote) : []),
    ...(mayBeLost
      ? create(absent.length > 0 ? absent : memberNodes, { action: 'examine', risk: 'none', isFallback: mayRegain })
      : []),
  ];
}

const UNUSABLE_DIRECTORIES = ['empty', 'damaged', 'misplaced', 'other-cluster', 'pending'] as const;

/** If no member answers, all nodes count as voters. */
function isQuorum(nodes: readonly NodeRef[], lost: readonly NodeRef[], { members }: Situation): boolean {
  const left = nodes.filter((node) => !lost.includes(node));
  if (members === undefined) return left.length >= getQuorumSize(nodes.length);
  return findVoterSetWithoutQuorum(members, ({ id }) => lost.every((node) => node.id !== id)) === undefined;
}

/** Whether one of our members runs in another cluster, which may have replaced ours. */
function isContested({ nodes, members = [] }: Situation): boolean {
  return listForeignNodes(nodes).some(
    ({ id, relation }) =>
      relation === 'successor' || (relation === 'unknown' && members.some((each) => each.id === id)),
  );
}

/** The others have a quorum without this member, and so every acknowledged write. */
function planMember(node: NodeFacts, situation: Situation): readonly PlannedStep[] {
  const { leader, isLocal, isChangingMembers, hasDiverged } = situation;
  const directory = getDirectory(node);
  const checks = checkNodes([node]);
  // The leader accepts one change of members at a time.
  const change = (steps: readonly PlannedStep[], isFallback: boolean) =>
    isChangingMembers ? [] : steps.map((step) => ({ ...step, isFallback }));
  const remove = change(safe([node], { action: 'remove' }), true);
  if (is(node, 'paused')) return safe([node], { action: 'resume' });
  if (is(node, 'silent', 'unreachable', 'unresolved')) return [...checks, ...(isLocal ? [] : remove)];
  if (is(node, 'stopped') && directory === undefined)
    return [...create([node], { action: 'start', risk: 'safe', isRemote: true }), ...checkOutput([node]), ...remove];
  if (is(node, 'outdated') || UNUSABLE_DIRECTORIES.some((type) => type === directory?.type)) {
    const stake = hasDiverged ? 'divergence' : directory?.type === 'other-cluster' ? 'other-cluster' : undefined;
    return [...checks, ...change([...heal([node], situation), ...rejoin(node, leader, stake)], checks.length > 0)];
  }
  return directory === undefined ? [] : [...checks, ...safe([node], { action: 'start' })];
}

/** Without a leader, or during a change, the list of members may be outdated. */
function planOutsiders(
  nodes: readonly NodeFacts[],
  memberNodes: readonly NodeFacts[],
  situation: Situation,
): readonly PlannedStep[] {
  const { leader, isChangingMembers, formerMembers } = situation;
  if (leader === undefined || isChangingMembers) return [];
  const offer = (group: readonly NodeRef[], directory?: DirectoryState['type']) =>
    check(group, { check: 'former-member', leader, directory });
  // An address that does not answer may be another name for a member that is down.
  const areMembersUp = memberNodes.every((each) => is(each, 'running'));
  const hosts = nodes.filter(
    (node) => areMembersUp && is(node, 'stopped', 'unreachable', 'unresolved') && getDirectory(node) === undefined,
  );
  return [
    ...heal(
      nodes.filter((node) => is(node, 'starting')),
      situation,
    ),
    ...withDirectory(nodes, 'pending').flatMap((node) => safe([node], { action: 'finish', cause: 'rejoin' })),
    ...offer(withDirectory(nodes, 'new'), 'new'),
    ...offer(withDirectory(nodes, 'usable', 'full', 'unreadable'), 'usable'),
    ...withDirectory(nodes, 'empty', 'damaged', 'misplaced', 'other-cluster').flatMap((node) =>
      offer([node], 'damaged'),
    ),
    ...hosts.flatMap((node) =>
      offer([{ ...node, id: node.id ?? formerMembers.find(({ url }) => url === node.url)?.id ?? null }]),
    ),
  ];
}

/** Returns what a person can check to bring nodes back with their data. */
function checkNodes(nodes: readonly NodeFacts[]): readonly PlannedStep[] {
  const select = (type: Condition['type']) => nodes.filter((node) => is(node, type));
  return [
    ...nodes.flatMap((node) => {
      const directory = getDirectory(node);
      const canHelp = directory !== undefined && ['empty', 'misplaced', 'unreadable', 'full'].includes(directory.type);
      return canHelp ? check([node], { check: 'directory', directory }) : [];
    }),
    ...check(select('silent'), { check: 'process' }),
    ...check(select('unreachable'), { check: 'network' }),
    ...check(select('unresolved'), { check: 'address' }),
  ];
}

/** A node can neither vote nor join across a partition. Until it runs, no rule sees that it is cut off. */
function heal(nodes: readonly NodeRef[], { cutUrls }: Situation): readonly PlannedStep[] {
  return safe(
    nodes.filter(({ url }) => cutUrls.includes(url)),
    { action: 'heal' },
  );
}

function checkOutput(nodes: readonly NodeRef[]): readonly PlannedStep[] {
  return create(nodes, { action: 'check', check: 'output', risk: 'none', isFallback: true });
}

/** Returns the steps that follow `raft recover plan`, which has read the logs. */
export function planRecoverySteps(examination: Examination): readonly PlannedStep[] {
  const { isLocal, best, canRegainQuorum, voting, repairable, damaged, lost, missing, running } = examination;
  const findMissing = check(missing, { check: 'missing-data' });
  const isFallback = missing.length > 0;
  if (best === undefined) {
    const previews = damaged.flatMap((node) => check([node], { check: 'repair', directory: node.directory }));
    return [...findMissing, ...previews, { action: 'restore', nodes: [], risk: 'decision', isFallback: true }];
  }
  const stop: readonly PlannedStep[] = isLocal ? [{ action: 'stop', nodes: running, risk: 'safe' }] : [];
  const repairs = repairable.flatMap((node) =>
    safe([node], { action: 'repair', directory: node.directory, donor: best }),
  );
  if (canRegainQuorum) {
    const stopped = voting.filter(({ id }) => repairs.length > 0 || running.every((node) => node.id !== id));
    const steps = [
      // A directory that was not examined may be where the cluster was recovered.
      ...(isLocal ? [] : check(missing.length > 0 ? [...stopped, ...repairable] : [], { check: 'before-start' })),
      ...(repairs.length > 0 ? [...stop, ...repairs] : []),
      ...safe([...stopped, ...repairable], { action: 'start' }),
      ...lost.flatMap((node) => rejoin(node, undefined, undefined)),
    ];
    return steps.length > 0 ? steps : check(voting, { check: 'status' });
  }
  if (repairs.length > 0) return [...stop, ...repairs, ...create(repairable, { action: 'examine', risk: 'none' })];
  const recovery = [...stop, ...create([best], { action: 'recover', risk: 'decision' })];
  return [...findMissing, ...recovery.map((step) => ({ ...step, isFallback }))];
}

function is({ condition }: NodeFacts, ...types: readonly Condition['type'][]): boolean {
  return types.includes(condition.type);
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

/** Returns one step, or none if there are no nodes to take it for. */
function create(
  nodes: readonly NodeRef[],
  step: Action & Pick<PlannedStep, 'risk' | 'isFallback' | 'isRemote'>,
): readonly PlannedStep[] {
  return nodes.length === 0 ? [] : [{ ...step, nodes }];
}

function check(nodes: readonly NodeRef[], what: Check): readonly PlannedStep[] {
  return create(nodes, { action: 'check', ...what, risk: 'none' });
}

function safe(nodes: readonly NodeRef[], action: Action): readonly PlannedStep[] {
  return create(nodes, { ...action, risk: 'safe' });
}

function rejoin(node: NodeRef, target: NodeRef | undefined, stake: Stake | undefined): readonly PlannedStep[] {
  return create([node], { action: 'rejoin', target, stake, risk: stake === undefined ? 'safe' : 'decision' });
}
