// Waits until newly launched nodes respond, elect a leader or join the cluster, and explains why if they do not.

import { dirname } from 'node:path';
import { fetchServerReports } from '../../client/fetch-statuses.ts';
import { findNewestLeader, findUnanimousLeader } from '../../client/protocol/leadership.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { RaftError, type RaftErrorCode } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { joinWithAnd } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { isRemovedNode } from './cluster-status.ts';
import { EarlyExitError } from './early-exit.ts';
import type { LaunchedNode, ProcessExit } from './launch.ts';
import { NodeNameResolver } from './node-names.ts';
import { ERROR_LINES_MAX, readLastLines } from './output.ts';
import { pollUntil } from './poll-until.ts';

interface WaitOptions {
  readonly timeoutMs: number;
  /** How many processes may exit early without failing the start. `onFailure` is called for each. Default: 0. */
  readonly failuresMax?: number;
  readonly onFailure?: (reason: RaftError) => void;
}

export interface LeaderWaitOptions {
  readonly signal: AbortSignal;
  /** Receives a sentence about what the start is waiting for, if it takes long. */
  readonly onWait: (sentence: string) => void;
  readonly onFailure: (reason: RaftError) => void;
}

/** A start takes about 20 syncs in a row, and each may take more than two election timeouts. */
const START_ELECTION_TIMEOUTS = 50;
const START_TIMEOUT_MS_MIN = 60_000;

const FAILOVER_ELECTION_TIMEOUTS = 6;

/** The time before the first sentence about a wait, and at least between two. */
const WAIT_NOTE_INTERVAL_MS = 3_000;

const POLL_MS = 50;
const OUTPUT_LINES_SHOWN = 5;

export interface ReadyCluster {
  readonly leader: NodeStatus;
  /** Nodes that are running, but do not follow the leader. */
  readonly notFollowing: readonly ClusterNode[];
}

/** Returns how long a command waits for a running cluster to replace its leader. */
export function computeLeaderWaitMs({ electionTimeoutMs = 0 }: Cluster): number {
  return Math.max(CLIENT_TIMEOUT_MS, FAILOVER_ELECTION_TIMEOUTS * electionTimeoutMs);
}

function computeStartTimeoutMs({ electionTimeoutMs = 0 }: Cluster): number {
  return Math.max(START_TIMEOUT_MS_MIN, START_ELECTION_TIMEOUTS * electionTimeoutMs);
}

/**
 * Waits until newly launched members agree on a leader. If all of them have run before (`established`), a minority may
 * fail to start or to follow the leader. `onFailure` is called for each such node.
 */
export async function waitForLeader(
  cluster: Cluster,
  children: readonly LaunchedNode[],
  { signal, onWait, onFailure }: LeaderWaitOptions,
): Promise<ReadyCluster> {
  const failuresMax = children.every(({ node }) => node.established) ? Math.floor((children.length - 1) / 2) : 0;
  const isNew = children.every(({ node }) => !node.established);
  const noteWait = throttleNotes(onWait);
  let statuses: readonly ChildStatus[] = [];
  const timeoutMs = computeStartTimeoutMs(cluster);
  const minorityDeadlineMs = performance.now() + timeoutMs / 2;
  const pollForAgreement = async (running: readonly LaunchedNode[]) => {
    signal.throwIfAborted();
    statuses = omitRemovedNodes(await fetchChildStatuses(running));
    // Fail at once: waiting does not fix a rejected certificate.
    const rejected = statuses.filter(({ certificateError }) => certificateError !== undefined);
    if (rejected.length > failuresMax && rejected[0] !== undefined) throw await createNotFollowingError(rejected[0]);
    const agreement = findLeaderAgreement(statuses);
    // A node that does not follow yet may just be slow, unless it has a certificate error.
    const isWorthWaitingFor = ({ certificateError }: ChildStatus) =>
      certificateError === undefined && performance.now() < minorityDeadlineMs;
    const lacksFeatures = isNew && agreement?.leader.level !== agreement?.leader.levelMax;
    const isAcceptable = agreement !== undefined && agreement.notFollowing.length <= failuresMax && !lacksFeatures;
    if (isAcceptable && !agreement.notFollowing.some(isWorthWaitingFor)) return agreement;
    noteWait(`Waiting for ${describeWait(statuses)}.`);
    return undefined;
  };
  const agreement = await pollStartup(children, pollForAgreement, { timeoutMs, failuresMax, onFailure });
  if (agreement === undefined) throw await createStartTimeoutError(cluster, statuses);
  const { leader, notFollowing } = agreement;
  for (const childStatus of notFollowing) onFailure(await createNotFollowingError(childStatus));
  return { leader, notFollowing: notFollowing.map(({ child }) => child.node) };
}

