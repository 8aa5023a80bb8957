import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { fetchNodeIdentity } from '../../client/node-identity.ts';
import { RaftError } from '../../lib/errors.ts';
import { getSystemErrorCode } from '../../lib/fs-errors.ts';
import type { ProcessIdentity } from '../../raft/ports.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { type LockDetails, readLock } from '../../raft/storage/lock.ts';
import { isRunning } from '../../raft/storage/lock-holder.ts';
import type { ClusterNode } from './cluster-format.ts';
import { until } from './until.ts';

/** How to look up locks and processes; tests replace it. */
export interface ProcessSource {
  /** The lock of a data directory. */
  readLock(dataDir: string): Promise<(ProcessIdentity & LockDetails) | undefined>;
  find(pid: number): ProcessIdentity | undefined;
}

export type NodeProcess =
  | { readonly state: 'stopped' }
  /** `paused`: stopped by SIGSTOP. It keeps its lock and its port, but does not answer. */
  | {
      readonly state: 'running' | 'paused';
      readonly identity: ProcessIdentity;
      /** Where it listens. If it was started by hand, this may differ from the cluster directory. */
      readonly url: string;
      /** See `LockDetails`. */
      readonly waits?: string | undefined;
    };

export type NodeState = NodeProcess['state'];

function machineProcesses(): ProcessSource {
  const processes = createSystemProcessTable();
  return { readLock, find: (pid) => processes.find(pid) };
}

export type NodeSignal = 'SIGTERM' | 'SIGKILL' | 'SIGSTOP' | 'SIGCONT';

const PROBE_TIMEOUT_MS = 500;

/** The process that holds a node's lock. It is `stopped` if that process has ended, even if its pid was reused. */
export async function findProcess(node: ClusterNode, source = machineProcesses()): Promise<NodeProcess> {
  const holder = await source.readLock(node.dataDir);
  if (holder === undefined || holder.id !== node.id || !isRunning(holder, source))
    return { state: 'stopped' };
  const run = (await runState(holder.pid)) ?? (isRunning(holder, source) ? 'running' : 'gone');
  if (run === 'gone') return { state: 'stopped' };
  const { pid, startTime, bootId, url = node.url, waits } = holder;
  return { state: run, identity: { pid, startTime, bootId }, url, waits };
}

/**
 * Sends a signal to a node's process. Returns the process, or undefined if there is none. The pid must belong to the
 * node: its start time and boot id must match the lock, and if its address answers, it must answer with the node's id.
 */
export async function signalNode(
  node: ClusterNode,
  signal: NodeSignal,
  source = machineProcesses(),
): Promise<ProcessIdentity | undefined> {
  const found = await findProcess(node, source);
  if (found.state === 'stopped') return undefined;
  const { identity, state, url } = found;
  const answer = state === 'paused' ? undefined : await idAt(url);
  if (answer !== undefined && answer !== node.id) {
    throw new RaftError(
      'not-permitted',
      `No signal was sent to ${node.name}: pid ${identity.pid} holds its lock, but another node (${answer}) answers at ${url}.`,
      { suggestions: [`ps -p ${identity.pid} -f   # shows that process`] },
    );
  }
  // The process may have ended meanwhile, and its pid may have been reused.
  if (!isRunning(identity, source)) return undefined;
  return kill(identity.pid, signal) ? identity : undefined;
}

function idAt(url: string): Promise<string | undefined> {
  return fetchNodeIdentity(url, undefined, PROBE_TIMEOUT_MS).then(
    ({ id }) => id,
    () => undefined,
  );
}

/** Waits until the node's process is in this state. False after `timeoutMs`. */
export async function waitForState(
  node: ClusterNode,
  state: NodeState,
  timeoutMs: number,
  source = machineProcesses(),
): Promise<boolean> {
  const isReached = async () => (await findProcess(node, source)).state === state || undefined;
  return (await until(isReached, timeoutMs)) === true;
}

/** Waits until a process has ended, which is shortly after it releases its lock. False after `timeoutMs`. */
export async function waitForEnd(
  identity: ProcessIdentity,
  timeoutMs: number,
  source = machineProcesses(),
): Promise<boolean> {
  return (await until(async () => !isRunning(identity, source) || undefined, timeoutMs)) === true;
}

function kill(pid: number, signal: NodeSignal): boolean {
  try {
    return process.kill(pid, signal);
  } catch (error) {
    if (getSystemErrorCode(error) === 'ESRCH') return false;
    throw new RaftError('not-permitted', `No permission to send ${signal} to pid ${pid}.`, {
      suggestions: [`ps -o user= -p ${pid}   # shows the user to run this command as`],
      cause: error,
    });
  }
}

/**
 * The arguments with which Node runs the program of a node: it can be another version than this one. Undefined if it does
 * not run, or if this system does not tell.
 */
export async function programOf(node: ClusterNode): Promise<readonly string[] | undefined> {
  const found = await findProcess(node);
  if (found.state === 'stopped') return undefined;
  const text = await readFile(`/proc/${found.identity.pid}/cmdline`, 'utf8').catch(() => '');
  const [, ...words] = text.split('\0');
  const end = words.findIndex((word, i) => word === 'node' && words[i + 1] === 'run');
  return end > 0 ? words.slice(0, end) : undefined;
}

/**
 * A dead process whose parent has not collected its exit code (a zombie) counts as gone. Undefined if there is no such
 * process, or if this system does not tell.
 */
async function runState(pid: number): Promise<'running' | 'paused' | 'gone' | undefined> {
  const letter = process.platform === 'linux' ? await procState(pid) : await psState(pid);
  if (letter === undefined) return undefined;
  if (letter === 'Z' || letter === 'X') return 'gone';
  // `t` is a process under a debugger or strace, which stops and continues all the time.
  return letter === 'T' ? 'paused' : 'running';
}

/** The state follows the command's name, which may contain spaces and brackets (proc(5)). */
async function procState(pid: number): Promise<string | undefined> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => undefined);
  return stat?.slice(stat.lastIndexOf(')') + 2, stat.lastIndexOf(')') + 3);
}

async function psState(pid: number): Promise<string | undefined> {
  const answer = await promisify(execFile)('ps', ['-o', 'stat=', '-p', String(pid)]).catch(() => undefined);
  return answer?.stdout.trim().slice(0, 1) || undefined;
}
