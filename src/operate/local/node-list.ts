// Adds nodes to `cluster.json` and removes them. The Raft membership is changed elsewhere.

import { existsSync } from 'node:fs';
import { readdir, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { getSystemErrorCode } from '../../lib/fs-errors.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import { makeDirectories } from '../../lib/sys/owner.ts';
import { renameWhenFree } from '../../lib/sys/platform/files.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { editCluster, generateNodeId } from './cluster-file.ts';
import { type Cluster, type ClusterNode, getNodePaths, isNodeName } from './cluster-format.ts';
import { isTlsNode } from './cluster-tls.ts';
import { findFreePorts, isPortFree, PORT_MAX } from './free-ports.ts';
import { getRotatedOutputPath } from './output.ts';
import { getNodePort } from './prepare.ts';

export interface NewNode {
  /** Defaults to `nodeN` with the next unused number. */
  readonly name: string | undefined;
  /** The role in which the node joins the cluster. */
  readonly joins: 'voter' | 'learner';
  /** Called with the new path of a removed node's data, if that node had the same name. */
  readonly onOldDataMoved?: (path: string) => void;
}

/**
 * Adds a node to `cluster.json`, with a new id and an unused name, port and data directory. Throws `usage` if the
 * name is invalid or taken or the cluster is full, and `cannot-create` if unrelated files with that name exist.
 */
export async function addToClusterFile(
  cluster: Cluster,
  { name, joins, onOldDataMoved }: NewNode,
): Promise<{ readonly cluster: Cluster; readonly node: ClusterNode }> {
  const id = generateNodeId();
  const updated = await editCluster(cluster, async (current) => {
    if (current.nodes.length >= MEMBERS_MAX)
      throw new RaftError('usage', `A cluster can have at most ${MEMBERS_MAX} members.`);
    const oldDataDir = await renameRemovedNodeFiles(current, name);
    if (oldDataDir !== undefined) onOldDataMoved?.(oldDataDir);
    const usedNames = await listUsedNames(current);
    const chosenName = name ?? chooseNextName(usedNames);
    assertNameUsable(current, chosenName, usedNames);
    const scheme = current.nodes.some(isTlsNode) ? 'https' : 'http';
    const url = `${scheme}://127.0.0.1:${await chooseNextPort(current)}`;
    const node = { id, name: chosenName, url, ...getNodePaths(current.dir, chosenName), established: false, joins };
    return { ...current, nodes: [...current.nodes, node] };
  });
  return { cluster: updated, node: requirePresent(updated.nodes.at(-1), 'the new node') };
}

/** Does nothing if no node would remain, because a cluster directory needs one. */
export function removeFromClusterFile(cluster: Cluster, ids: readonly string[]): Promise<Cluster> {
  return editCluster(cluster, async (current) => {
    const nodes = current.nodes.filter(({ id }) => !ids.includes(id));
    if (nodes.length === 0) return current;
    const dropped = current.nodes.filter((node) => !nodes.includes(node)).map(({ id, name }) => ({ id, name }));
    return { ...current, nodes, removed: [...current.removed, ...dropped] };
  });
}

/** Frees the name of a removed node by renaming its files. Returns the new path of its data, if it left any. */
async function renameRemovedNodeFiles({ dir, nodes, removed }: Cluster, name?: string): Promise<string | undefined> {
  const old = removed.findLast((node) => node.name === name);
  if (old === undefined || nodes.some((node) => node.name.toLowerCase() === old.name.toLowerCase())) return undefined;
  const [from, to] = [getNodePaths(dir, old.name), getNodePaths(dir, `${old.name}-removed-${old.id}`)];
  const move = async (source: string, target: string) => existsSync(source) && (await moveTree(source, target));
  await move(from.dataDir, to.dataDir);
  await move(from.outputPath, to.outputPath);
  await move(getRotatedOutputPath(from.outputPath), getRotatedOutputPath(to.outputPath));
  return existsSync(to.dataDir) ? to.dataDir : undefined;
}

/** overlayfs can rename the files of a container's image, but not its directories. */
async function moveTree(source: string, target: string): Promise<void> {
  try {
    await renameWhenFree(source, target);
  } catch (error) {
    if (getSystemErrorCode(error) !== 'EXDEV') throw error;
    await makeDirectories(target);
    for (const name of await readdir(source)) await moveTree(join(source, name), join(target, name));
    await rmdir(source);
  }
}

/** Includes the names of leftover files of removed nodes. A node's output files are `NAME.out` and `NAME.out.old`. */
async function listUsedNames({ dir, nodes }: Cluster): Promise<readonly string[]> {
  const fileNames = (await readdir(dir)).map((name) => name.replace(/\.out(\.old)?$/, ''));
  return [...nodes.map(({ name }) => name), ...fileNames];
}

function chooseNextName(names: readonly string[]): string {
  const numbers = names.map((name) => Number(/^node(\d{1,9})$/.exec(name)?.[1] ?? 0));
  return `node${Math.max(0, ...numbers) + 1}`;
}

export function isValidNewName(name: string): boolean {
  // A number would be mistaken for an id, and `NAME.log` for a node's log.
  return isNodeName(name) && !/^[\d.]+$/.test(name) && !name.endsWith('.log');
}

function assertNameUsable(cluster: Cluster, name: string, usedNames: readonly string[]): void {
  if (!isValidNewName(name)) {
    throw new RaftError('usage', `"${name}" is not a valid node name.`, {
      suggestions: ['Use letters, digits, "-", "_" and ".", such as node6.'],
    });
  }
  if (cluster.nodes.some((node) => node.name === name)) {
    throw new RaftError('usage', `The cluster in ${cluster.dir} already has a node "${name}".`, {
      suggestions: [suggest('cluster status', [], 'lists its nodes')],
    });
  }
  // On macOS and Windows, `Node1` is the directory of `node1`, which a failed join would delete.
  const hasFiles = Object.values(getNodePaths(cluster.dir, name)).some((path) => existsSync(path));
  if (!usedNames.includes(name) && !hasFiles) return;
  throw new RaftError('cannot-create', `${cluster.dir} already contains ${name}.`, {
    suggestions: [`Choose another name, or use the next free one: ${suggest('cluster add')}`],
  });
}

/** Returns the port after the cluster's highest one, or any free port if that one is in use. */
async function chooseNextPort({ initialPeers, nodes }: Cluster): Promise<number> {
  const nextPort = Math.max(...[...initialPeers, ...nodes].map(getNodePort)) + 1;
  if (nextPort <= PORT_MAX && (await isPortFree(nextPort))) return nextPort;
  return requirePresent((await findFreePorts(1))[0], 'a free port');
}