/** A removed node never follows the leader. It exits by itself, but only after several election timeouts. */
function omitRemovedNodes(statuses: readonly ChildStatus[]): readonly ChildStatus[] {
  const leader = findLeaderAgreement(statuses)?.leader;
  if (leader === undefined || leader.configuration.index > leader.commitIndex) return statuses;
  return statuses.filter(({ child: { node }, status }) => {
    const mayBeJoining = node.joins !== null && (status === undefined || status.members.length === 0);
    return mayBeJoining || !isRemovedNode(node, leader);
  });
}

/** Passes on a sentence if it is new and the last one is old enough, so that a quick start prints none. */
function throttleNotes(note: (sentence: string) => void): (sentence: string) => void {
  let last = { sentence: '', atMs: performance.now() };
  return (sentence) => {
    if (sentence === last.sentence || performance.now() - last.atMs < WAIT_NOTE_INTERVAL_MS) return;
    last = { sentence, atMs: performance.now() };
    note(sentence);
  };
}

/** Returns what is missing, such as `node2 and node3 to start`. */
function describeWait(statuses: readonly ChildStatus[]): string {
  const formatNames = (nodes: readonly ChildStatus[]) => joinWithAnd(nodes.map(({ child }) => child.node.name));
  const starting = statuses.filter(({ status }) => status === undefined);
  if (starting.length > 0) return `${formatNames(starting)} to start`;
  const agreement = findLeaderAgreement(statuses);
  if (agreement?.notFollowing.length === 0) return 'the leader to enable all features';
  if (agreement !== undefined) return `${formatNames(agreement.notFollowing)} to follow the leader`;
  return `the nodes to elect a leader (term ${Math.max(...statuses.map(({ status }) => status?.term ?? 0))})`;
}

/** Diagnoses the nodes while they still run. Once they are stopped, `raft status` could say only that they are down. */
async function createStartTimeoutError(cluster: Cluster, statuses: readonly ChildStatus[]): Promise<RaftError> {
  const { diagnoseStart } = await import('./diagnose-start.ts');
  const timeoutMs = computeStartTimeoutMs(cluster);
  const { causes, suggestions } = await diagnoseStart(cluster, timeoutMs / START_ELECTION_TIMEOUTS);
  const summary = `Gave up after waiting ${timeoutMs / 1000} s for ${describeWait(statuses)}.`;
  return new RaftError('unreachable', [summary, ...causes].join('\n'), { suggestions });
}

interface LeaderAgreement {
  readonly leader: NodeStatus;
  readonly notFollowing: readonly ChildStatus[];
}

function findLeaderAgreement(statuses: readonly ChildStatus[]): LeaderAgreement | undefined {
  const leader = findNewestLeader(statuses.flatMap(({ status }) => status ?? []));
  if (leader === undefined) return undefined;
  return { leader, notFollowing: statuses.filter(({ status }) => findUnanimousLeader([leader, status]) === undefined) };
}

/** Waits until every newly launched node responds, with or without a leader. `onPoll` can throw to give up early. */
export async function waitForResponses(
  cluster: Cluster,
  children: readonly LaunchedNode[],
  onPoll?: () => Promise<void>,
): Promise<void> {
  const check = async (running: readonly LaunchedNode[]) => {
    await onPoll?.();
    const statuses = await fetchChildStatuses(running);
    if (statuses.some(({ status, certificateError }) => status === undefined && certificateError === undefined))
      return undefined;
    const rejected = statuses.find(({ certificateError }) => certificateError !== undefined);
    if (rejected !== undefined) throw await createNotFollowingError(rejected);
    return true;
  };
  const timeoutMs = computeStartTimeoutMs(cluster);
  // What to do about a failure depends on whether the others have a quorum, so wait for them too.
  const failures: RaftError[] = [];
  const onFailure = (error: RaftError) => failures.push(error);
  const hasResponded = await pollStartup(children, check, { timeoutMs, failuresMax: children.length, onFailure });
  if (failures[0] !== undefined) throw failures[0];
  if (!hasResponded) throw await createNotReadyError('unreachable', children, timeoutMs);
}

export async function waitForJoin(
  child: LaunchedNode,
  isMember: () => Promise<boolean>,
  timeoutMs: number,
): Promise<void> {
  const check = async () => (await isMember()) || undefined;
  if (!(await pollStartup([child], check, { timeoutMs })))
    throw await createNotReadyError('outcome-unknown', [child], timeoutMs);
}

