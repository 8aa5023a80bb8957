import { dirname } from 'node:path';
import { fetchServerReports } from '../../client/ask-statuses.ts';
import { findNewestLeader, findUnanimousLeader } from '../../client/protocol/leadership.ts';
import type { NodeStatus } from '../../client/protocol/schema.ts';
import { RaftError, type RaftErrorCode } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { ClusterNode } from './cluster-format.ts';
import { type Child, describeExit, type Exit } from './launch.ts';
import { NodeNames } from './node-names.ts';
import { lastLines } from './output.ts';
import { until } from './until.ts';

interface StartOptions {
  readonly timeoutMs: number;
  readonly lateCode: RaftErrorCode;
  /** This many processes may fail; `failed` gets the reasons. None unless given. */
  readonly failuresMax?: number;
  readonly failed?: (reason: RaftError) => void;
}

interface WaitOptions<T> extends StartOptions {
  /** The result that is accepted when the time is up. */
  readonly late?: () => T | undefined;
}

const READY: StartOptions = { timeoutMs: 30_000, lateCode: 'unreachable' };
const POLL_MS = 50;
const OUTPUT_LINES_SHOWN = 5;

/** A cluster that can be used. */
export interface Ready {
  readonly leader: NodeStatus;
  /** The nodes that run, but do not follow it. */
  readonly absent: readonly ClusterNode[];
}

/**
 * Waits until new processes agree on a leader. If all of them ran before, a minority may fail: `failed` is told why.
 * Errors: those of `whileStarting`, and the reason of `signal`.
 */
export async function waitForLeader(
  children: readonly Child[],
  signal: AbortSignal,
  failed: (reason: RaftError) => void,
): Promise<Ready> {
  const failuresMax = children.every(({ node }) => node.established)
    ? Math.floor((children.length - 1) / 2)
    : 0;
  let latest: LeaderAgreement | undefined;
  const enough = () => (latest !== undefined && latest.absent.length <= failuresMax ? latest : undefined);
  const check = async (running: readonly Child[]) => {
    signal.throwIfAborted();
    const answers = await ask(running);
    // Certificates that are refused now are refused later, too.
    const refused = answers.filter(({ refusal }) => refusal !== undefined);
    if (refused.length > failuresMax && refused[0] !== undefined) throw await notFollowing(refused[0]);
    latest = agreementIn(answers);
    // The others may only need more time.
    return latest?.absent.every(({ refusal }) => refusal !== undefined) ? enough() : undefined;
  };
  const { leader, absent } = await whileStarting(children, check, {
    ...READY,
    failuresMax,
    failed,
    late: enough,
  });
  for (const answer of absent) failed(await notFollowing(answer));
  return { leader, absent: absent.map(({ child }) => child.node) };
}

/** The answers of new processes, if one of them leads. */
interface LeaderAgreement {
  readonly leader: NodeStatus;
  readonly absent: readonly ChildStatus[];
}

function agreementIn(answers: readonly ChildStatus[]): LeaderAgreement | undefined {
  const leader = findNewestLeader(answers.flatMap(({ status }) => status ?? []));
  if (leader === undefined) return undefined;
  return {
    leader,
    absent: answers.filter(({ status }) => findUnanimousLeader([leader, status]) === undefined),
  };
}

/** Waits until each new process answers, which needs no leader. Errors: those of `whileStarting`. */
export async function waitForAnswers(children: readonly Child[]): Promise<void> {
  await whileStarting(children, async (running) => {
    const answers = await ask(running);
    if (answers.some(({ status, refusal }) => status === undefined && refusal === undefined))
      return undefined;
    const refused = answers.find(({ refusal }) => refusal !== undefined);
    if (refused !== undefined) throw await notFollowing(refused);
    return true;
  });
}

/** Waits until `isMember` is true for a node that was started to join. Errors: those of `whileStarting`. */
export async function waitForJoin(
  child: Child,
  isMember: () => Promise<boolean>,
  timeoutMs: number,
): Promise<void> {
  const check = async () => (await isMember()) || undefined;
  await whileStarting([child], check, { timeoutMs, lateCode: 'outcome-unknown' });
}

/**
 * Calls `check` with the processes that still run until it returns a value. Throws if a process ends early, with its
 * exit code and last output, or if `timeoutMs` is over.
 */
