// Health rules for lost or diverged data: nodes that run on an older copy of their data ("outdated"), logs deleted
// under a running node, and state machines that differ.

import { suggest } from '../../../lib/text/suggestion.ts';
import { type Finding, formatNodeNames, listNodeNames, PLANNED_STEPS, type Suggestion } from '../finding.ts';
import { isRunning, listMemberNodes, type Observation, type ObservedNode } from '../observation.ts';
import { canVote, hasLostData, isMajority } from '../voter-groups.ts';

/** The advice if the nodes with an intact log are not a majority. */
const SAVE_AND_RESTORE_SUGGESTIONS: readonly Suggestion[] = [
  `Before you stop any of them: ${suggest('snapshot save', ['backup.snapshot'])}`,
  `If the files do not come back, start a new cluster from the backup: ${suggest('snapshot restore', [{ help: true }])}`,
];

const KEEP_ONE_SIDE_SUGGESTIONS: readonly Suggestion[] = [
  `To keep the majority's data, stop the nodes that differ, and rejoin each: ${suggest('node rejoin', [{ 'data-dir': 'DIR' }])}`,
  `Otherwise, or without a quorum, stop all nodes, and run on the one whose data you keep: ${suggest('recover apply', ['DIR'])}`,
  'Then repeat the writes that only the other side had.',
];

const FIND_CAUSE_SUGGESTION =
  'Look for a command that is not deterministic, a query that changes the state, or code that has changed without a new version. Another version of Node can also be the cause, if the machine uses ** or Math functions such as pow.';

/** A log conflict prevents repairs. A rejoin runs the commands again, so only a snapshot file is sure to keep a state. */
const SAVE_STATE_SUGGESTION = `Before any restart, make the node whose answers clients got the leader, and save its state: ${suggest('snapshot save', ['diverged.snapshot'])}`;

/** The advice if replicas have diverged. It picks no side: a single node may hold the only copy of a write. */
export function suggestDivergenceRemedy(keepOneSide = KEEP_ONE_SIDE_SUGGESTIONS): readonly Suggestion[] {
  return [
    'Either side may be right, even a single node. One cause is a node that was restored from a copy.',
    `First copy every node's data directory, and compare the copies: ${suggest('log diff', ['DIR', 'DIR', { entries: true }])}`,
    ...keepOneSide,
  ];
}

/** Reports that too many voters are outdated to ever elect a leader, as after a rollback of all nodes. */
export function findOutdatedMajority({ leader, nodes, membershipSource }: Observation): readonly Finding[] {
  const outdated = nodes.filter(({ report }) => report?.status.isOutdated === true);
  if (leader !== null || membershipSource === null || outdated.length === 0) return [];
  const otherNodes = nodes.filter((node) => !outdated.includes(node));
  if (isMajority(otherNodes, membershipSource.members)) return [];
  // A witness is the peer that detected the data loss. It is unknown if the file that names it is damaged.
  const witnesses = formatWitnessNames(outdated, nodes) || 'another node';
  if (membershipSource.members.length === 1) return [reportStoppedSoleVoter(outdated, witnesses)];
  const have = outdated.length === 1 ? 'has' : 'have';
  const message = `Writes are not possible: ${formatNodeNames(outdated)} ${have} lost data and cannot vote. The loss was detected by ${witnesses}.`;
  const suggestions: readonly Suggestion[] = [
    `Stop all nodes first. Include the data of ${witnesses} in the plan, unless the cluster was bootstrapped again on purpose.`,
    PLANNED_STEPS,
  ];
  return [{ code: 'no-quorum', nodes: outdated, message, suggestions }];
}

/** A sole voter does not know the members that joined it on another data directory, or which directory came first. */
function reportStoppedSoleVoter(nodes: readonly ObservedNode[], witnesses: string): Finding {
  const name = formatNodeNames(nodes);
  const message = `Writes are not possible: ${witnesses} has seen ${name} with other data. Either may be the original.`;
  const suggestions = [
    `The output of ${name} has the evidence and the full commands. First compare what the data directories hold: ${suggest('log state', ['DIR'])}`,
    `To keep the data of ${name}, stop all nodes, and run there: ${suggest('recover apply', ['DIR'])}`,
    `To keep the data of ${witnesses}, put back the other data directory of ${name}, or rejoin that cluster: ${suggest('node rejoin', [{ help: true }])}`,
    `If that cluster has no quorum, plan with the directories of its nodes: ${suggest('recover plan', ['DIR', 'DIR'])}`,
  ];
  return { code: 'no-quorum', nodes, message, suggestions };
}