/** Polls `check` until it returns a value. Returns undefined on timeout. Throws if too many processes exit early. */
async function pollStartup<T>(
  children: readonly LaunchedNode[],
  check: (running: readonly LaunchedNode[]) => Promise<T | undefined>,
  options: WaitOptions,
): Promise<T | undefined> {
  const { timeoutMs, failuresMax = 0 } = options;
  const exits = new Map<LaunchedNode, ProcessExit>();
  const reportedFailures = new Set<LaunchedNode>();
  for (const child of children) void child.exited.then((exit) => exits.set(child, exit));
  const checkExitsThenPoll = async (): Promise<T | undefined> => {
    // A node that was removed from the cluster exits with code 0, so that code is a failure only if all nodes exited.
    const failures = [...exits].filter(([, exit]) => exit.code !== 0 || exits.size === children.length);
    for (const [child, exit] of failures) {
      if (reportedFailures.has(child)) continue;
      reportedFailures.add(child);
      const reason = new EarlyExitError(child.node, exit, await formatLastOutput(child));
      const isFatal = failures.length > failuresMax || FATAL_EXIT_CODES.includes(exit.code);
      if (isFatal) throw reason;
      options.onFailure?.(reason);
    }
    return check(children.filter((child) => !exits.has(child)));
  };
  return await pollUntil(checkExitsThenPoll, timeoutMs, POLL_MS);
}

async function createNotReadyError(
  code: RaftErrorCode,
  children: readonly LaunchedNode[],
  timeoutMs: number,
): Promise<RaftError> {
  const names = children.map(({ node }) => node.name).join(', ');
  const output = await Promise.all(children.map(formatLastOutput));
  return new RaftError(code, `Not ready after ${timeoutMs / 1000} s: ${names}.${output.join('')}`, {
    suggestions: [suggest('status', [], 'shows what is wrong')],
  });
}

interface ChildStatus {
  readonly child: LaunchedNode;
  /** Undefined unless the response has the child's pid: another node may have taken the port. */
  readonly status: NodeStatus | undefined;
  /** The error if the node and this command do not accept each other's certificates. */
  readonly certificateError: RaftError | undefined;
}

async function fetchChildStatuses(children: readonly LaunchedNode[]): Promise<readonly ChildStatus[]> {
  const urls = children.map(({ node }) => node.url);
  const reports = await fetchServerReports(urls, { credentials: children[0]?.credentials });
  return children.map((child, position) => {
    const report = reports[position];
    const status = report?.type === 'status' && report.status.pid === child.pid ? report.status : undefined;
    const isCertificateRejected = report?.type === 'no-status' && report.error.code === 'not-permitted';
    return { child, status, certificateError: isCertificateRejected ? report.error : undefined };
  });
}

async function createNotFollowingError({ child, certificateError }: ChildStatus): Promise<RaftError> {
  const { name } = child.node;
  const message =
    certificateError === undefined
      ? `${name} is running, but is not following the leader.${await formatLastOutput(child)}`
      : `${name} is running, but cannot join the cluster. ${certificateError.message}`;
  return new RaftError('unreachable', message, {
    suggestions: certificateError?.suggestions ?? [suggest('status', [], 'shows what is wrong')],
  });
}

/** These codes fail the start at once, because they affect every node: a usage error (2), or already running (73). */
const FATAL_EXIT_CODES: readonly ProcessExit['code'][] = [2, 73];

/** Returns the error of a failed start, with the advice that fits the cluster as it is now. */
export async function addAdvice<T>(cluster: Cluster, error: T): Promise<T | RaftError> {
  if (!(error instanceof EarlyExitError)) return error;
  return await (await import('./diagnose-start.ts')).adviseOnExit(cluster, error);
}

/** Formats the last lines that a launched node printed, excluding earlier runs, for an error message. */
async function formatLastOutput({ node, outputStartOffset }: LaunchedNode): Promise<string> {
  const recent = await readLastLines(node.outputPath, ERROR_LINES_MAX, outputStartOffset);
  const errorPosition = recent.findLastIndex((line) => line.startsWith('Error: '));
  const lines = recent.slice(-Math.max(OUTPUT_LINES_SHOWN, errorPosition === -1 ? 0 : recent.length - errorPosition));
  const names = new NodeNameResolver(dirname(node.outputPath));
  const namedLines = await Promise.all(lines.map((line) => names.replaceIds(line)));
  return namedLines.map((line) => `\n  ${node.name} | ${line}`).join('');
}