async function whileStarting<T>(
  children: readonly Child[],
  check: (running: readonly Child[]) => Promise<T | undefined>,
  { timeoutMs, lateCode, failuresMax = 0, failed = () => {}, late = () => undefined }: WaitOptions<T> = READY,
): Promise<T> {
  const exits = new Map<Child, Exit>();
  const reported = new Set<Child>();
  for (const child of children) void child.exited.then((exit) => exits.set(child, exit));
  const checkAll = async (): Promise<T | undefined> => {
    // A node that was removed from the cluster stops with exit code 0, and the others continue.
    const failures = [...exits].filter(([, exit]) => exit.code !== 0 || exits.size === children.length);
    for (const [child, exit] of failures) {
      if (reported.has(child)) continue;
      reported.add(child);
      const reason = await endedEarly(child, exit);
      const isFatal = failures.length > failuresMax || FAILS_EVERYWHERE.includes(exit.code);
      if (isFatal) throw reason;
      failed(reason);
    }
    return check(children.filter((child) => !exits.has(child)));
  };
  const result = (await until(checkAll, timeoutMs, POLL_MS)) ?? late();
  if (result !== undefined) return result;
  const names = children.map(({ node }) => node.name).join(', ');
  const output = await Promise.all(children.map(lastOutput));
  throw new RaftError(lateCode, `Not ready after ${timeoutMs / 1000} s: ${names}.${output.join('')}`, {
    suggestions: ['raft status   # shows what is wrong'],
  });
}

/** The status of a new process. */
interface ChildStatus {
  readonly child: Child;
  /** Undefined if it comes from another process, which another command may have started just before. */
  readonly status: NodeStatus | undefined;
  /** Why the process and this one do not accept each other's certificates. */
  readonly refusal: RaftError | undefined;
}

async function ask(children: readonly Child[]): Promise<readonly ChildStatus[]> {
  const urls = children.map(({ node }) => node.url);
  const reports = await fetchServerReports(urls, { credentials: children[0]?.credentials });
  return children.map((child, position) => {
    const report = reports[position];
    const status = report?.type === 'status' && report.status.pid === child.pid ? report.status : undefined;
    const isRefused = report?.type === 'no-status' && report.error.code === 'not-permitted';
    return { child, status, refusal: isRefused ? report.error : undefined };
  });
}

/** The error for a process that runs, but does not follow the leader. */
async function notFollowing({ child, refusal }: ChildStatus): Promise<RaftError> {
  const { name } = child.node;
  const what =
    refusal === undefined
      ? `${name} runs, but does not follow the leader.${await lastOutput(child)}`
      : `${name} runs, but cannot take part. ${refusal.message}`;
  return new RaftError('unreachable', what, {
    suggestions: refusal?.suggestions ?? ['raft status   # shows what is wrong'],
  });
}

/** The command is wrong, or the nodes are running already: all processes end with this. */
const FAILS_EVERYWHERE: readonly Exit['code'][] = [2, 73];

async function endedEarly(child: Child, exit: Exit): Promise<RaftError> {
  const { node } = child;
  return new RaftError(
    (exit.code !== undefined && CODES[exit.code]) || 'unexpected',
    `${node.name} ${describeExit(exit)} while it was starting.${await lastOutput(child)}`,
    { suggestions: [`cat ${quoteShellArg(node.output)}   # shows its full output`] },
  );
}

/** The last lines that this process printed, without those of earlier runs. */
async function lastOutput({ node, outputStart }: Child): Promise<string> {
  const lines = await lastLines(node.output, OUTPUT_LINES_SHOWN, outputStart);
  const names = new NodeNames(dirname(node.output));
  const named = await Promise.all(lines.map((line) => names.replaceIds(line)));
  return named.map((line) => `\n  ${node.name} | ${line}`).join('');
}

/** Error codes by the exit code of `raft node run`. A command that starts a node ends with the same exit code. */
const CODES: Readonly<Record<number, RaftErrorCode>> = {
  2: 'usage',
  3: 'answered-no',
  65: 'damaged',
  69: 'unreachable',
  73: 'cannot-create',
  75: 'outcome-unknown',
  77: 'not-permitted',
  78: 'configuration',
};