/** Reports members with an older copy of their data, or with none. `diagnosed`: nodes that earlier rules reported. */
export function findOutdatedNodes(observation: Observation, diagnosed: ReadonlySet<ObservedNode>): readonly Finding[] {
  const outdated = listMemberNodes(observation).filter((node) => hasLostData(node) && !diagnosed.has(node));
  return outdated.map((node) => {
    const witnesses = formatWitnessNames([node], observation.nodes);
    const evidence = witnesses === '' ? '' : ` The loss was detected by ${witnesses}.`;
    const message = `${node.name} does not vote: it has lost data, or was restored from an older copy.${evidence}`;
    return { code: 'node-outdated', nodes: [node], message, suggestions: [PLANNED_STEPS] };
  });
}

function hasLogConflict({ report }: ObservedNode): boolean {
  return report?.stats.logConflict !== undefined;
}

/** Names the peers that detected the data loss. A peer that is not in `nodes`, having joined later, is shown by id. */
function formatWitnessNames(outdated: readonly ObservedNode[], nodes: readonly ObservedNode[]): string {
  const ids = new Set(outdated.flatMap(({ report }) => report?.status.outdatedBy ?? []));
  return [...ids].map((id) => nodes.find((node) => node.id === id)?.name ?? `node ${id} (not a member)`).join(', ');
}

/** Whether files that a node needs to restart were deleted or replaced while the node was running. */
function hasLostLog({ report }: ObservedNode): boolean {
  return report?.stats.disk.isLogLost === true;
}

/** Treats a node as stopped if its log is lost, because the entries that it acknowledges are not durable. */
export function markLostLogsAsDown(observation: Observation): Observation {
  const nodes = observation.nodes.map(
    (node): ObservedNode => (hasLostLog(node) ? { ...node, report: null, state: 'stopped' } : node),
  );
  return { ...observation, nodes };
}

export function findLostLogs({ nodes, membershipSource }: Observation): readonly Finding[] {
  const nodesWithoutLog = nodes.filter(hasLostLog);
  if (nodesWithoutLog.length === 0) return [];
  const message = [
    `Data files of ${formatNodeNames(nodesWithoutLog)} were deleted or replaced.`,
    'A node cannot store writes until its files are back, and may lose its data if it stops.',
    ...nodesWithoutLog.flatMap(({ name, report }) => {
      const failure = report?.stats.disk.restoreFailure;
      return failure === undefined ? [] : `On ${name}: ${failure}`;
    }),
  ].join(' ');
  const intact = nodes.filter((node) => canVote(node) && !node.awaitsConfiguration && !hasLostLog(node));
  const members = membershipSource?.members ?? [];
  // Without a majority of intact logs, the nodes that are down are needed too.
  const nodesToStart = isMajority(intact, members)
    ? []
    : nodes.filter((node) => !isRunning(node) && !hasDamagedData(node));
  const suggestions: readonly Suggestion[] = isMajority([...intact, ...nodesToStart], members)
    ? [suggestRestartToCopyLog(nodesWithoutLog, nodesToStart)]
    : SAVE_AND_RESTORE_SUGGESTIONS;
  return [{ code: 'log-lost', nodes: nodesWithoutLog, message, suggestions }];
}

function hasDamagedData({ probeFailure }: ObservedNode): boolean {
  return probeFailure?.isRebuilding === true || ['empty', 'damaged'].includes(probeFailure?.directory?.type ?? '');
}

/** After a restart, a node copies the log from the others. That needs a quorum, so `nodesToStart` go first. */
function suggestRestartToCopyLog(
  nodesWithoutLog: readonly ObservedNode[],
  nodesToStart: readonly ObservedNode[],
): Suggestion {
  const nodeArguments = listNodeNames(nodesWithoutLog);
  const [conditionPrefix, conditionSuffix] =
    nodesToStart.length === 0
      ? ['', '']
      : [`Once ${formatNodeNames(nodesToStart)} can vote: `, ` once ${formatNodeNames(nodesToStart)} can vote`];
  return {
    localCommand: `${conditionPrefix}${suggest('cluster stop', nodeArguments)} && ${suggest('cluster start', nodeArguments, 'copies the log from the others')}`,
    fallbackText:
      nodesWithoutLog.length === 1
        ? `Restart ${formatNodeNames(nodesWithoutLog)}${conditionSuffix}: it copies the log from the others.`
        : `Restart ${formatNodeNames(nodesWithoutLog)}${conditionSuffix}, one at a time: each copies the log from the others.`,
  };
}

