import { readdir } from 'node:fs/promises';
import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { MEMBERS_MAX } from '../../lib/limits.ts';
import { editCluster, randomNodeId } from './cluster-file.ts';
import { type Cluster, type ClusterNode, isNodeName, pathsOf } from './cluster-format.ts';
import { isSecure } from './cluster-tls.ts';
import { freePorts, isPortFree } from './free-ports.ts';
import { portOf } from './prepare.ts';

/** A node to add to a cluster. */
export interface NewNode {
  /** By default `nodeN` with the next number. */
  readonly name: string | undefined;
  readonly joins: 'voter' | 'learner';
}

const PORT_MAX = 65_535;

/**
 * Adds a node to `cluster.json`, with an id, name, port and data directory that no node of this directory has had.
 * Errors: `usage` for an invalid or used name, or if the cluster is full; `cannot-create` if there are files of that
 * name.
 */
export async function addNode(
  cluster: Cluster,
  { name, joins }: NewNode,
): Promise<{ readonly cluster: Cluster; readonly node: ClusterNode }> {
  const id = randomNodeId();
  const after = await editCluster(cluster, async (before) => {
    if (before.nodes.length >= MEMBERS_MAX)
      throw new RaftError('usage', `A cluster has at most ${MEMBERS_MAX} members.`);
    const names = await namesIn(before);
    const chosen = name ?? nextName(names);
    assertNameFree(before, chosen, names);
    const scheme = before.nodes.some(isSecure) ? 'https' : 'http';
    const url = `${scheme}://127.0.0.1:${await nextPort(before)}`;
    const node = { id, name: chosen, url, ...pathsOf(before.dir, chosen), established: false, joins };
    return { ...before, nodes: [...before.nodes, node] };
  });
  return { cluster: after, node: requirePresent(after.nodes.at(-1), 'the new node') };
}

/** Removes nodes from `cluster.json`, by their ids. The last node stays, because a cluster directory needs one. */
export function dropNodes(cluster: Cluster, ids: readonly string[]): Promise<Cluster> {
  return editCluster(cluster, async (before) => {
    const nodes = before.nodes.filter(({ id }) => !ids.includes(id));
    if (nodes.length === 0) return before;
    const dropped = before.nodes
      .filter((node) => !nodes.includes(node))
      .map(({ id, name }) => ({ id, name }));
    return { ...before, nodes, removed: [...before.removed, ...dropped] };
  });
}

/** Names in use: by nodes, and by files of removed nodes. */
async function namesIn({ dir, nodes }: Cluster): Promise<readonly string[]> {
  const left = (await readdir(dir)).map((name) => name.replace(/\.out(\.old)?$/, ''));
  return [...nodes.map(({ name }) => name), ...left];
}

function nextName(names: readonly string[]): string {
  const numbers = names.map((name) => Number(/^node(\d{1,9})$/.exec(name)?.[1] ?? 0));
  return `node${Math.max(0, ...numbers) + 1}`;
}

function assertNameFree(cluster: Cluster, name: string, taken: readonly string[]): void {
  // A number would be an id, and `NAME.log` is the log of a node.
  if (!isNodeName(name) || /^[\d.]+$/.test(name) || name.endsWith('.log')) {
    throw new RaftError('usage', `"${name}" is not a valid node name.`, {
      suggestions: ['Use letters, digits, "-", "_" and ".", such as node6.'],
    });
  }
  if (cluster.nodes.some((node) => node.name === name)) {
    throw new RaftError('usage', `The cluster in ${cluster.dir} already has a node "${name}".`, {
      suggestions: ['raft cluster status   # lists its nodes'],
    });
  }
  if (!taken.includes(name)) return;
  throw new RaftError('cannot-create', `${cluster.dir} already contains ${name}.`, {
    suggestions: ['Choose another name. These may be the files of a removed node.'],
  });
}

/** The next port after those of the cluster, or any free port if that one is in use. */
async function nextPort({ initialPeers, nodes }: Cluster): Promise<number> {
  const next = Math.max(...[...initialPeers, ...nodes].map(portOf)) + 1;
  if (next <= PORT_MAX && (await isPortFree(next))) return next;
  return requirePresent((await freePorts(1))[0], 'a free port');
}
