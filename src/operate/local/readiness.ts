// Waits until newly launched nodes respond, elect a leader or join the cluster, and explains why if they do not.

import { dirname } from 'node:path';
import { fetchServerReports } from '../../client/fetch-statuses.ts';
import { findNewestLeader, findUnanimousLeader } from '../../client/protocol/leadership.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { RaftError, type RaftErrorCode } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { ClusterNode } from './cluster-format.ts';
import { describeExit, type LaunchedNode, type ProcessExit } from './launch.ts';
import { NodeNameResolver } from './node-names.ts';
import { readLastLines } from './output.ts';
import { pollUntil } from './poll-until.ts';

interface WaitOptions<T> {
  readonly timeoutMs?: number;
  readonly timeoutCode?: RaftErrorCode;
  /** How many processes may exit early without failing the start. `onFailure` is called for each. Default: 0. */
  readonly failuresMax?: number;
  readonly onFailure?: (reason: RaftError) => void;
  /** Called on timeout. Returns a partial result to accept instead of throwing, if there is one. */
  readonly getFallback?: () => T | undefined;
}

const START_TIMEOUT_MS = 30_000;
const POLL_MS = 50;
const OUTPUT_LINES_SHOWN = 5;

export interface ReadyCluster {
  readonly leader: NodeStatus;
  /** Nodes that are running, but do not follow the leader. */
  readonly notFollowing: readonly ClusterNode[];
}

/**
 * Waits until newly launched nodes agree on a leader. If all of them have run before (`established`), a minority may
 * fail to start or to follow the leader. `onFailure` is called for each such node.
 */
export async function waitForLeader(
  children: readonly LaunchedNode[],
  signal: AbortSignal,
  onFailure: (reason: RaftError) => void,
): Promise<ReadyCluster> {
  const failuresMax = children.every(({ node }) => node.established) ? Math.floor((children.length - 1) / 2) : 0;
  let latestAgreement: LeaderAgreement | undefined;
  const getAcceptableAgreement = () =>
    latestAgreement !== undefined && latestAgreement.notFollowing.length <= failuresMax ? latestAgreement : undefined;
  const pollForAgreement = async (running: readonly LaunchedNode[]) => {
    signal.throwIfAborted();
    const statuses = await fetchChildStatuses(running);
    // Fail at once: waiting does not fix a rejected certificate.
    const rejected = statuses.filter(({ certificateError }) => certificateError !== undefined);
    if (rejected.length > failuresMax && rejected[0] !== undefined) throw await createNotFollowingError(rejected[0]);
    latestAgreement = findLeaderAgreement(statuses);
    // Keep waiting for a node that does not follow yet, unless it has a certificate error: it may just be slow.
    return latestAgreement?.notFollowing.every(({ certificateError }) => certificateError !== undefined)
      ? getAcceptableAgreement()
      : undefined;
  };
  const options = { failuresMax, onFailure, getFallback: getAcceptableAgreement };
  const { leader, notFollowing } = await pollStartup(children, pollForAgreement, options);
  for (const childStatus of notFollowing) onFailure(await createNotFollowingError(childStatus));
  return { leader, notFollowing: notFollowing.map(({ child }) => child.node) };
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

/** Waits until every newly launched node responds, with or without a leader. */
export async function waitForResponses(children: readonly LaunchedNode[]): Promise<void> {
  await pollStartup(children, async (running) => {
    const statuses = await fetchChildStatuses(running);
    if (statuses.some(({ status, certificateError }) => status === undefined && certificateError === undefined))
      return undefined;
    const rejected = statuses.find(({ certificateError }) => certificateError !== undefined);
    if (rejected !== undefined) throw await createNotFollowingError(rejected);
    return true;
  });
}

export async function waitForJoin(
  child: LaunchedNode,
  isMember: () => Promise<boolean>,
  timeoutMs: number,
): Promise<void> {
  const check = async () => (await isMember()) || undefined;
  await pollStartup([child], check, { timeoutMs, timeoutCode: 'outcome-unknown' });
}

/** Polls `check` until it returns a value. Throws on timeout, or if too many processes exit early. */
async function pollStartup<T>(
  children: readonly LaunchedNode[],
  check: (running: readonly LaunchedNode[]) => Promise<T | undefined>,
  options: WaitOptions<T> = {},
): Promise<T> {
  const { timeoutMs = START_TIMEOUT_MS, timeoutCode = 'unreachable', failuresMax = 0 } = options;
  const exits = new Map<LaunchedNode, ProcessExit>();
  const reportedFailures = new Set<LaunchedNode>();
  for (const child of children) void child.exited.then((exit) => exits.set(child, exit));
  const checkExitsThenPoll = async (): Promise<T | undefined> => {
    // A node that was removed from the cluster exits with code 0, so that code is a failure only if all nodes exited.
    const failures = [...exits].filter(([, exit]) => exit.code !== 0 || exits.size === children.length);
    for (const [child, exit] of failures) {
      if (reportedFailures.has(child)) continue;
      reportedFailures.add(child);
      const reason = await createEarlyExitError(child, exit);
      const isFatal = failures.length > failuresMax || FATAL_EXIT_CODES.includes(exit.code);
      if (isFatal) throw reason;
      options.onFailure?.(reason);
    }
    return check(children.filter((child) => !exits.has(child)));
  };
  const result = (await pollUntil(checkExitsThenPoll, timeoutMs, POLL_MS)) ?? options.getFallback?.();
  if (result !== undefined) return result;
  const names = children.map(({ node }) => node.name).join(', ');
  const output = await Promise.all(children.map(formatLastOutput));
  throw new RaftError(timeoutCode, `Not ready after ${timeoutMs / 1000} s: ${names}.${output.join('')}`, {
    suggestions: ['raft status   # shows what is wrong'],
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
    suggestions: certificateError?.suggestions ?? ['raft status   # shows what is wrong'],
  });
}

/** These codes fail the start at once, because they affect every node: a usage error (2), or already running (73). */
const FATAL_EXIT_CODES: readonly ProcessExit['code'][] = [2, 73];

async function createEarlyExitError(child: LaunchedNode, exit: ProcessExit): Promise<RaftError> {
  const { node } = child;
  return new RaftError(
    (exit.code !== undefined && ERROR_CODE_BY_EXIT_CODE[exit.code]) || 'unexpected',
    `${node.name} ${describeExit(exit)} while it was starting.${await formatLastOutput(child)}`,
    { suggestions: [`cat ${quoteShellArg(node.outputPath)}   # shows its full output`] },
  );
}

/** Formats the last lines that a launched node printed, excluding earlier runs, for an error message. */
async function formatLastOutput({ node, outputStartOffset }: LaunchedNode): Promise<string> {
  const lines = await readLastLines(node.outputPath, OUTPUT_LINES_SHOWN, outputStartOffset);
  const names = new NodeNameResolver(dirname(node.outputPath));
  const namedLines = await Promise.all(lines.map((line) => names.replaceIds(line)));
  return namedLines.map((line) => `\n  ${node.name} | ${line}`).join('');
}

/** Makes the command that started a node exit with the same code as that node's `raft node run`. */
const ERROR_CODE_BY_EXIT_CODE: Readonly<Record<number, RaftErrorCode>> = {
  2: 'usage',
  3: 'answered-no',
  65: 'damaged',
  69: 'unreachable',
  73: 'cannot-create',
  75: 'outcome-unknown',
  77: 'not-permitted',
  78: 'configuration',
};
