// Plans and renders `raft recover`, after a loss of quorum. `plan.survivors` are the remaining data directories, best
// first. Among them, `voting` would vote if started, `repairable` would restore a majority if repaired from the best
// log, and `strayed` lost data and may have diverged since.

import { existsSync, realpathSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { createUsageError, toRaftError } from '../../lib/errors.ts';
import { detectPod } from '../../lib/sys/container.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { keepCopy } from '../../node/membership/kept-copies.ts';
import { readStartupSettings } from '../../node/startup-settings.ts';
import { type Examination, isWorking, planRecoverySteps } from '../../operate/advice/recovery-planner.ts';
import type { Step } from '../../operate/advice/steps.ts';
import { wordStep } from '../../operate/advice/wording.ts';
import { readCluster } from '../../operate/local/cluster-file.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { DEFAULT_CLUSTER_DIR } from '../../operate/local/names.ts';
import { requireFinished } from '../../operate/local/unfinished.ts';
import { describeDataLoss, listGivenUp } from '../../operate/recovery/data-loss.ts';
import { listUnexaminedNodes, type UnexaminedNode } from '../../operate/recovery/examination.ts';
import { findObjection, type Objection } from '../../operate/recovery/objection.ts';
import { findDisplacedData, listKnownMembers, type Survivor } from '../../operate/recovery/read-survivor.ts';
import type { NamedDirectory } from '../../operate/recovery/read-survivors.ts';
import { finishClusterRecovery } from '../../operate/recovery/recover-cluster.ts';
import { finishRecovery, type Recovery } from '../../operate/recovery/recover-node.ts';
import { addUnnamed, planRecovery, type RecoveryPlan } from '../../operate/recovery/recovery-plan.ts';
import { nodeId } from '../../raft/model/brands.ts';
import { LOG_DIRECTORY, listOldDataDirectories, NODE_FILE } from '../../raft/storage/layout.ts';
import { renderSteps } from '../cluster/advice-lines.ts';
import { getMachineFlagValue, loadOptionalMachine } from '../flags/machine-flag.ts';
import { parseDirectory } from '../flags/parse-values.ts';
import { type Adviser, advice } from '../io/advice.ts';
import type { Output } from '../io/output.ts';
import { paragraph, warning } from '../io/paragraph.ts';
import { alignRight, table } from '../io/table.ts';
import { renderDiffSummary } from '../log/diff-lines.ts';
import { findNodeDirectory } from '../log/find-log.ts';

export interface LoadedRecoveryPlan {
  readonly plan: RecoveryPlan;
  /** The local cluster that the best survivor belongs to, if any. */
  readonly cluster: Cluster | undefined;
  /** The value of `--machine`, for the suggested commands. */
  readonly machine: string | undefined;
  /** The subdirectory with the best survivor's real data, if it started empty in the middle of a replacement. */
  readonly displaced?: string | undefined;
  /** Set if the recovery needs `--force`. */
  readonly objection?: Objection | undefined;
}

/** Returns a warning if the survivor may run the store, but a recovery cannot be sure enough to raise its index. */
export async function describeTokenRisk({ name, directory, machine = 'kv' }: Survivor): Promise<string | undefined> {
  const settings = await readStartupSettings(directory).catch(() => undefined);
  if (machine !== 'kv' || settings?.hasStoreRules !== undefined) return undefined;
  return `A recovery of ${name} may reuse fencing tokens, because it has not recorded which state machine it runs. To prevent that, first start it in the usual way with this release, and stop it. That needs no quorum.`;
}

/** Plans a recovery from the named nodes or data directories, or else from all local nodes that have had data. */
export async function loadRecoveryPlan(
  namesOrPaths: readonly string[],
  clusterDir: string | undefined,
  machine?: string,
): Promise<LoadedRecoveryPlan> {
  const createError = (message: string) => createUsageError(message, [suggest('recover plan', ['DIR'])]);
  const cluster = await readCluster(clusterDir ?? DEFAULT_CLUSTER_DIR).catch((error: unknown) => {
    if (namesOrPaths.length > 0) return undefined;
    throw createError(`${toRaftError(error).message} Name the data directories of the surviving nodes.`);
  });
  if (namesOrPaths.length === 0 && cluster === undefined)
    throw createError('Name the data directories of the surviving nodes, or a local cluster with --dir DIR.');
  const identify = (each: NamedDirectory) => ({
    ...each,
    expected: cluster && findExpectedIdentity(each.directory, cluster),
  });
  const local = (cluster?.nodes ?? [])
    .filter(
      ({ established, dataDir }) =>
        established || [NODE_FILE, LOG_DIRECTORY].some((name) => existsSync(join(dataDir, name))),
    )
    .map(({ name, dataDir }) => identify({ name, directory: dataDir }));
  const named = namesOrPaths.length > 0 ? (await resolveDirectories(namesOrPaths, cluster)).map(identify) : local;
  const unnamed = local.filter((each) => named.every(({ expected }) => expected?.id !== each.expected?.id));
  const hasLocalNode = namesOrPaths.length === 0 || named.some(({ expected }) => expected !== undefined);
  if (cluster && hasLocalNode) await requireFinished(cluster);
  const hasUnnamed = hasLocalNode && unnamed.length > 0;
  const plan = await planRecovery(named, (await loadOptionalMachine(machine))?.name, { hasUnnamed });
  const isLocal = cluster !== undefined && (namesOrPaths.length === 0 || isLocalNode(plan.survivors[0], cluster));
  const whole = isLocal ? await addUnnamed(plan, unnamed) : plan;
  const displaced = await findDisplacedData(plan.survivors[0].directory);
  const objection = findObjection(whole, isLocal, displaced);
  return { plan: whole, cluster: isLocal ? cluster : undefined, machine, displaced, objection };
}

/** Finishes an interrupted recovery that these arguments refer to. Undefined if there is none. */
export async function resumeRecovery(
  namesOrPaths: readonly string[],
  clusterDir: string | undefined,
): Promise<Recovery | undefined> {
  const cluster = await readCluster(clusterDir ?? DEFAULT_CLUSTER_DIR).catch(() => undefined);
  const named = await resolveDirectories(namesOrPaths, cluster);
  const isNamed = (dataDir: string) =>
    named.length === 0 || named.some(({ directory }) => isSameDirectory(directory, dataDir));
  const local = cluster && (await finishClusterRecovery(cluster, isNamed));
  if (local !== undefined) return local;
  for (const name of namesOrPaths.map(parseDirectory)) {
    const recovery = await finishRecovery(name, name);
    if (recovery !== undefined) return recovery;
  }
  return undefined;
}

function resolveDirectories(namesOrPaths: readonly string[], cluster: Cluster | undefined) {
  const findDirectory = async (name: string) => (cluster && (await findNodeDirectory(cluster, name))) ?? name;
  return Promise.all(
    namesOrPaths.map(parseDirectory).map(async (name) => ({ name, directory: await findDirectory(name) })),
  );
}

function findExpectedIdentity(
  directory: string,
  { nodes, clusterId, initialPeers }: Cluster,
): NamedDirectory['expected'] {
  const node = nodes.find(({ dataDir }) => dataDir === directory || isSameDirectory(directory, dataDir));
  return (
    node && { id: nodeId(node.id), clusterId, peers: initialPeers.map(({ id, url }) => ({ id: nodeId(id), url })) }
  );
}

/** A copy of a node's directory has the same cluster id, but recovering it must not reset the local cluster. */
function isLocalNode({ identity, directory }: Survivor, cluster: Cluster): boolean {
  const { clusterId, unfinished } = cluster;
  const ownIds = [clusterId, ...(unfinished?.type === 'recovery' ? [unfinished.clusterId] : [])];
  return ownIds.includes(identity.clusterId) && isNodeDirectory(directory, cluster);
}

function isNodeDirectory(directory: string, { nodes }: Cluster): boolean {
  return nodes.some(({ dataDir }) => isSameDirectory(directory, dataDir));
}

function isSameDirectory(first: string, second: string): boolean {
  return existsSync(first) && existsSync(second) && realpathSync(first) === realpathSync(second);
}

/** Returns the output of `raft recover plan --json`. Every uint64 is a decimal string. */
export function toRecoveryPlanJson(
  { plan, cluster }: LoadedRecoveryPlan,
  examination: Examination,
  steps: readonly Step[],
): object {
  const { survivors, unnamed, safeThrough, isMajority, repairable, strayed, differences } = plan;
  return {
    startFrom: survivors[0].name,
    safeThrough: String(safeThrough),
    isMajority,
    acceptsWrites: examination.acceptsWrites,
    repairable: repairable.map(({ name }) => name),
    strayed: strayed.map(({ name }) => name),
    survivors: survivors.filter((each) => !unnamed.includes(each)).map(toSurvivorJson),
    unnamed: unnamed.map(toSurvivorJson),
    dataLoss: describeDataLoss(plan) ?? null,
    notExamined: listUnexaminedNodes(plan, cluster).map(({ url: _, ...node }) => node),
    differences,
    steps,
  };
}

function toSurvivorJson({
  name,
  directory,
  identity,
  lastIndex,
  lastTerm,
  committedThrough,
  damage,
}: Survivor): object {
  return {
    name,
    directory,
    clusterId: identity.clusterId,
    lastIndex: String(lastIndex),
    lastTerm: String(lastTerm),
    committedThrough: String(committedThrough),
    damage: damage ?? null,
  };
}

/** Whether this command runs in Kubernetes, on the data of a cluster of pods. */
export function isPodData(survivor: Survivor): boolean {
  return listKnownMembers(survivor).some(({ url }) => detectPod(url) !== undefined);
}

/** Returns what to do, from the planner. `operands` are the directories as the user named them. */
export function listRecoverySteps(
  { plan, cluster, machine, objection }: LoadedRecoveryPlan,
  examination: Examination,
  operands: readonly string[],
): readonly Step[] {
  const { isLocal, isDataAtRisk = false } = examination;
  const isInPod = cluster === undefined && isPodData(plan.survivors[0]);
  const force = objection?.isNamedLoss === false;
  return planRecoverySteps(examination).map((step, i, all) => {
    const isForAllNodes = step.action === 'examine' && step.nodes.length === 0;
    const recovery = { operands: isForAllNodes ? [] : operands, machine, force };
    const worded = wordStep(step, { isLocal, isInPod, isDataAtRisk, recovery });
    const isForRecovery = (step.action === 'stop' && step.isFallback ? all[i + 1] : step)?.action === 'recover';
    if (objection === undefined || !isForRecovery) return worded;
    const condition = `Only if you give up the old cluster, and any write that ${plan.survivors[0].name} lacks${force && !isInPod ? '' : ' (the recovery then needs --force)'}:`;
    return { ...worded, suggestions: [`${objection.reason} ${condition}`, ...worded.suggestions] };
  });
}

/** A recovery and the stop before it are one choice, so their condition is printed once. */
function dropRepeatedCondition(step: Step, previous: Step | undefined): Step {
  const [condition, ...suggestions] = step.suggestions;
  return step.action === 'recover' && condition === previous?.suggestions[0] ? { ...step, suggestions } : step;
}

export function renderRecoveryPlan(
  loadedPlan: LoadedRecoveryPlan,
  examination: Examination,
  steps: readonly Step[],
  render: Adviser = advice,
): Output {
  const { plan, cluster } = loadedPlan;
  const { survivors, voting, differences } = plan;
  const unexamined = listUnexaminedNodes(plan, cluster);
  // The choice that loses nothing comes before all talk of a recovery.
  const first = steps.filter(({ check }) => check === 'missing-data' || check === 'before-start');
  const rest = steps
    .filter((step) => !first.includes(step))
    .map((step, i, all) => dropRepeatedCondition(step, all[i - 1]));
  // If all steps are alternatives to that choice, the verdict has said so.
  const next = rest.every(({ isFallback }) => isFallback) ? rest.map((step) => ({ ...step, isFallback: false })) : rest;
  const mayBeCopy =
    cluster === undefined &&
    !isPodData(survivors[0]) &&
    steps.some(({ action }) => action === 'recover' || action === 'repair');
  const conditions = mayBeCopy
    ? [paragraph('  Stop all nodes first. If a directory is a copy, change the original instead, on its host.')]
    : [];
  const logs = table(
    [{ title: 'node' }, ...alignRight('last entry', 'term', 'committed'), { title: 'log', wraps: true }],
    survivors.map((survivor) => [
      survivor.name,
      String(survivor.lastIndex),
      String(survivor.lastTerm),
      String(survivor.committedThrough),
      survivor.damage ??
        `${survivor.hasSuspectTail ? 'usable up to a suspect tail' : 'ok'}${voting.includes(survivor) ? '' : `, but the node has lost ${survivor.lacksIdentity ? 'its node.json' : 'data'} and cannot vote`}`,
    ]),
  );
  const paragraphs = [
    [logs, ...unexamined.map(({ name, reason }) => paragraph(`${name} was not examined: ${reason}.`))],
    first.flatMap(({ suggestions }) => suggestions).map((line) => paragraph(line)),
    describeVerdict(loadedPlan, examination).map((line) => render(line)),
    differences.logs.length > 1 ? [renderDiffSummary(differences)] : [],
    next.length > 0 ? ['Next:', ...conditions, renderSteps(next, render)] : [],
  ];
  return paragraphs
    .filter((lines) => lines.length > 0)
    .map((lines, position) => (position === 0 ? lines : ['', lines]));
}

function describeVerdict({ plan, cluster, machine }: LoadedRecoveryPlan, examination: Examination): readonly string[] {
  const { survivors, repairable, improvable } = plan;
  const { acceptsWrites, isDataAtRisk, canRegainQuorum } = examination;
  if (isWorking(examination)) return ['The cluster accepts writes, so no recovery is needed.'];
  const risk = 'data is at risk: a node may have writes that the others lack.';
  if (plan.isMajority && canRegainQuorum)
    return [
      isDataAtRisk
        ? `These nodes are a majority of the voters, but ${risk}`
        : 'These nodes are a majority of the voters, so no recovery is needed. Start any that are down. No data will be lost.',
    ];
  if (repairable.length > 0)
    return [
      `${formatSurvivorNames(repairable)} can be repaired with the log of ${survivors[0].name}. Then a majority can vote again, ${isDataAtRisk ? `but ${risk}` : 'and nothing is lost.'}`,
    ];
  if (improvable.length > 0)
    return [
      `The log of ${formatSurvivorNames(improvable)} is damaged, but has entries that ${survivors[0].name} lacks. Repair it first, and plan again.`,
    ];
  const unexamined = listUnexaminedNodes(plan, cluster);
  return [
    ...(plan.isMajorityWithUnnamed && !plan.isRolledBack && !isDataAtRisk
      ? [`With the other nodes, a majority can vote, so no recovery is needed. Start them: ${suggest('cluster start')}`]
      : []),
    ...(acceptsWrites ? [`The cluster accepts writes, but ${risk}`] : []),
    ...(plan.isRolledBack && !acceptsWrites ? ['A majority lacks committed entries, so a start may lose them.'] : []),
    ...explainBestSurvivor(plan, unexamined),
    ...describePreservedWrites(plan, unexamined, machine),
  ];
}

/** After a recovery, protects the writes that it gave up from pruning, and says where they are. */
export async function keepGivenUp({ plan, cluster }: LoadedRecoveryPlan): Promise<Output> {
  const lines: Output[] = [];
  for (const { name, directory } of listGivenUp(plan)) {
    const wasReset = cluster !== undefined && isNodeDirectory(directory, cluster);
    const [newest = ''] = wasReset ? listOldDataDirectories(await readdir(directory)) : [];
    const kept = join(directory, newest);
    if (newest !== '') await keepCopy(kept, (message) => lines.push(warning(message)));
    lines.push(
      warning(
        `${name} may have committed writes that the new cluster lacks. Its data ${wasReset ? 'was set aside' : 'remains'} in ${kept}.`,
      ),
      `  To see its entries: ${suggest('log dump', [kept])}`,
    );
  }
  return lines;
}

/** Returns the commands that extract the data that is still readable in a damaged directory. */
export function suggestSalvageCommands(
  { directory, location, snapshotPath, readableThrough, machine: recordedMachine }: Survivor,
  machine?: string,
): readonly string[] {
  if (readableThrough === 0n) return [];
  const machineArgument = getMachineFlagValue(machine, recordedMachine);
  // No `location` means that the directory has no log to replay.
  return location === undefined && snapshotPath !== undefined
    ? [suggest('snapshot inspect', [snapshotPath], 'can be restored like a backup')]
    : [
        suggest(
          'log state',
          [directory, { at: readableThrough, machine: machineArgument, json: true }],
          `the ${machineArgument === undefined ? 'keys and values' : 'state'} before the damage`,
        ),
      ];
}

function formatSurvivorNames(survivors: readonly Survivor[]): string {
  return survivors.map(({ name }) => name).join(', ');
}

function explainBestSurvivor(plan: RecoveryPlan, unexamined: readonly UnexaminedNode[]): readonly string[] {
  const [best, ...others] = plan.survivors;
  const loss = describeDataLoss(plan);
  if (best.damage !== undefined) return [];
  const longerDamagedLogs = others.filter(
    ({ damage, lastIndex }) => damage !== undefined && lastIndex > best.lastIndex,
  );
  const choice =
    unexamined.length === 0
      ? `Start from ${best.name}: no other intact log has newer entries.`
      : `Otherwise, start from ${best.name}: of the logs that were examined, no intact one has newer entries.`;
  return [
    ...others
      .filter((each) => plan.strayed.includes(each))
      .map(({ name }) => `${name} is excluded: it lost the cluster's data, and may have accepted other writes since.`),
    ...(loss !== undefined && plan.unnamed.length > 0 ? [] : [choice]),
    ...(loss === undefined ? [] : [loss, `A recovery from ${best.name} therefore needs --force.`]),
    ...longerDamagedLogs.map(
      ({ name, lastIndex, directory }) =>
        `The log of ${name} has entries up to ${lastIndex}, but is damaged. See what a repair would keep: ${suggest('log repair', [directory, { from: best.directory }])}`,
    ),
  ];
}

/** Describes which writes a recovery keeps. The best log certainly has all committed entries up to `safeThrough`. */
function describePreservedWrites(
  plan: RecoveryPlan,
  unexamined: readonly UnexaminedNode[],
  machine: string | undefined,
): readonly string[] {
  const { survivors, safeThrough, strayed } = plan;
  const [best] = survivors;
  const { name, lastIndex, damage } = best;
  if (damage !== undefined)
    return [
      plan.unnamed.length > 0
        ? `The log of ${name} is damaged, and cannot start a new cluster.`
        : `${name} has the best log, but it is damaged and cannot start a new cluster. Unless a repair helps, use a backup.`,
      ...suggestSalvageCommands(best, machine).map((command) => `  ${command}`),
    ];
  const areAllIntact =
    unexamined.length + strayed.length === 0 && survivors.every((each) => plan.voting.includes(each));
  return [
    plan.differences.conflicts > 0
      ? `The logs contradict each other. Only the writes in ${name}'s log are preserved.`
      : safeThrough === 0n
        ? 'The logs do not show which acknowledged writes are preserved.'
        : `All acknowledged writes up to entry ${safeThrough} are preserved.`,
    ...(plan.differences.conflicts > 0 && strayed.length > 0 && !strayed.includes(best)
      ? [
          `To keep the writes of ${formatSurvivorNames(strayed)} instead (if you recreated the cluster on purpose):`,
          `  ${suggest(
            'recover plan',
            strayed.map((each) => each.name),
          )}`,
        ]
      : []),
    ...(lastIndex > safeThrough
      ? [
          lastIndex === safeThrough + 1n
            ? `Entry ${lastIndex} in ${name}'s log is kept, acknowledged or not.`
            : `Entries ${safeThrough + 1n} to ${lastIndex} in ${name}'s log are kept, acknowledged or not.`,
        ]
      : []),
    areAllIntact && plan.unnamed.length > 0 && describeDataLoss(plan) === undefined
      ? `No other log has an acknowledged write that ${name} lacks.`
      : `Writes after entry ${lastIndex} are lost${plan.unnamed.length > 0 ? '' : ', unless another log has them'}.`,
  ];
}
