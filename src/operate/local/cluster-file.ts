// Reads, creates and edits `cluster.json`, the file that describes a local cluster.

import { randomBytes, randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { copyFile, readdir, readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { findNode, LEADER_ALIAS, requireNode } from '../../lib/find-node.ts';
import { describeSystemError, getSystemErrorCode, isPermissionError } from '../../lib/fs-errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { writeFileAtomic } from '../../lib/sys/atomic-write.ts';
import { makeDirectories } from '../../lib/sys/owner.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { LOST_AND_FOUND } from '../../lib/volume.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { NODE_FILE } from '../../raft/storage/layout.ts';
import { acquireLock, type HeldLock } from '../../raft/storage/lock.ts';
import { toTargetCluster } from '../target-cluster.ts';
import {
  type Cluster,
  type ClusterNode,
  decodeClusterFile,
  describeMisspelledKeys,
  encodeClusterFile,
  findRepeat,
  getNodePaths,
  hasOtherFormat,
  RANDOM_ID_MIN,
} from './cluster-format.ts';
import { ensureClusterCredentials } from './cluster-tls.ts';
import { rejectShadowed } from './copied-cluster.ts';
import { warnOfClusterFile } from './file-warnings.ts';
import { CLUSTER_FILE, DEFAULT_CLUSTER_DIR, START_LOCK_DIR } from './names.ts';

/** How long to wait for another command that is editing `cluster.json`, or starting removed nodes. */
const EDIT_LOCK_TIMEOUT_MS = 60_000;
const EDIT_POLL_MS = 20;

/** The temporary file of a `cluster.json` write, which a killed process can leave behind. */
const TEMPORARY_FILE_PATTERN = /^cluster\.json\..+\.new$/;

/** Files that a file system, Finder or git leaves in a directory that its user considers empty. */
const PLACEHOLDER_FILES = [LOST_AND_FOUND, '.DS_Store', '.gitkeep'];

/** Settings for a new cluster: one node for each port, on the loopback address. */
export interface ClusterPlan extends Pick<Cluster, 'machine' | 'machineFile'> {
  readonly ports: readonly number[];
  readonly tls?: boolean;
  /** Whether the nodes will get restored data, and so must never start empty. */
  readonly isRestore?: boolean;
}

/**
 * Reads the cluster in a directory. Returns undefined if the directory is missing or empty. Throws `configuration` if
 * it contains only unrelated files, so that a cluster is never created among them.
 */
export async function readCluster(directory: string): Promise<Cluster | undefined> {
  const dir = resolve(directory);
  const loaded = await loadCluster(dir);
  if (loaded !== undefined) return loaded.cluster;
  const names = await readdir(dir).catch((error) => throwUnlessMissing(error, dir));
  // Other hidden files count here: a home directory or a checkout may have no others.
  const isOwn = (name: string) => name === START_LOCK_DIR || TEMPORARY_FILE_PATTERN.test(name);
  const unrelatedFile = names?.find((name) => !PLACEHOLDER_FILES.includes(name) && !isOwn(name));
  if (unrelatedFile === undefined) return undefined;
  // Another command may have created the cluster between the two reads.
  const created = await loadCluster(dir);
  if (created !== undefined) return created.cluster;
  throw new RaftError(
    'configuration',
    `${dir} is not a cluster directory: it contains ${unrelatedFile}, but no ${CLUSTER_FILE}.`,
    { suggestions: ['Choose another directory: --dir DIR'] },
  );
}

interface LoadedCluster {
  readonly cluster: Cluster;
  readonly isRebuilt: boolean;
  /** Whether the file may have an edit that `cluster` lacks. */
  readonly needsCopy: boolean;
}

/** Reads `cluster.json` or, if that is lost or damaged, what the nodes have saved. */
async function loadCluster(dir: string): Promise<LoadedCluster | undefined> {
  const path = join(dir, CLUSTER_FILE);
  const bytes = await readFile(path).catch((error) => throwUnlessMissing(error, dir));
  const rebuild = async (fileProblem: string) => {
    if (bytes === undefined && !(await readdir(dir).catch(() => [])).some((name) => name.endsWith('.out')))
      return undefined;
    const cluster = await (await import('./rebuild-cluster.ts')).rebuildCluster(dir);
    if (cluster === undefined) return undefined;
    warnOfClusterFile(`${fileProblem} The nodes were found by their own files. raft cluster start writes it anew.`);
    return { cluster: await ensureClusterCredentials(cluster), isRebuilt: true, needsCopy: bytes !== undefined };
  };
  if (bytes === undefined) return await rebuild(`${path} is missing.`);
  let cluster: Cluster;
  try {
    cluster = decodeClusterFile(bytes, dir);
  } catch (error) {
    return (hasOtherFormat(bytes) ? undefined : await rebuild(toRaftError(error).message)) ?? Promise.reject(error);
  }
  const [typos, repeat] = [describeMisspelledKeys(bytes, path), findRepeat(cluster.nodes)];
  for (const typo of typos) warnOfClusterFile(typo);
  if (repeat !== undefined)
    warnOfClusterFile(`${path} lists ${repeat} for several nodes. Edit it, and keep only the member.`);
  return { cluster: await ensureClusterCredentials(cluster), isRebuilt: false, needsCopy: typos.length > 0 };
}

/** Reads `cluster.json` without issuing missing certificates. Returns undefined if it cannot be read. */
export async function peekCluster(dir: string): Promise<Cluster | undefined> {
  return await readFile(join(dir, CLUSTER_FILE))
    .then((bytes) => decodeClusterFile(bytes, dir))
    .catch(() => undefined);
}

/** Throws `already-running` if the cluster already exists, and `not-permitted` or `cannot-create` if writing fails. */
export async function createCluster(directory: string, plan: ClusterPlan): Promise<Cluster> {
  const cluster = buildCluster(resolve(directory), plan);
  try {
    await makeDirectories(cluster.dir);
    await writeFileAtomic(join(cluster.dir, CLUSTER_FILE), [encodeClusterFile(cluster)]);
  } catch (cause) {
    if (getSystemErrorCode(cause) === 'EEXIST' && existsSync(join(cluster.dir, CLUSTER_FILE)))
      throw new RaftError('already-running', `Another command has just created a cluster in ${cluster.dir}.`, {
        suggestions: [suggest('cluster status', [], 'shows its nodes')],
      });
    throw new RaftError(
      isPermissionError(cause) ? 'not-permitted' : 'cannot-create',
      `Could not create a cluster in ${cluster.dir}: ${describeSystemError(cause)}.`,
      { suggestions: ['Choose a directory that you can write to: --dir DIR'], cause },
    );
  }
  return ensureClusterCredentials(cluster);
}

/**
 * Replaces `cluster.json` with the result of `edit`, under a lock. Writes nothing if `edit` returns its argument,
 * unless the file is lost or damaged.
 * Throws `already-running` if another command holds the lock for too long, and any error from `edit`.
 */
export async function editCluster(
  { dir }: Pick<Cluster, 'dir'>,
  edit: (cluster: Cluster) => Promise<Cluster>,
): Promise<Cluster> {
  const lock = await lockClusterDirectory(dir);
  try {
    const loaded = await loadCluster(dir);
    if (loaded === undefined) throw new MissingClusterError('no-such-file', `There is no cluster in ${dir}.`);
    const after = await edit(loaded.cluster);
    if (after === loaded.cluster && !loaded.isRebuilt) return after;
    const path = join(dir, CLUSTER_FILE);
    const copy = loaded.needsCopy ? await keepCopy(path) : undefined;
    await writeFileAtomic(path, [encodeClusterFile(after)], { overwrite: true });
    if (copy !== undefined) warnOfClusterFile(`Replaced ${path}. The old file, with any edits, is now ${copy}.`);
    return await ensureClusterCredentials(after);
  } finally {
    await lock.release();
  }
}

/** Returns the path of the copy. An earlier copy stays, because it may hold another edit. */
async function keepCopy(path: string): Promise<string> {
  let copy = `${path}.damaged`;
  for (let number = 2; existsSync(copy); number++) copy = `${path}.damaged-${number}`;
  await copyFile(path, copy);
  return copy;
}

/** Marks the nodes that have data as `established`. From then on, an empty data directory means data loss. */
export function markEstablished(cluster: Pick<Cluster, 'dir'>): Promise<Cluster> {
  return editCluster(cluster, async (before) => {
    // A node writes `node.json` as the last step of initializing its data directory.
    const isNewlyEstablished = (node: ClusterNode) => !node.established && existsSync(join(node.dataDir, NODE_FILE));
    if (!before.nodes.some(isNewlyEstablished)) return before;
    const nodes = before.nodes.map((node) => (isNewlyEstablished(node) ? { ...node, established: true } : node));
    return { ...before, nodes };
  });
}

/** Returns the named nodes without duplicates, or all nodes if `names` is empty. Errors: those of `requireNode`. */
export async function selectNodes(cluster: Cluster, names: readonly string[]): Promise<readonly ClusterNode[]> {
  if (names.length === 0) return cluster.nodes;
  const needsLeader = names.includes(LEADER_ALIAS) && findNode(cluster.nodes, LEADER_ALIAS) === undefined;
  const leaderId = needsLeader ? await fetchLeaderId(cluster) : undefined;
  return [...new Set(names.map((name) => requireNode(cluster.nodes, name, leaderId)))];
}

async function fetchLeaderId(cluster: Cluster): Promise<string> {
  // Imported lazily: a command that reads a local log must not load the network code.
  const { fetchClusterView, requireKnownNode } = await import('../../client/admin/cluster-view.ts');
  return requireKnownNode(await fetchClusterView(toTargetCluster(cluster), CLIENT_TIMEOUT_MS), LEADER_ALIAS).id;
}

export function generateNodeId(): string {
  return (randomBytes(8).readBigUInt64LE() | RANDOM_ID_MIN).toString();
}

/** Waits for the cluster directory's lock. Throws `already-running` if another command holds it for too long. */
export async function lockClusterDirectory(dir: string): Promise<HeldLock> {
  const deadlineAtMs = performance.now() + EDIT_LOCK_TIMEOUT_MS;
  for (;;) {
    try {
      return await acquireLock(dir, createSystemProcessTable(), { id: CLUSTER_FILE });
    } catch (error) {
      const isLockHeld = error instanceof RaftError && error.code === 'already-running';
      if (!isLockHeld || performance.now() > deadlineAtMs) throw error;
    }
    await delay(EDIT_POLL_MS);
  }
}

function buildCluster(
  dir: string,
  { machine, machineFile, ports, tls = false, isRestore = false }: ClusterPlan,
): Cluster {
  const nodes = ports.map((port, position): ClusterNode => {
    const name = `node${position + 1}`;
    const url = `${tls ? 'https' : 'http'}://127.0.0.1:${port}`;
    return { id: generateNodeId(), name, url, ...getNodePaths(dir, name), established: isRestore, joins: null };
  });
  const initialPeers = nodes.map(({ id, url }) => ({ id, url }));
  return {
    dir,
    clusterId: randomUUID(),
    machine,
    machineFile,
    allowedHosts: ['localhost'],
    initialPeers,
    nodes,
    removed: [],
    unfinished: isRestore ? { type: 'restore' } : undefined,
  };
}

function throwUnlessMissing(error: unknown, dir: string): undefined {
  if (getSystemErrorCode(error) === 'ENOENT') return undefined;
  const code = isPermissionError(error) ? 'not-permitted' : 'configuration';
  throw new RaftError(code, `Could not read the cluster directory: ${describeSystemError(error)}.`, {
    suggestions: [
      ...(code === 'not-permitted' ? [`ls -ld ${quoteShellArg(dir)}   # shows the user to run this command as`] : []),
      'Choose another directory: --dir DIR',
    ],
    cause: error,
  });
}

/** Lets the command line tell a missing cluster from other missing files. */
export class MissingClusterError extends RaftError {}

/**
 * Reads the local cluster in `dir`, or in the default directory, to send it a change. Throws `no-such-file` if there
 * is none, and `configuration` if the change would reach the nodes of another directory.
 */
export async function requireCluster(dir: string | undefined): Promise<Cluster> {
  const cluster = await requireClusterFiles(dir);
  await rejectShadowed(cluster);
  return cluster;
}

/** Like `requireCluster`, for work on the directory's own files and processes, which is safe in a copy. */
export async function requireClusterFiles(
  dir: string | undefined,
  alternativeSuggestion = 'Or choose another directory: --dir DIR',
): Promise<Cluster> {
  const directory = dir ?? DEFAULT_CLUSTER_DIR;
  const cluster = await readCluster(directory);
  if (cluster !== undefined) return cluster;
  throw new MissingClusterError('no-such-file', `There is no cluster in ${resolve(directory)}.`, {
    suggestions: [`Create one: ${suggest('cluster up', [{ n: '5' }])}`, alternativeSuggestion],
  });
}