/** Reports nodes whose state machines differ although they have applied the same commands. */
export function findDivergedStates({ nodes }: Observation): readonly Finding[] {
  const differences = nodes.filter(isRunning).flatMap(({ id, report }) =>
    report.stats.differences
      // A removed node sends no more hashes, so its difference never clears.
      .filter((peer) => report.status.members.some((member) => member.id === peer.id))
      .map((difference) => ({ ...difference, ids: [id, difference.id] })),
  );
  if (differences.length === 0) return [];
  const countDisagreements = ({ id }: ObservedNode): number =>
    new Set(differences.filter(({ ids }) => ids.includes(id)).flatMap(({ ids }) => ids)).size;
  // The node that differs from all others has the most disagreements.
  const maxDisagreements = Math.max(...nodes.map(countDisagreements));
  const outliers = nodes.filter((node) => countDisagreements(node) === maxDisagreements);
  // Each pair of states was equal at index `after` and differed at index `through`. Intersect these ranges.
  const lastSuspectIndex = Math.min(...differences.map(({ through }) => through));
  const firstSuspectIndex = Math.max(...differences.map(({ after }) => (after < lastSuspectIndex ? after : 0))) + 1;
  const [outlier] = outliers;
  const hasSingleOutlier = outlier !== undefined && outliers.length === 1;
  const isResponseOnly = differences.every((difference) => difference.isResponseOnly === true);
  const noun = isResponseOnly ? 'response' : 'state';
  const subject = hasSingleOutlier
    ? `The ${noun} of ${formatNodeNames(outliers)} differs from that of the others`
    : `The ${noun}s of ${formatNodeNames(outliers)} differ`;
  const message = `${subject}: a command between entries ${firstSuspectIndex} and ${lastSuspectIndex} gave different results, or is not the same in all logs.`;
  const dumpSuggestion = suggestDump(outlier?.name ?? 'NODE', firstSuspectIndex, lastSuspectIndex);
  const isDefinedMachine = nodes.some(({ report }) => report?.stats.machineNowMs !== undefined);
  let suggestions: readonly Suggestion[] = isDefinedMachine
    ? [...describeRepairs(nodes), dumpSuggestion, FIND_CAUSE_SUGGESTION]
    : suggestDivergenceRemedy([dumpSuggestion, ...KEEP_ONE_SIDE_SUGGESTIONS]);
  // The report of a log conflict comes first, and already has the general advice.
  if (nodes.some(hasLogConflict))
    suggestions = [
      'Follow the steps for the log conflict.',
      dumpSuggestion,
      ...(isDefinedMachine ? [SAVE_STATE_SUGGESTION] : []),
    ];
  return [{ code: 'states-differ', nodes: outliers, message, suggestions }];
}

function suggestDump(name: string, from: number, to: number): Suggestion {
  return {
    localCommand: suggest('log dump', [name, { from, to }], 'shows these commands'),
    fallbackText: suggest('log dump', ['DIR', { from, to }], 'shows these commands'),
  };
}

function describeRepairs(nodes: readonly ObservedNode[]): readonly string[] {
  const obstacles = nodes.flatMap(({ name, report }) => {
    const obstacle = report?.stats.repairs?.obstacle;
    return obstacle === undefined ? [] : `${name} is not repaired: ${obstacle}`;
  });
  return ["Keep the leader running: each follower that differs from it takes the leader's state.", ...obstacles];
}

/** Reports the nodes that keep their state from before a repair, because the cause of the difference may remain. */
export function findRepairedStates({ nodes }: Observation): readonly Finding[] {
  const repaired = nodes.filter(isRunning).flatMap((node) => {
    const { repairs, differences } = node.report.stats;
    // Until the repair has succeeded, the difference itself is reported.
    if (repairs?.kept === undefined || differences.some(({ id }) => id === node.report.status.leaderId)) return [];
    return { node, ...repairs.kept };
  });
  const [first] = repaired.toSorted((a, b) => a.through - b.through);
  if (first === undefined) return [];
  const { node, file, after, through } = first;
  const affected = repaired.map((each) => each.node);
  const message = `The results of ${formatNodeNames(affected)} differed from the leader's, first between entries ${after + 1} and ${through}. A repair has made the states equal, but the cause may remain.`;
  const suggestions: readonly Suggestion[] = [
    suggestDump(node.name, after + 1, through),
    FIND_CAUSE_SUGGESTION,
    `${node.name} keeps its earlier state in its data directory. To read it there: ${suggest('snapshot inspect', [file])}`,
    "Once you have corrected the cause, delete each node's file before-repair-*.snapshot.",
  ];
  return [{ code: 'state-repaired', nodes: affected, message, suggestions }];
}

export function findUnsavableStates(observation: Observation): readonly Finding[] {
  const nodes = observation.nodes.filter(({ report }) => report?.stats.unsavableState !== undefined);
  const reason = nodes[0]?.report?.stats.unsavableState?.reason;
  if (reason === undefined) return [];
  const message = `The state of ${formatNodeNames(nodes)} cannot be saved: ${reason}`;
  const suggestions = [
    'Run a command that removes or replaces the value. Until then, snapshots fail and the log grows.',
  ];
  return [{ code: 'state-unsavable', nodes, message, suggestions }];
}
