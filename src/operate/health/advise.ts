// Connects the planner with a diagnosis: gathers the facts from one poll, and files each step under its problem.

import { SUPERSEDED_REASON } from '../../client/protocol/schema.ts';
import { findPodName } from '../../lib/text/pods.ts';
import { planSteps } from '../advice/planner.ts';
import type { Pods } from '../advice/pod-wording.ts';
import type { Condition, Situation } from '../advice/situation.ts';
import type { PlannedStep } from '../advice/steps.ts';
import { type Finding, PLANNED_STEPS } from './finding.ts';
import {
  findForeignReport,
  hasKnownLeader,
  isRemovedInLogs,
  type Observation,
  type ObservedNode,
} from './observation.ts';
import type { ProblemCode } from './overview.ts';
import { findLargestVoterGroup, hasLostData, isMajority } from './voter-groups.ts';

/** Returns the findings with the planned steps among their suggestions, and the steps that belong to no finding. */
export function advise(
  observation: Observation,
  findings: readonly Finding[],
  isLocal: boolean,
): { readonly findings: readonly Finding[]; readonly otherSteps: readonly PlannedStep[] } {
  const plan = planSteps(buildSituation(observation, findings, isLocal));
  const open = findings.filter(({ suggestions }) => suggestions.includes(PLANNED_STEPS));
  const findByCode = (...codes: readonly ProblemCode[]) => open.find(({ code }) => codes.includes(code));
  const findByNode = (step: PlannedStep) =>
    open.find(({ nodes }) => nodes.some(({ name }) => step.nodes.some((node) => node.name === name)));
  // A step without a finding is dropped: the rules know which states pass by themselves, or have another cause.
  const filed = [
    ...plan.unity.map((step) => ({ step, finding: findByCode('other-cluster') })),
    ...plan.quorum.map((step) => ({ step, finding: findByCode('no-quorum', 'no-leader') ?? findByNode(step) })),
    ...plan.members.map((step) => ({ step, finding: findByNode(step) })),
  ];
  const fillIn = (finding: Finding): Finding => {
    const steps = filed.filter((each) => each.finding === finding).map(({ step }) => step);
    return { ...finding, suggestions: finding.suggestions.flatMap((each) => (each === PLANNED_STEPS ? steps : each)) };
  };
  return { findings: findings.map(fillIn), otherSteps: plan.outsiders };
}

/** Undefined if no node has the address of a pod. */
export function findPods({ nodes, leader, membershipSource }: Observation, isDataAtRisk: boolean): Pods | undefined {
  const pods = nodes.flatMap(({ id, url, report }) => {
    const name = findPodName(url) ?? findPodName(membershipSource?.members.find((each) => each.id === id)?.url);
    return name === undefined ? [] : { url, name, report };
  });
  const runner = pods.find(({ report }) => report !== null) ?? pods[0];
  if (runner === undefined) return undefined;
  return {
    names: new Map(pods.map(({ url, name }) => [url, name])),
    runner: runner.name,
    mayDeleteClaim: leader !== null && !isDataAtRisk,
  };
}

function buildSituation(observation: Observation, findings: readonly Finding[], isLocal: boolean): Situation {
  const { leader, unresponsiveLeader, membershipSource, unfinished, predecessor } = observation;
  // Without a list of members, the planner counts every node as a voter.
  const nodes = observation.nodes.filter((node) => !isRemovedInLogs(node, observation));
  const listNodesWith = (...codes: readonly ProblemCode[]) =>
    findings.flatMap((finding) => (codes.includes(finding.code) ? finding.nodes : []));
  const members = membershipSource?.members;
  const isElectionBlocked = listNodesWith('no-leader').length > 0;
  const canElect = members !== undefined && isMajority(findLargestVoterGroup(observation), members);
  const leaderNode =
    nodes.find(({ report }) => report !== null && report === leader) ?? unresponsiveLeader ?? undefined;
  const misdirected = listNodesWith('wrong-address');
  return {
    isLocal,
    nodes: nodes.map((node) => {
      const { id, name, url } = node;
      return {
        id,
        name,
        url,
        condition: misdirected.includes(node) ? { type: 'outdated' } : classify(node, observation),
      };
    }),
    members,
    // A command on another host needs the address that the members use, not that of a tunnel.
    leader: leaderNode && {
      ...leaderNode,
      url: members?.find(({ id }) => id === leaderNode.id)?.url ?? leaderNode.url,
    },
    hasQuorum: hasKnownLeader(observation) || (canElect && !isElectionBlocked),
    isElectionBlocked,
    mayBeNew:
      nodes.some(({ probeFailure }) => probeFailure?.isEmpty) &&
      nodes.every(({ report }) => report === null || report.status.lastIndex === 0),
    isChangingMembers: membershipSource !== null && membershipSource.configuration.phase !== 'stable',
    cutUrls: observation.userCuts.flatMap(({ from, to }) => [from, to]),
    unfinished,
    formerMembers: predecessor?.members ?? [],
    removedIds: observation.removals.map(({ id }) => id),
  };
}

function classify(node: ObservedNode, { membershipSource, predecessor }: Observation): Condition {
  const { report, probeFailure } = node;
  if (report !== null || probeFailure === undefined) {
    if (!hasLostData(node)) return { type: 'running' };
    // A node that knows no members has lost its data only if somebody else counts it as one.
    return { type: membershipSource === null ? 'starting' : 'outdated' };
  }
  switch (probeFailure.type) {
    case 'stopped':
    case 'refused':
      return { type: 'stopped', directory: probeFailure.directory };
    case 'starting':
      if (probeFailure.reason.includes(SUPERSEDED_REASON)) return { type: 'superseded' };
      return { type: probeFailure.isRebuilding === true ? 'rebuilding' : 'starting' };
    case 'forbidden':
      return { type: 'refusing' };
    case 'stranger':
    case 'foreign': {
      const status = findForeignReport(node)?.status;
      if (status === undefined) return { type: 'displaced' };
      const isPredecessor = status.clusterId === predecessor?.clusterId;
      const isSuccessor = probeFailure.foreignReport?.recoveredFrom?.clusterId === (membershipSource?.clusterId ?? '');
      const relation = isPredecessor ? 'predecessor' : isSuccessor ? 'successor' : 'unknown';
      // The leader of the last term that was kept had every entry committed before it (§5.4.3).
      const isCovered =
        isPredecessor && status.term <= predecessor.lastTerm && status.lastIndex <= predecessor.lastIndex;
      return {
        type: 'foreign',
        responder: { id: status.id, relation, hasLeader: status.leaderId !== null, isCovered },
      };
    }
    default:
      return { type: probeFailure.type };
  }
}
